package derive

// A late lot may concern each file whose bounds allow for its instrument. Examine looks into such a file. Once all are
// examined or rewritten, a property of the table says so.

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/iceberg-go/table"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// due is what a view has found out about the unfinished files of a table.
type due struct {
	wrong map[string]bool // see MarkWrong

	lots     lotsState                     // for which the rest holds
	examined map[string]bool               // by path, the files that lack none of the lots
	rows     map[*warehouse.Manifest]int64 // that are unfinished, by manifest
}

type lotsState struct{ late, checked uint64 }

// due returns a table's entry. It forgets what a later lot has outdated.
func (v *View) due(t *tables.Table) *stored {
	s := v.tables[t]
	now := lotsState{v.lots.Lots.Late(), s.index.LotsChecked()}
	if s.examined == nil || s.lots != now {
		s.lots, s.examined, s.rows = now, make(map[string]bool), nil
	}
	return s
}

// MarkWrong makes a finished file due.
func (v *View) MarkWrong(f warehouse.File) {
	s := v.tables[f.Table()]
	if s.wrong == nil {
		s.wrong = make(map[string]bool)
	}
	s.wrong[f.Path] = true
}

// dueIn yields the files of some manifests that may have to be finished.
func (v *View) dueIn(ctx context.Context, t *tables.Table, some warehouse.Manifests, yield func(warehouse.File) bool) error {
	s := v.due(t)
	mayBeDue := func(f *warehouse.File) bool { return len(s.wrong) > 0 || !v.IsFinished(f) }
	for f, err := range v.filesIn(ctx, t, some, mayBeDue) {
		if err != nil {
			return fmt.Errorf("list the files of table %s: %w", t.Name, err)
		}
		isDue := s.wrong[f.Path] || !v.IsFinished(&f) && !s.examined[f.Path]
		if isDue && !yield(f) {
			break
		}
	}
	return nil
}

// Due returns up to limit files that may have to be finished, about the newest first.
func (v *View) Due(ctx context.Context, t *tables.Table, skipped map[string]bool, limit int) (files []warehouse.File, err error) {
	s := v.due(t)
	var some warehouse.Manifests
	for _, m := range s.index.Manifests {
		if rows, isCounted := s.rows[m]; !isCounted || rows > 0 || len(s.wrong) > 0 {
			some = append(some, m)
		}
	}
	err = v.dueIn(ctx, t, some, func(f warehouse.File) bool {
		if !skipped[f.Path] {
			files = append(files, f)
		}
		return len(files) < limit
	})
	return files, err
}

// Unfinished returns the number of rows in all files that may have to be finished. It counts each manifest once.
func (v *View) Unfinished(ctx context.Context) (total int64, err error) {
	for _, t := range tables.All {
		s := v.due(t)
		counted := make(map[*warehouse.Manifest]int64, len(s.rows))
		for _, m := range s.index.Manifests {
			rows, isCounted := s.rows[m]
			if !isCounted {
				err = v.dueIn(ctx, t, warehouse.Manifests{m}, func(f warehouse.File) bool {
					rows += f.Rows
					return true
				})
			}
			if err != nil {
				return 0, err
			}
			if m.Last <= v.complete { // or else more of its files count later
				counted[m] = rows
			}
			total += rows
		}
		s.rows = counted
	}
	return total, nil
}

// Examine reports whether one of the files from Due has to be written again.
func (v *View) Examine(ctx context.Context, f warehouse.File) (bool, error) {
	s := v.due(f.Table())
	if s.wrong[f.Path] || !f.HasDerived() {
		return true, nil
	}
	in, err := v.Lake.OpenFile(ctx, f)
	if err != nil {
		return false, err
	}
	defer in.Close()
	has, err := tables.Instruments(in, in.Bytes)
	if err != nil {
		return false, fmt.Errorf("%s: %w", f.Path, err)
	}
	if s.index.LacksLots(&f, &v.lots.Lots, func(instrument string) bool { return has[instrument] }) {
		return true, nil
	}
	s.examined[f.Path] = true
	maps.DeleteFunc(s.rows, func(m *warehouse.Manifest, _ int64) bool { return m.Overlaps(f.First, f.First) })
	return false, nil
}

// HasExamined reports whether NoteExamined has something to say.
func (v *View) HasExamined(t *tables.Table) bool { return len(v.due(t).examined) > 0 }

// NoteExamined commits that no file of a table lacks one of the view's lots. It does nothing if one may. loaded is the
// table's newest version.
func (v *View) NoteExamined(ctx context.Context, t *tables.Table, loaded *table.Table) error {
	s := v.due(t)
	if loaded.Metadata().TableUUID() != s.loaded.Metadata().TableUUID() || s.lots.late > v.complete {
		return nil
	}
	now, err := v.Listers[t].Index(ctx, loaded)
	if err != nil || now.LotsChecked() >= s.lots.late {
		return err
	}
	uncertain := slices.DeleteFunc(slices.Clone(now.Manifests), func(m *warehouse.Manifest) bool {
		rows, isCounted := s.rows[m]
		return isCounted && rows == 0
	})
	for f, err := range uncertain.Each(ctx, func(f *warehouse.File) bool { return !now.IsFinished(f, &v.lots.Lots) }) {
		if err != nil || f.HasFinishedRows() && !s.examined[f.Path] {
			return err
		}
	}
	return v.Lake.NoteLotsChecked(ctx, loaded, s.lots.late)
}

// IsBehindLots reports whether a table promises lots that the view may not know. It must then get no rows from the view.
func (v *View) IsBehindLots(loaded *table.Table) bool {
	return warehouse.LotsChecked(loaded) > v.complete
}
