package export

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

const firstDay = 12_000

func onDay(n int) int64 { return int64(firstDay+n) * int64(24*time.Hour) }

// checkOneSpan wants order_events to have one file, a span without a partition.
func checkOneSpan(t *testing.T, l *warehouse.Lake) {
	t.Helper()
	files, err := l.Files(t.Context(), tables.OrderEvents)
	if err != nil || len(files) != 1 {
		t.Fatalf("%d files: %v", len(files), err)
	}
	if files[0].Day != 0 || !daysOf(files[0]).isSpan() {
		t.Errorf("%s is in partition %d", files[0].Path, files[0].Day)
	}
}

func TestYearsOfHistoryTakeOneCommit(t *testing.T) {
	long.Scenario(t)
	random := rand.New(rand.NewPCG(1, 1))
	for name, dayOf := range map[string]func(int) int{
		"rising":   func(i int) int { return i },
		"shuffled": func(int) int { return random.IntN(3650) },
	} {
		t.Run(name, func(t *testing.T) {
			s, dir, records := laketest.StartShards(t, 1), t.TempDir(), laketest.Day(t, 1, 500)
			for i := range records {
				records[i].Time = onDay(dayOf(i))
			}
			l := openLake(t, dir)
			exportEach(t, s, newExporter(s, l), records)
			checkOneSpan(t, l)
			if n := snapshots(t, l, tables.OrderEvents); n != 1 {
				t.Errorf("%d commits", n)
			}

			copied := t.TempDir()
			if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			l = openLake(t, copied)
			survey, err := l.Survey(t.Context())
			if err == nil {
				_, err = survey.Adopt(t.Context(), func(string) {})
			}
			if err != nil {
				t.Fatal(err)
			}
			checkOneSpan(t, l)
			checkContent(t, l, records)
		})
	}
}

func TestAFileForEachThinDayIsMergedIntoASpan(t *testing.T) {
	long.Scenario(t)
	s, l, records := laketest.StartShards(t, 1), openLake(t, t.TempDir()), laketest.Day(t, 1, 500)
	parts := laketest.Parts(records, 3)
	for n, part := range parts {
		for i := range part {
			part[i].Time = onDay(n*fewDays + i*fewDays/len(part))
		}
	}
	x := newExporter(s, l)
	exportEach(t, s, x, parts...)
	if warehouse.AllowsSpans(x.tables[tables.OrderEvents]) {
		t.Error("a few days in a batch have changed the table's partitions")
	}
	if _, err := x.Compact(t.Context(), tables.OrderEvents); err != nil {
		t.Fatal(err)
	}
	checkOneSpan(t, l)
	checkContent(t, l, slices.Concat(parts...))
}

func TestABusyDayHasItsOwnFileAndSpansAreBounded(t *testing.T) {
	groups := []tables.Group{{Instrument: "A"}, {Instrument: "B"}}
	for day, rows := range slices.Backward([]int{2, 2, 2, spanRowsMax + 2, spanRowsMax / 2, spanRowsMax / 2, 2, 2, 2}) {
		r := &record.Record{Header: record.Header{Time: onDay(day)}}
		for i := range groups {
			groups[i].Records = append(groups[i].Records, slices.Repeat([]*record.Record{r}, rows/2)...)
		}
	}
	var got []days
	for _, p := range split(groups) {
		got = append(got, days{p.first - firstDay, p.last - firstDay})
		if len(p.groups) != 2 || p.groups[1].Instrument != "B" || len(p.groups[1].Records) != p.rows/2 {
			t.Errorf("%v has wrong groups", p.days)
		}
	}
	if want := []days{{0, 2}, {3, 3}, {4, 5}, {6, 8}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestWhichFilesOfThePastAreMerged(t *testing.T) {
	for name, c := range map[string]struct {
		files, daysApart, recordsApart int
		rows                           int64
		merged                         int
	}{
		"ten thin years":             {3650, 1, 1, 1, mergedFilesMax},
		"too few thin days":          {compactionFiles - 1, 1, 1, 1, 0},
		"enough for a full span":     {10, 1, 10_000, 10_000, 6},
		"busy days":                  {100, 1, thinRows, thinRows, 0},
		"a busy venue's small table": {100, 1, batchRecordsMax, 1, 0},
		"one loaded day":             {behindFiles - 1, 0, 1 << 16, 1 << 16, 0},
		"one very large day":         {behindFiles, 0, 1 << 16, 1 << 16, compactedBytesMax / (20 << 16)},
		"a day of large files":       {behindFiles, 0, largeRows, largeRows, 0},
	} {
		var files []warehouse.File
		for i := range c.files {
			first := uint64(1 + i*c.recordsApart)
			files = append(files, warehouse.File{Day: int32(1 + i*c.daysApart), First: first, Last: first, Rows: c.rows, Bytes: 20 * c.rows})
		}
		if group, _ := pickMerge(files, firstDay); len(group) != c.merged {
			t.Errorf("%s: %d files are merged, want %d", name, len(group), c.merged)
		}
	}
}
