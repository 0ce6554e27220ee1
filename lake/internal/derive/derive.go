// Package derive computes the derived columns of rows that are in a lake already. The exporter finishes files with it,
// and "lake verify" checks them.
package derive

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// View is a lake as of its last Refresh. It is not goroutine-safe. The caller must close it.
type View struct {
	Lake *warehouse.Lake
	// FromNotes makes the view rely on no derived column, at the price of reading more files.
	FromNotes bool
	// PartRecords bounds the events and details that are in memory at once; by default, partRecords.
	PartRecords uint64

	identity identity
	opening  *record.Record // the lake's first cash movement; nil while unknown
	lots     *warehouse.LotsReader
	complete uint64
	tables   map[*tables.Table]*stored
	opened   []openedFile // the most recently used is last
}

// identity changes if a lake is replaced, or loses records.
type identity struct{ id, adoption string }

// stored is one table of a view.
type stored struct {
	loaded *table.Table // nil if it does not exist
	lister warehouse.Lister
	files  []warehouse.File
}

// Refresh loads the lake's present state. It reports whether the lake has records of a user's engine. No other method
// but Close may be called unless it has.
func (v *View) Refresh(ctx context.Context) (foreign bool, err error) {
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
	return true, v.lots.Read(ctx, complete, v.tables[tables.TermsTable].files, v.tables[tables.OrderNames].files, v.Lake.ReadFile)
}

// list lists the files of all tables. It fails if a table has lost rows, whose absence would be stored as nulls.
func (v *View) list(ctx context.Context, last *table.Table) error {
	_, all, err := v.Lake.Contents(ctx, last)
	if err != nil {
		return err
	}
	for i, t := range tables.All {
		s := cmp.Or(v.tables[t], new(stored))
		v.tables[t], s.loaded, s.files = s, all[i], nil
		if s.loaded == nil {
			continue
		}
		if s.files, err = s.lister.Files(ctx, s.loaded); err != nil {
			return fmt.Errorf("list the files of table %s: %w", t.Name, err)
		}
		slices.SortFunc(s.files, byFirst)
	}
	return nil
}

func byFirst(a, b warehouse.File) int { return cmp.Compare(a.First, b.First) }

func (v *View) findOpening(ctx context.Context) error {
	if v.opening != nil {
		return nil
	}
	files, err := v.Lake.Files(ctx, tables.CashMovements)
	if len(files) == 0 || err != nil {
		return err
	}
	oldest := slices.MinFunc(files, byFirst)
	content, err := v.Lake.ReadFile(ctx, oldest)
	if err != nil {
		return err
	}
	first := tables.Selection{Through: oldest.First}
	return tables.CashMovements.ReadSelected(bytes.NewReader(content), int64(len(content)), first, func(r *record.Record) error {
		if v.opening == nil || r.GlobalSeq < v.opening.GlobalSeq {
			v.opening = new(*r)
		}
		return nil
	})
}

// Table returns a table, or nil if it does not exist.
func (v *View) Table(t *tables.Table) *table.Table { return v.tables[t].loaded }

// Files returns the files of a table with derived columns, the newest first. It leaves out those with rows of an export
// that is under way, whose details the lake may lack.
func (v *View) Files(t *tables.Table) (files []warehouse.File) {
	if t.Derived() == nil {
		return nil
	}
	for _, f := range slices.Backward(v.tables[t].files) {
		if f.Last <= v.complete {
			files = append(files, f)
		}
	}
	return files
}

// IsFinished is warehouse.File.IsFinished with the lake's lots.
func (v *View) IsFinished(f warehouse.File) bool { return f.IsFinished(&v.lots.Lots) }
