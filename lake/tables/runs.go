package tables

// An export or a compaction writes a file that is sorted by symbol and seq. A large file is made of such files, whose row
// groups follow each other. So it has several sorted runs.

import (
	"io"
	"math"

	"github.com/parquet-go/parquet-go"
)

// Run is a sorted part of a file. The zero value stands for the whole file.
type Run struct {
	FromRow, Rows int64
	// First and Last bound the global sequence numbers of its records.
	First, Last uint64
}

type placedKey struct {
	GlobalSeq     int64  `parquet:"global_seq"`
	Instrument    string `parquet:"instrument"`
	Seq           int64  `parquet:"seq"`
	LastGlobalSeq int64  `parquet:"last_global_seq,optional"`
}

// Runs divides a file of any table into sorted runs. It returns nil if a row group is not sorted: other engines may sort
// in another way when they compact.
func Runs(r io.ReaderAt, size int64) (runs []Run, err error) {
	f, err := parquet.OpenFile(r, size, parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, err
	}
	return runsOf(f)
}

func runsOf(f *parquet.File) (runs []Run, err error) {
	in, err := newReader[placedKey](f)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	var before key
	var names symbols
	for _, g := range f.RowGroups() {
		group := Run{FromRow: in.row, Rows: g.NumRows(), First: math.MaxUint64}
		in.rows = group.FromRow + group.Rows
		seen, continues, isSorted := 0, false, true
		err := in.each(func(row *placedKey) bool {
			now := key{names.of(row.Instrument), row.Seq}
			if seen == 0 {
				continues = before.before(now)
			} else {
				isSorted = before.before(now)
			}
			group.First, group.Last = min(group.First, uint64(row.GlobalSeq)), max(group.Last, uint64(row.GlobalSeq), uint64(row.LastGlobalSeq))
			before, seen = now, seen+1
			return isSorted
		})
		if err != nil || !isSorted {
			return nil, err
		}
		if seen > 0 {
			runs = appendGroup(runs, group, continues)
		}
	}
	return runs, nil
}

// appendGroup adds a row group to the last run if it continues that run's order. A group of later records begins a new
// run in any case, so that a reader can skip the earlier ones.
func appendGroup(runs []Run, group Run, continues bool) []Run {
	if len(runs) == 0 || !continues || group.First > runs[len(runs)-1].Last {
		return append(runs, group)
	}
	last := &runs[len(runs)-1]
	last.Rows, last.First, last.Last = last.Rows+group.Rows, min(last.First, group.First), max(last.Last, group.Last)
	return runs
}

// keepTo makes a new reader read only a run.
func (r *reader[R]) keepTo(run Run) {
	if run.Rows > 0 {
		r.row, r.rows = run.FromRow, min(r.rows, run.FromRow+run.Rows)
	}
}

// Joiner writes a file that has the row groups of other files. It copies them without decoding them.
type Joiner struct {
	out    *parquet.GenericWriter[any]
	schema *parquet.Schema
}

// NewJoiner returns a joiner for files of this table that have the same columns as like.
func (t *Table) NewJoiner(w io.Writer, like *parquet.File) *Joiner {
	form := t
	if _, isFinished := like.Schema().Lookup(FinishedColumn); isFinished && t.finished != nil {
		form = t.finished
	}
	options := append(form.fileOptions(), like.Schema())
	return &Joiner{parquet.NewGenericWriter[any](w, options...), like.Schema()}
}

// Takes reports whether a file has the joiner's columns, with the same types.
func (j *Joiner) Takes(f *parquet.File) bool { return parquet.EqualNodes(j.schema, f.Schema()) }

// Add appends a file's row groups, and calls pause after each.
func (j *Joiner) Add(f *parquet.File, pause func()) error {
	for _, g := range f.RowGroups() {
		if _, err := j.out.WriteRowGroup(g); err != nil {
			return err
		}
		pause()
	}
	return nil
}

// Close completes the file.
func (j *Joiner) Close() error { return j.out.Close() }
