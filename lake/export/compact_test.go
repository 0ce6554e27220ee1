package export

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func TestLateRowsStayApartFromTheirDaysFile(t *testing.T) {
	const today = 20
	files := []warehouse.File{{Day: 12, First: 1, Bytes: 50 << 20}, {Day: today, First: 100, Bytes: 1000}}
	for n := range uint64(compactionFiles) {
		if group := smallFiles(files, today); group != nil {
			t.Fatalf("%d late files: %d are compacted", n, len(group))
		}
		files = append(files, warehouse.File{Day: 12, First: 200 + n, Bytes: 1000})
	}
	if group := smallFiles(files, today); len(group) != compactionFiles || slices.ContainsFunc(group, func(f warehouse.File) bool { return f.First < 200 }) {
		t.Errorf("%+v", group)
	}
}

func TestAMergeTakesBoundedMemoryAndHurriesOnlyWhenFilesPileUp(t *testing.T) {
	for _, c := range []struct {
		files  int
		rows   int64
		merged int
		paced  bool
	}{
		{2, 1 << 20, 2, true},
		{behindFiles - 1, 1 << 20, compactionFiles, true},
		{behindFiles, 1 << 20, compactionFiles, false},
		{behindFiles, pageRows / 2, 2 * compactionFiles, false},
		{1000, 10, mergedFilesMax, false},
	} {
		files := slices.Repeat([]warehouse.File{{Rows: c.rows}}, c.files)
		group, paced := nextMerge(files, files)
		if len(group) != c.merged || paced != c.paced {
			t.Errorf("%+v: %d files are merged, paced: %t", c, len(group), paced)
		}
	}
}

func TestAMergeHurriesWhenMoreFilesPileUpThanFitIntoOne(t *testing.T) {
	files := slices.Repeat([]warehouse.File{{Rows: largeRows - 1, Bytes: 4 << 20}}, behindFiles)
	if _, paced := nextMerge(smallFiles(files, 0), files); paced {
		t.Error("the merge is paced")
	}
}

func TestATablesCompactionEndsWhenItsTimeIsUp(t *testing.T) {
	long.Scenario(t)
	s := laketest.StartShards(t, 1)
	x := New(Config{Client: s.Client, Lake: openLake(t, t.TempDir())})
	parts := laketest.Parts(laketest.Day(t, 1, 4000), 4)
	for n, part := range parts { // two files on each of two past days
		for i := range part {
			part[i].Time = 1e18 + int64(n/2)*int64(24*time.Hour)
		}
	}
	exportEach(t, s, x, parts...)
	for _, want := range []int{2, 2, 0} {
		if n, err := x.compactFor(t.Context(), tables.OrderEvents, 0); n != want || err != nil {
			t.Fatalf("%d files were replaced, want %d: %v", n, want, err)
		}
	}
}

func TestFilesThatASweepMayTakeAreNotCommitted(t *testing.T) {
	var w written
	w.add(warehouse.File{})
	w.since = w.since.Add(-commitWithin)
	err := w.offer(t.Context(), func(context.Context) error { return nil })
	if !errors.Is(err, errTooSlow) || w.taken {
		t.Errorf("%v, taken: %t", err, w.taken)
	}
}

func TestSnapshotsStayAsLongAsAsked(t *testing.T) {
	long.Scenario(t)
	s, dir := laketest.StartShards(t, 1), t.TempDir()
	l, of := openLake(t, dir), tables.OrderEvents
	x := New(Config{Client: s.Client, Lake: l, KeepSnapshots: 24 * time.Hour})
	for _, part := range laketest.Parts(laketest.Day(t, 1, 400), 4) { // they end up 60, 45, 30 and 15 hours old
		exportEach(t, s, x, part)
		redate(t, dir, -15*time.Hour)
		clear(x.tables)
	}
	x.noted[of] = time.Now().Add(-statesKept)
	if err := x.expire(t.Context(), of); err != nil {
		t.Fatal(err)
	}
	loaded, err := l.Table(t.Context(), of)
	if err != nil || snapshots(t, l, of) != 2 || loaded.SnapshotAsOf(time.Now().Add(-23*time.Hour).UnixMilli(), true) == nil {
		t.Errorf("%d snapshots are left: %v", snapshots(t, l, of), err)
	}
}

func TestFilesOfRealTradesAreMergedInBoundedSteps(t *testing.T) {
	const bytesPerTrade = 110
	for rows, want := range map[int64]int{3000: compactionFiles, 30_000: 5, 60_000: 2, batchRecordsMax/4 - 100: 0} {
		files := slices.Repeat([]warehouse.File{{Rows: rows, Bytes: rows * bytesPerTrade}}, compactionFiles)
		if group, _ := pickMerge(files, 0); len(group) != want {
			t.Errorf("%d files of %d rows are merged, want %d", len(group), rows, want)
		}
	}
}
