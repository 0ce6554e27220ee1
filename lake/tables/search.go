package tables

// A search reads a file's ids first, and the places only of the rows that have a sought one. Restoring a record decodes a
// page of every column, so the caller picks the few rows that it needs.

import (
	"cmp"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/record"
)

// Searchable is an open file of a table. It is safe for concurrent use.
type Searchable struct {
	table *Table
	file  *parquet.File
}

// OpenToSearch reads a file's footer and its index of pages.
func (t *Table) OpenToSearch(r io.ReaderAt, size int64) (*Searchable, error) {
	f, err := parquet.OpenFile(r, size, parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, fmt.Errorf("tables: open %s: %w", t.Name, err)
	}
	return &Searchable{t, f}, nil
}

// Sought says which rows of a table a search wants.
type Sought struct {
	// One of Columns has one of IDs. There are at most two columns, and with none any row will do.
	Columns []string
	IDs     map[uint64]bool
	// Events has the wanted words of the column event; nil for any.
	Events []string
	// Overlaps reports whether any global sequence number from first to last is wanted. Its answers may narrow during a search.
	Overlaps func(first, last uint64) bool
}

// Hit is a row that a search has found.
type Hit struct {
	Row       int64
	GlobalSeq uint64
	Time      int64
	Stream    string // its symbol
}

type idRow struct {
	One   int64 `parquet:"one"`
	Other int64 `parquet:"other"`
}

type hitRow struct {
	GlobalSeq  int64  `parquet:"global_seq"`
	Instrument string `parquet:"instrument"`
	TimeNS     int64  `parquet:"time_ns"`
	Event      string `parquet:"event"`
}

// stretch is some rows that follow each other, and the bounds of their global sequence numbers.
type stretch struct {
	from, to    int64
	first, last uint64
}

// Search yields the sought rows. It begins with the row groups that have the newest records.
func (s *Searchable) Search(sought *Sought, yield func(Hit)) error {
	groups, err := s.groups(sought)
	for _, pages := range groups {
		if err == nil {
			err = s.searchGroup(pages, sought, yield)
		}
	}
	if err != nil {
		return fmt.Errorf("tables: search %s: %w", s.table.Name, err)
	}
	return nil
}

// groups returns the wanted pages of each row group that may have a sought id.
func (s *Searchable) groups(sought *Sought) (all [][]stretch, _ error) {
	globalSeq, exists := s.file.Schema().Lookup("global_seq")
	if !exists {
		return nil, fmt.Errorf("column global_seq is missing: %w", record.ErrCorrupt)
	}
	from := int64(0)
	for _, g := range s.file.RowGroups() {
		pages := pagesOf(g.ColumnChunks()[globalSeq.ColumnIndex], from, g.NumRows())
		pages = slices.DeleteFunc(pages, func(p stretch) bool { return !sought.Overlaps(p.first, p.last) })
		if len(pages) > 0 && s.mayHaveIDs(g, sought) {
			all = append(all, pages)
		}
		from += g.NumRows()
	}
	newest := func(pages []stretch) uint64 {
		return slices.MaxFunc(pages, func(a, b stretch) int { return cmp.Compare(a.last, b.last) }).last
	}
	slices.SortStableFunc(all, func(a, b []stretch) int { return cmp.Compare(newest(b), newest(a)) })
	return all, nil
}

// pagesOf takes the column global_seq of a row group. Another engine may have written it without an index.
func pagesOf(chunk parquet.ColumnChunk, from, rows int64) []stretch {
	bounds, boundsErr := chunk.ColumnIndex()
	offsets, offsetsErr := chunk.OffsetIndex()
	if boundsErr != nil || offsetsErr != nil || bounds.NumPages() != offsets.NumPages() || bounds.NumPages() == 0 {
		return []stretch{{from, from + rows, 0, math.MaxInt64}}
	}
	pages := make([]stretch, bounds.NumPages())
	for i := range pages {
		pages[i] = stretch{from + offsets.FirstRowIndex(i), from + rows, bounds.MinValue(i).Uint64(), bounds.MaxValue(i).Uint64()}
		if i > 0 {
			pages[i-1].to = pages[i].from
		}
	}
	return pages
}

