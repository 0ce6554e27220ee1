package export

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/lakehead"
)

// redate makes a lake look as if it had been written by a clock that was ahead by a duration, which may be negative.
func redate(t *testing.T, dir string, by time.Duration) {
	t.Helper()
	times := regexp.MustCompile(`"(timestamp|last-updated)-ms":\d+`)
	for _, name := range filesIn(t, dir) {
		if strings.HasSuffix(name, ".metadata.json") {
			text, err := os.ReadFile(name)
			if err != nil {
				t.Fatal(err)
			}
			moved := times.ReplaceAllStringFunc(string(text), func(field string) string {
				key, value, _ := strings.Cut(field, ":")
				ms, _ := strconv.ParseInt(value, 10, 64)
				return key + ":" + strconv.FormatInt(ms+by.Milliseconds(), 10)
			})
			_, fields, _ := strings.Cut(moved, ",") // after the checksum
			if err := os.WriteFile(name, lakehead.Sealed([]byte(fields)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		if err := os.Chtimes(name, time.Time{}, time.Now().Add(by)); err != nil {
			t.Fatal(err)
		}
	}
}

// filesIn returns the paths of all files of a lake's tables, sorted.
func filesIn(t *testing.T, dir string) (names []string) {
	t.Helper()
	err := filepath.WalkDir(filepath.Join(dir, warehouse.Namespace), func(name string, d os.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			names = append(names, name)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return names
}

func exportEach(t *testing.T, s *laketest.Shards, x *Exporter, parts ...[]record.Record) {
	t.Helper()
	for _, part := range parts {
		s.Store(t, part)
		if _, err := x.Once(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
}

func snapshots(t *testing.T, l *warehouse.Lake, of *tables.Table) int {
	t.Helper()
	loaded, err := l.Table(t.Context(), of)
	if err != nil {
		t.Fatal(err)
	}
	return len(loaded.Metadata().Snapshots())
}

// Exports and compactions go on after a clock that was ahead has been corrected.
func TestTheClockWasAhead(t *testing.T) {
	long.Scenario(t)
	s, dir := laketest.StartShards(t, 1), t.TempDir()
	l, records := openLake(t, dir), laketest.Day(t, 1, 1000)
	parts := laketest.Parts(records, 4)
	exportEach(t, s, newExporter(s, l), parts[:2]...)
	redate(t, dir, 365*24*time.Hour)
	x := newExporter(s, l)
	if n, err := x.Compact(t.Context(), tables.Trades); err != nil || n != 2 {
		t.Errorf("%d files were compacted: %v", n, err)
	}
	exportEach(t, s, x, parts[2:]...)
	checkContent(t, l, records)
	loaded, err := l.Table(t.Context(), tables.OrderEvents)
	if err != nil {
		t.Fatal(err)
	}
	for _, snapshot := range loaded.Metadata().Snapshots() {
		if at := time.UnixMilli(snapshot.TimestampMs); at.After(time.Now()) {
			t.Errorf("a snapshot would not expire until %v", at)
		}
	}
}

// When the clock jumps ahead, all snapshots and files look old. They stay nevertheless.
func TestTheClockJumpsAhead(t *testing.T) {
	long.Scenario(t)
	s, dir := laketest.StartShards(t, 1), t.TempDir()
	l, of := openLake(t, dir), tables.OrderEvents
	x := newExporter(s, l)
	x.Keep = time.Minute // the shortest that the program allows
	exportEach(t, s, x, laketest.Parts(laketest.Day(t, 1, 1000), 2)...)
	inFlight := filepath.Join(dir, warehouse.Namespace, of.Name, "data", "in-flight.parquet")
	if err := os.WriteFile(inFlight, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	redate(t, dir, -365*24*time.Hour)

	if err := x.tidy(t.Context(), of); err != nil {
		t.Fatal(err)
	}
	if n := snapshots(t, l, of); n != 3 {
		t.Errorf("%d snapshots are left of two exports and a compaction", n)
	}
	x.noted[of] = x.noted[of].Add(-statesKept)
	redate(t, dir, -statesKept)
	if err := x.tidy(t.Context(), of); err != nil || snapshots(t, l, of) != 1 {
		t.Errorf("%d snapshots are left after %v: %v", snapshots(t, l, of), statesKept, err)
	}
	began := time.Now()
	for _, after := range []time.Duration{0, attemptsMax * attemptTimeout, orphanAge} {
		if err := x.sweep(t.Context(), of, began.Add(after)); err != nil {
			t.Fatal(err)
		}
		if _, err := os.Stat(inFlight); (err == nil) != (after < orphanAge) {
			t.Errorf("a file that is not committed after %v: %v", after, err)
		}
	}
}
