package trim

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func flipIn(t *testing.T, location string) {
	path, _ := warehouse.LocalPath(location)
	content, err := os.ReadFile(path)
	noError(t, err)
	content[len(content)/2] ^= 1
	noError(t, os.WriteFile(path, content, 0o600))
}

func trimPast(t *testing.T, x *Trimmer, records []record.Record) (uint64, error) {
	return x.Once(t.Context(), time.Unix(0, records[len(records)-1].Time).Add(x.KeepHot))
}

func TestADamagedCheckpointIsWrittenAgain(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records, x := laketest.Day(t, 1, 500), trimmer(t, s, l)
	bring(t, s, l, records)
	early, err := trimPast(t, x, records[:len(records)/2])
	noError(t, err)
	earlier, err := l.Get(t.Context(), l.CheckpointPath(early))
	noError(t, err)
	through, err := trimPast(t, x, records)
	noError(t, err)
	location := l.CheckpointPath(through)
	path, _ := warehouse.LocalPath(location)
	for name, harm := range map[string]func(){
		"flipped":  func() { flipIn(t, location) },
		"mixed up": func() { noError(t, os.WriteFile(path, earlier, 0o600)) },
		"cut":      func() { noError(t, os.Truncate(path, 40)) },
		"removed":  func() { noError(t, os.Remove(path)) },
	} {
		harm()
		exporter := export.New(export.Config{Client: s.Client, Lake: l, Checkpoints: Checkpoints(x.Config)})
		if err := exporter.Check(t.Context()); !strings.Contains(fmt.Sprint(err), location) {
			t.Errorf("%s: %v", name, err)
		}
		noError(t, exporter.Mend(t.Context()))
		state, _, err := x.load(t.Context(), through)
		noError(t, err)
		b, err := rebuild.After(state)
		noError(t, err)
		if d := b.State().Diff(laketest.Rebuild(t, records[:through]).State()); len(d) > 0 {
			t.Errorf("%s: %.1000q", name, d)
		}
	}
}

func TestNothingIsTrimmedUntilDamageIsMended(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	first, second := parts(laketest.Day(t, 1, 500))
	x, exporter := trimmer(t, s, l), export.New(export.Config{Client: s.Client, Lake: l})
	bring(t, s, l, first)
	bring(t, s, l, second)
	files, err := l.Files(t.Context(), tables.OrderEvents)
	noError(t, err)
	older, newer := files[0], files[1]

	// The file is damaged after it was read back.
	held, err := x.held(t.Context())
	noError(t, err)
	flipIn(t, older.Path)
	if _, err := x.finish(t.Context(), held, 0, older.Last); !errors.As(err, new(warehouse.Damage)) {
		t.Errorf("the trim ends with %v", err)
	}
	noError(t, exporter.Scrub(t.Context()))

	_, err = trimPast(t, x, first[:len(first)-5])
	noError(t, err)
	flipIn(t, newer.Path)
	noError(t, exporter.Scrub(t.Context())) // its records begin just after the trimmed ones

	files, err = l.Files(t.Context(), tables.OrderEvents)
	noError(t, err)
	flipIn(t, files[0].Path)
	if err := exporter.Scrub(t.Context()); !strings.Contains(fmt.Sprint(err), files[0].Path) {
		t.Errorf("with trimmed records, the scrub says %v", err)
	}
	before := trimmedCount(t, x)
	x.Damage = exporter.Damage
	if _, err := trimPast(t, x, second); err == nil || trimmedCount(t, x) != before {
		t.Errorf("a damaged lake is trimmed for: %v", err)
	}
}