func (s *Searchable) mayHaveIDs(g parquet.RowGroup, sought *Sought) bool {
	for _, name := range sought.Columns {
		column, exists := s.file.Schema().Lookup(name)
		if !exists {
			return true // the reader reports it
		}
		filter := g.ColumnChunks()[column.ColumnIndex].BloomFilter()
		if filter == nil {
			return true
		}
		for id := range sought.IDs {
			mayHave, err := filter.Check(parquet.Int64Value(int64(id)))
			if mayHave || err != nil {
				return true
			}
		}
	}
	return len(sought.Columns) == 0
}

func (s *Searchable) searchGroup(pages []stretch, sought *Sought, yield func(Hit)) error {
	ids, err := newReaderFrom[idRow](s.file, func(place int, _ string) string {
		if place < len(sought.Columns) {
			return sought.Columns[place]
		}
		return ""
	})
	if err != nil {
		return err
	}
	defer ids.Close()
	places, err := newReaderFrom[hitRow](s.file, func(_ int, name string) string {
		if name == "event" && sought.Events == nil {
			return ""
		}
		return name
	})
	if err != nil {
		return err
	}
	defer places.Close()
	places.wants = func(globalSeq uint64) bool { return sought.Overlaps(globalSeq, globalSeq) }
	g := groupSearch{Sought: sought, ids: ids, places: places, yield: yield}
	for _, p := range pages {
		for from := p.from; from < p.to && sought.Overlaps(p.first, p.last); from += pieceRows {
			if err := g.piece(from, min(from+pieceRows, p.to)); err != nil {
				return err
			}
		}
	}
	return nil
}

// groupSearch reads a row group forwards.
type groupSearch struct {
	*Sought
	ids    *reader[idRow]
	places *reader[hitRow]
	names  symbols
	yield  func(Hit)
}

func (g *groupSearch) hasID(row idRow) bool {
	return row.One != 0 && g.IDs[uint64(row.One)] || row.Other != 0 && g.IDs[uint64(row.Other)]
}

func (g *groupSearch) piece(from, to int64) (err error) {
	var ids []idRow
	if len(g.Columns) > 0 {
		ids, err = g.ids.between(from, to)
		if err != nil || !slices.ContainsFunc(ids, g.hasID) {
			return err
		}
	}
	places, err := g.places.between(from, to)
	for i := range places {
		p := &places[i]
		hasID := ids == nil || g.hasID(ids[i])
		hasEvent := g.Events == nil || slices.Contains(g.Events, p.Event)
		if hasID && hasEvent && g.places.wants(uint64(p.GlobalSeq)) {
			g.yield(Hit{Row: from + int64(i), GlobalSeq: uint64(p.GlobalSeq), Time: p.TimeNS, Stream: g.names.of(p.Instrument)})
		}
	}
	return err
}

// between returns at most pieceRows rows, or none if the reader wants none of them. They must follow those that it has read.
func (r *reader[R]) between(from, to int64) ([]R, error) {
	r.row, r.rows = from, to
	return r.next()
}

// Pick restores the records of some rows, with their own texts. The rows must be distinct and in ascending order.
func (s *Searchable) Pick(rows []int64) ([]record.Record, error) {
	rs, err := s.table.formToRestore(s.file).pick(s.file, rows)
	if err != nil {
		return nil, fmt.Errorf("tables: read %s: %w", s.table.Name, err)
	}
	return rs, nil
}

func pickRecords[R any, P row[R]](f *parquet.File, rows []int64) ([]record.Record, error) {
	in, err := newReader[R](f)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	var names symbols
	var restored restorer[R, P]
	rs := make([]record.Record, 0, len(rows))
	keep := func(r *record.Record) error {
		rs = append(rs, *r)
		return nil
	}
	for _, at := range rows {
		one, err := in.between(at, at+1)
		if err != nil {
			return nil, err
		}
		row := P(&one[0])
		row.head().Instrument = names.of(row.head().Instrument)
		sym, err := record.MakeSymbol(row.head().Instrument)
		if err == nil {
			err = restored.each(row, sym, Selection{}, keep)
		}
		if err != nil {
			return nil, err
		}
	}
	return rs, nil
}
