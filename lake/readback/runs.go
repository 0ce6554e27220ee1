package readback

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// openFile is a data file that is being read.
type openFile struct {
	warehouse.File
	in       *warehouse.Opened
	isSorted bool // in each of its runs
}

// run is a sorted part of an open file, or the whole of an unsorted one.
type run struct {
	tables.Run
	file *openFile
}

// openFiles opens each file once, however many windows it reaches into.
type openFiles struct {
	contents *Contents
	open     []*openFile
}

// runs yields the runs that have records in a range. Files and runs come in the order of their first records.
func (o *openFiles) runs(ctx context.Context, files iter.Seq2[warehouse.File, error], after, through uint64) iter.Seq2[run, error] {
	return func(yield func(run, error) bool) {
		var waiting []run
		yieldUpTo := func(first uint64) bool {
			for ; len(waiting) > 0 && waiting[0].First <= first; waiting = waiting[1:] {
				if !yield(waiting[0], nil) {
					return false
				}
			}
			return true
		}
		for f, err := range files {
			if err == nil && !yieldUpTo(f.First) {
				return
			}
			var runs []run
			if err == nil {
				runs, err = o.add(ctx, f)
			}
			if err != nil {
				yield(run{}, err)
				return
			}
			waiting = append(waiting, slices.DeleteFunc(runs, func(r run) bool { return r.Last <= after || r.First > through })...)
			slices.SortStableFunc(waiting, func(a, b run) int { return cmp.Compare(a.First, b.First) })
		}
		yieldUpTo(through)
	}
}

// add opens a file, and returns its runs.
func (o *openFiles) add(ctx context.Context, f warehouse.File) (runs []run, err error) {
	in, err := o.contents.lake.OpenFile(ctx, f)
	if err != nil {
		return nil, o.contents.damaged(f, err)
	}
	file := &openFile{File: f, in: in}
	o.open = append(o.open, file)
	sorted, err := tables.Runs(in, in.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.Path, err)
	}
	if sorted == nil {
		return []run{{tables.Run{Rows: f.Rows, First: f.First, Last: f.Last}, file}}, nil
	}
	file.isSorted, file.Last = true, 0 // its manifest may not say
	for _, r := range sorted {
		runs, file.Last = append(runs, run{r, file}), max(file.Last, r.Last)
	}
	return runs, nil
}

// closeThrough closes the files that end by a global sequence number.
func (o *openFiles) closeThrough(through uint64) {
	o.open = slices.DeleteFunc(o.open, func(f *openFile) bool {
		if f.Last > through {
			return false
		}
		_ = f.in.Close() // it was only read
		return true
	})
}
