package main

import (
	"errors"
	"os"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/corrected"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

func TestALakeWithCorrectionsIsWholeAndOneWithAnUnknownTableIsRefused(t *testing.T) {
	long.Scenario(t)
	run := func(args ...string) {
		t.Helper()
		_, err := execute(t, args...)
		check(t, err)
	}
	records, original, copied := laketest.Nights(t, 1, 2), t.TempDir(), t.TempDir()
	shards, file := shardsWith(t, records)
	run("--lake", original, "--shards", file, "--once")
	shards.Store(t, corrected.Append(records))
	run("--lake", original, "--shards", file, "--once")
	check(t, os.CopyFS(copied, os.DirFS(original)))
	run("lake", "adopt", "--lake", copied, "--shards", file)
	run("lake", "verify", "--lake", copied, "--shards", file)

	l, err := warehouse.Open(t.Context(), copied, warehouse.Options{})
	check(t, err)
	last, err := l.Table(t.Context(), tables.TermsTable)
	check(t, err)
	tx := last.NewTransaction()
	check(t, tx.SetProperties(map[string]string{"countinghouse.through.later": "5"}))
	_, err = tx.Commit(t.Context())
	check(t, err)
	if _, err := l.State(t.Context()); !errors.Is(err, record.ErrVersion) {
		t.Errorf("a lake with rows in an unknown table: %v", err)
	}
}
