package finder

import (
	"cmp"
	"context"
	"iter"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// reading is one call's view of a lake.
type reading struct {
	*listing
	files   *openFiles
	through uint64 // later rows do not count

	// ownTexts has the texts that were restored with the rows of their events, by the global sequence number of the event.
	ownTexts map[uint64][]record.Record
}

// source says where in one table some records are.
type source struct {
	table   *tables.Table
	columns []string // one of them has a sought id; none for all rows
	events  []string // see tables.Sought
}

// scan says which rows are wanted.
type scan struct {
	sources  []source
	ids      map[uint64]bool
	overlaps func(first, last uint64) bool // see tables.Sought
	admits   warehouse.Wanted              // narrows the files further; may be nil
	skips    func(*warehouse.File) bool    // is asked just before a file is searched; may be nil
}

// place is a row of a file.
type place struct {
	tables.Hit
	file *warehouse.File
}

func (s *scan) mayBeIn(f *warehouse.File, from source) bool {
	if f.Table() != from.table {
		return false
	}
	return len(from.columns) == 0 || slices.ContainsFunc(from.columns, func(column string) bool {
		low, high, isKnown := f.Range(column)
		for id := range s.ids {
			if !isKnown || low <= int64(id) && int64(id) <= high {
				return true
			}
		}
		return false
	})
}

// each yields the wanted rows, in no exact order. The newest files come first.
func (r *reading) each(ctx context.Context, s *scan, yield func(place)) error {
	for f, err := range r.filesOf(ctx, s) {
		if err != nil {
			return err
		}
		if s.skips != nil && s.skips(&f) {
			continue
		}
		if err := r.eachIn(ctx, &f, s, yield); err != nil {
			return err
		}
	}
	return nil
}

func (r *reading) reaches(s *scan, first, last uint64) bool {
	return first <= r.through && s.overlaps(first, min(last, r.through))
}

// filesOf yields the files that may have wanted rows, the newest first.
func (r *reading) filesOf(ctx context.Context, s *scan) iter.Seq2[warehouse.File, error] {
	return r.manifests.NewestFirst(ctx, func(f *warehouse.File) bool {
		isAdmitted := f.Rows > 0 && r.reaches(s, f.First, f.Last) && (s.admits == nil || s.admits(f))
		return isAdmitted && slices.ContainsFunc(s.sources, func(from source) bool { return s.mayBeIn(f, from) })
	})
}

func (r *reading) eachIn(ctx context.Context, f *warehouse.File, s *scan, yield func(place)) error {
	from := s.sources[slices.IndexFunc(s.sources, func(from source) bool { return from.table == f.Table() })]
	sought := &tables.Sought{Columns: from.columns, IDs: s.ids, Events: from.events, Overlaps: func(first, last uint64) bool { return r.reaches(s, first, last) }}
	return r.files.use(ctx, r.Lake, *f, func(in *tables.Searchable) error {
		return in.Search(sought, func(h tables.Hit) { yield(place{h, f}) })
	})
}

// records returns the records of the wanted rows that keeps accepts, the oldest first.
func (r *reading) records(ctx context.Context, s *scan, keeps func(tables.Hit) bool) ([]record.Record, error) {
	var places []place
	err := r.each(ctx, s, func(p place) {
		if keeps(p.Hit) {
			places = append(places, p)
		}
	})
	if err != nil {
		return nil, err
	}
	return r.restore(ctx, places)
}

// restore returns the records at some places, the oldest first. It keeps their own texts for details.
func (r *reading) restore(ctx context.Context, places []place) (all []record.Record, _ error) {
	rows := map[*warehouse.File][]int64{}
	for _, p := range places {
		rows[p.file] = append(rows[p.file], p.Row)
	}
	for f, wanted := range rows {
		slices.Sort(wanted)
		err := r.files.use(ctx, r.Lake, *f, func(in *tables.Searchable) error {
			rs, err := in.Pick(wanted)
			all = append(all, r.withoutOwnTexts(f.Table(), rs)...)
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	slices.SortFunc(all, func(a, b record.Record) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
	return all, nil
}

// withoutOwnTexts takes the records of some rows of a table, in their order.
func (r *reading) withoutOwnTexts(t *tables.Table, rs []record.Record) (rows []record.Record) {
	if t.OwnValues() == nil {
		return rs
	}
	if r.ownTexts == nil {
		r.ownTexts = make(map[uint64][]record.Record)
	}
	for i := 0; i < len(rs); {
		event, end := rs[i], i+1
		for end < len(rs) && rs[end].IsDetailOf(event.GlobalSeq) {
			end++
		}
		rows, r.ownTexts[event.GlobalSeq] = append(rows, event), rs[i+1:end]
		i = end
	}
	return rows
}

// near returns the scan.overlaps of the positions from some before to some after any of several others.
func near(positions map[uint64]bool, before, after uint64) func(first, last uint64) bool {
	sorted := slices.Sorted(maps.Keys(positions))
	return func(first, last uint64) bool {
		i, _ := slices.BinarySearch(sorted, first-min(first, after))
		return i < len(sorted) && sorted[i] <= last+before
	}
}

func anywhere(_, _ uint64) bool { return true }

func anyHit(tables.Hit) bool { return true }
