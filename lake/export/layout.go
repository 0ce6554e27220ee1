package export

// This file decides which rows share a data file. A day with many rows has its own files. Days with few rows share
// one, a span, so that the number of files follows the rows and not the days.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// spanRowsMax bounds a span, and so the rows of other days that a query for one day reads in it.
	spanRowsMax = 1 << 16
	// fewDays is how many days of a batch get a file each, however small. So midnight or a late row makes no span.
	fewDays = 8
	// A file of past days with fewer than thinRows is merged with its neighbours, at most mergedFilesMax at once.
	thinRows = spanRowsMax / 4
)

// days is a range of UTC days, counted from 1970.
type days struct{ first, last int64 }

func (d days) isSpan() bool { return d.first != d.last }

// daysOf returns the range that covers some files.
func daysOf(files ...warehouse.File) (d days) {
	d.first, d.last = files[0].Days()
	for _, f := range files[1:] {
		first, last := f.Days()
		d = days{min(d.first, first), max(d.last, last)}
	}
	return d
}

// path returns where a table's file with these days belongs.
func (d days) path(t *table.Table, name string) string {
	date := func(day int64) string { return time.Unix(day*secondsPerDay, 0).UTC().Format(time.DateOnly) }
	if d.isSpan() {
		return fmt.Sprintf("%s/data/spans/%s_%s-%s", t.Location(), date(d.first), date(d.last), name)
	}
	return fmt.Sprintf("%s/data/time_day=%s/%s", t.Location(), date(d.first), name)
}

// part holds the rows of one new file.
type part struct {
	days
	rows   int
	groups []tables.Group
}

// split divides a table's rows of a batch into files. Rows keep their order.
func split(groups []tables.Group) []part {
	rowsByDay := countByDay(groups)
	var parts []part
	partOf := make(map[int64]int, len(rowsByDay))
	for i, day := range slices.Sorted(maps.Keys(rowsByDay)) {
		fits := i > 0 && parts[len(parts)-1].rows+rowsByDay[day] <= spanRowsMax
		if !fits || len(rowsByDay) <= fewDays {
			parts = append(parts, part{days: days{first: day}})
		}
		p := &parts[len(parts)-1]
		p.last, p.rows = day, p.rows+rowsByDay[day]
		partOf[day] = len(parts) - 1
	}
	if len(parts) == 1 {
		parts[0].groups = groups
		return parts
	}
	lastSource := slices.Repeat([]int{-1}, len(parts)) // the group from which each part got its last row
	for source, g := range groups {
		for _, r := range g.Records {
			i := partOf[tables.DayOf(r.Time)]
			p := &parts[i]
			if lastSource[i] != source {
				lastSource[i] = source
				empty := g // a copy, because a group also has unexported texts
				empty.Records = nil
				p.groups = append(p.groups, empty)
			}
			to := &p.groups[len(p.groups)-1]
			to.Records = append(to.Records, r)
		}
	}
	return parts
}

func countByDay(groups []tables.Group) map[int64]int {
	rows := make(map[int64]int)
	for _, g := range groups {
		for rest := g.Records; len(rest) > 0; {
			day, n := tables.DayOf(rest[0].Time), 1
			for n < len(rest) && tables.DayOf(rest[n].Time) == day {
				n++
			}
			rows[day] += n
			rest = rest[n:]
		}
	}
	return rows
}

// thinFiles picks thin files to merge into a span, or returns nil. It needs compactionFiles of them, or enough to fill the
// span. Their records lie as close together as those of a batch: a trim or a restore opens all files that overlap.
func thinFiles(files []warehouse.File, today int64) []warehouse.File {
	thin := slices.DeleteFunc(inOrder(files), func(f warehouse.File) bool {
		return f.Rows >= thinRows || daysOf(f) == days{today, today}
	})
	for ; len(thin) > 0; thin = thin[1:] {
		n, rows := 0, int64(0)
		for _, f := range thin[:min(len(thin), mergedFilesMax)] {
			if f.Last-thin[0].First > batchRecordsMax {
				break
			}
			rows += f.Rows
			if rows > spanRowsMax {
				break
			}
			n++
		}
		isEnough := n >= compactionFiles || rows > spanRowsMax
		if isEnough && daysOf(thin[:n]...).isSpan() {
			return thin[:n]
		}
	}
	return nil
}

// inOrder returns a copy of files, sorted by their first records.
func inOrder(files []warehouse.File) []warehouse.File {
	return slices.SortedFunc(slices.Values(files), func(a, b warehouse.File) int { return cmp.Compare(a.First, b.First) })
}
