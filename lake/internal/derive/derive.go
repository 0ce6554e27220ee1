// Package derive computes the derived columns of rows that are in a lake already. The exporter finishes files with it,
// and "lake verify" checks them.
package derive

import (
	"cmp"
	"context"
	"fmt"
	"iter"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
)

// View is a lake as of its last Refresh. It is not goroutine-safe. The caller must close it.
type View struct {
	Lake *warehouse.Lake
	// Listers may be shared with others; see NewListers. By default the view has its own.
	Listers map[*tables.Table]*warehouse.Lister
	// FromNotes makes the view rely on no derived column, at the price of reading more files.
	FromNotes bool
	// PartRecords bounds the events and details that are in memory at once; by default, partRecords.
	PartRecords uint64

	identity identity
	opening  *record.Record // the lake's first cash movement; nil while unknown
	lots     *warehouse.LotsReader
	complete uint64
	level    feature.Level // see warehouse.State
	tables   map[*tables.Table]*stored
	opened   []openedFile // the most recently used is last
}

// identity changes if a lake is replaced, or loses records.
type identity struct{ id, adoption string }

// stored is one table of a view.
type stored struct {
	loaded *table.Table // nil if it does not exist
	index  warehouse.Index
	due
}

// NewListers returns a lister for each table.
func NewListers() map[*tables.Table]*warehouse.Lister {
	listers := make(map[*tables.Table]*warehouse.Lister)
	for _, t := range tables.All {
		listers[t] = new(warehouse.Lister)
	}
	return listers
}

// Refresh loads the lake's present state. It reports whether the lake has records of a user's engine. No other method
// but Close may be called unless it has. If it has, but its lots cannot be read, only Unfinished may be called too.
func (v *View) Refresh(ctx context.Context) (foreign bool, err error) {
	if v.Listers == nil {
		v.Listers = NewListers()
	}
	last, err := v.Lake.Table(ctx, tables.TermsTable)
	if last == nil || err != nil {
		return false, err
	}
	complete, err := warehouse.Through(last)
	if complete == 0 || err != nil {
		return false, err
	}
	now := identity{warehouse.LakeID(last), warehouse.Adoption(last)}
	if now != v.identity || complete < v.complete || v.tables == nil {
		v.identity, v.opening = now, nil
		v.lots, v.tables = &warehouse.LotsReader{FromNotes: v.FromNotes}, make(map[*tables.Table]*stored)
	}
	v.complete = complete
	if err := v.findOpening(ctx); err != nil {
		return false, err
	}
	if v.opening == nil || !v.opening.IsSequenceMark() {
		return false, nil
	}
	if err := v.list(ctx, last); err != nil {
		return false, err
	}
	return true, v.lots.Update(ctx, complete, v.tables[tables.TermsTable].index.Manifests, v.tables[tables.OrderNames].index.Manifests, v.Lake.OpenFile)
}

// list lists the files of all tables. It fails if a table has lost rows, whose absence would be stored as nulls.
func (v *View) list(ctx context.Context, last *table.Table) error {
	state, all, err := v.Lake.Contents(ctx, last)
	if err != nil {
		return err
	}
	v.level = state.Level
	for i, t := range tables.All {
		s := cmp.Or(v.tables[t], new(stored))
		v.tables[t], s.loaded = s, all[i]
		if s.index, err = v.Listers[t].Index(ctx, s.loaded); err != nil {
			return fmt.Errorf("list the files of table %s: %w", t.Name, err)
		}
	}
	return nil
}

func (v *View) findOpening(ctx context.Context) error {
	if v.opening != nil {
		return nil
	}
	index, err := v.Lake.Index(ctx, tables.CashMovements, v.Listers[tables.CashMovements])
	if len(index.Manifests) == 0 || err != nil {
		return err
	}
	begins := index.Manifests[0].First
	files, err := index.Collect(ctx, func(f *warehouse.File) bool { return f.First == begins })
	if err != nil {
		return err
	}
	oldest := files[0]
	in, err := v.Lake.OpenFile(ctx, oldest)
	if err != nil {
		return err
	}
	defer in.Close()
	first := tables.Selection{Through: oldest.First}
	return tables.CashMovements.ReadSelected(in, in.Bytes, first, func(r *record.Record) error {
		if v.opening == nil || r.GlobalSeq < v.opening.GlobalSeq {
			v.opening = new(*r)
		}
		return nil
	})
}

// Table returns a table, or nil if it does not exist.
func (v *View) Table(t *tables.Table) *table.Table { return v.tables[t].loaded }

// Count returns the number of a table's files.
func (v *View) Count(t *tables.Table) int {
	files, _, _ := v.tables[t].index.Totals()
	return files
}

// Files yields the files of a table with derived columns, about the newest first. It leaves out those with rows of an
// export that is under way, whose details the lake may lack.
func (v *View) Files(ctx context.Context, t *tables.Table) iter.Seq2[warehouse.File, error] {
	return v.filesIn(ctx, t, v.tables[t].index.Manifests, nil)
}

func (v *View) filesIn(ctx context.Context, t *tables.Table, some warehouse.Manifests, wanted warehouse.Wanted) iter.Seq2[warehouse.File, error] {
	return func(yield func(warehouse.File, error) bool) {
		if t.Derived() == nil {
			return
		}
		for f, err := range some.NewestFirst(ctx, wanted) {
			if f.Last <= v.complete && !yield(f, err) {
				return
			}
		}
	}
}

// IsFinished is warehouse.Index.IsFinished with the lake's lots.
func (v *View) IsFinished(f *warehouse.File) bool {
	return v.tables[f.Table()].index.IsFinished(f, &v.lots.Lots)
}
