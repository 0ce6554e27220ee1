package main

import (
	"encoding/json"
	"errors"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
)

func TestAnEmbeddedNodeIsExportedAndRestored(t *testing.T) {
	long.Scenario(t)
	dir, lake, restored := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "new")
	publish := func(dir, instrument string, sequence uint64) {
		t.Helper()
		one := countinghouse.MustDecimal("1")
		w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: dir, BacklogBytes: 35 << 20, Instruments: []countinghouse.Listing{{Instrument: instrument, Tick: one}}})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := execute(t, "--data-dir", dir, "--lake", lake, "--once"); !errors.Is(err, program.ErrUsage) {
			t.Errorf("while the writer runs: %v", err)
		}
		found := w.Sequence()
		err = w.Publish(sequence, countinghouse.Trade{Instrument: instrument, ID: 1, Price: one, Volume: 1, TakerSide: countinghouse.Buy})
		if err = errors.Join(err, w.Close()); err != nil || found != sequence-1 {
			t.Fatalf("after sequence %d: %v", found, err)
		}
		if _, err := execute(t, "--data-dir", dir, "--lake", lake, "--once"); err != nil {
			t.Fatal(err)
		}
	}
	publish(dir, "ABC", 1)
	if out, err := execute(t, "restore", "--from", lake, "--data-dir", restored); err != nil || !strings.Contains(out, "sidecar --dir "+restored) {
		t.Fatalf("%v: %s", err, out)
	}
	publish(restored, "XYZ", 2)
}

func TestKeepHotNeedsCheckpointsForAnExchange(t *testing.T) {
	shards := laketest.StartShards(t, 1)
	shards.Store(t, laketest.Day(t, 1, 100))
	file, err := shards.WriteMap()
	if err == nil {
		_, err = execute(t, "--shards", file, "--lake", t.TempDir(), "--keep-hot", "1h")
	}
	if !errors.Is(err, program.ErrUsage) || !strings.Contains(err.Error(), "--checkpoint-listen") {
		t.Error(err)
	}
}

func TestARestoreSaysWhereALaterRecordHasStoppedIt(t *testing.T) {
	long.Scenario(t)
	dir, lake, one := t.TempDir(), t.TempDir(), countinghouse.MustDecimal("1")
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: dir, BacklogBytes: 35 << 20, Instruments: []countinghouse.Listing{{Instrument: "A", Tick: one}}})
	check(t, err)
	for i, day := range []int{10, 20, 2, 20, 2, 20, 2} {
		trade := countinghouse.Trade{Instrument: "A", ID: uint64(i + 1), Price: one, Volume: 1, TakerSide: countinghouse.Buy}
		check(t, w.PublishAt(uint64(i+1), time.Date(2020, 1, day, 0, 0, 0, 0, time.UTC), trade))
	}
	check(t, w.Close())
	var exported result
	out, err := execute(t, "--data-dir", dir, "--lake", lake, "--once", "-o", "json")
	check(t, err, json.Unmarshal([]byte(out), &exported))
	if !slices.ContainsFunc(exported.Tables, func(s tableState) bool { return s.Name == "trades" && s.Files == 3 }) {
		t.Errorf("three days have not got one file each: %+v", exported.Tables)
	}
	out, err = execute(t, "restore", "--from", lake, "--data-dir", filepath.Join(t.TempDir(), "new"), "--at", "2020-01-15T00:00:00Z")
	check(t, err)
	for _, want := range []string{`up to number \d+ of 2020-01-10`, `stopped before record \d+ of 2020-01-20`, `are left out: 3,`, `transaction 1:`} {
		if !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("want %q in: %s", want, out)
		}
	}
}
