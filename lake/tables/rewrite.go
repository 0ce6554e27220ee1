package tables

// This file finishes rows that are stored already, and checks those that are finished. Their details come from the
// files of other tables.

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/record"
)

const (
	// DetailsWithin bounds how many records lie between an event and its details. A writer adds up to about 80.
	DetailsWithin = 128
	// TransactionRecordsMax bounds a transaction of a user's engine.
	TransactionRecordsMax = 1 << 17
)

// GlobalSeqs returns the global sequence numbers in a file of any table, in ascending order.
func GlobalSeqs(r io.ReaderAt, size int64) (all []uint64, err error) {
	return Run{}.GlobalSeqs(r, size)
}

// GlobalSeqs is the function of that name for one run of a file.
func (run Run) GlobalSeqs(r io.ReaderAt, size int64) (all []uint64, err error) {
	in, _, err := openReader[number](r, size)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	in.keepTo(run)
	err = in.each(func(row *number) bool {
		all = append(all, uint64(row.GlobalSeq))
		return true
	})
	slices.Sort(all)
	return all, err
}

// DetailTables returns the tables whose records finish the rows of t, apart from lots.
func (t *Table) DetailTables() []*Table {
	switch t {
	case Trades, Busts:
		return []*Table{OrderNames, PackedTexts, AssetEntries}
	case OrderEvents:
		return []*Table{OrderNames, PackedTexts, PriceUnits}
	case AccountUpdates, AssetEntries, Settlements:
		return []*Table{OrderNames, PackedTexts}
	}
	return nil
}

// reach returns how far before and after an event a table may have its details.
func (t *Table) reach() (before, after uint64) {
	if t == PriceUnits {
		return TransactionRecordsMax, 0
	}
	return 1, DetailsWithin
}

// MayHaveDetails reports whether a file with the global sequence numbers from first to last may have details of some
// events, which are in ascending order.
func (t *Table) MayHaveDetails(first, last uint64, events []uint64) bool {
	before, after := t.reach()
	i, _ := slices.BinarySearch(events, first-min(first, after))
	return i < len(events) && events[i]-min(events[i], before) <= last
}

// Read adds the details of some events from a file of one of the DetailTables. The events are in ascending order. It calls
// pause often.
func (d *Details) Read(t *Table, r io.ReaderAt, size int64, events []uint64, pause func()) error {
	before, after := t.reach()
	near := Selection{After: events[0] - min(events[0], before+1), Through: events[len(events)-1] + after}
	var slab []record.Record
	var previous record.Record
	unsorted := make(map[*[]*record.Record]bool)
	err := t.ReadSelected(r, size, near, func(r *record.Record) error {
		isWanted := isAbout(r, events)
		if t == PriceUnits { // only a change matters
			follows := r.Instrument == previous.Instrument && r.Seq > previous.Seq
			isWanted, previous = !follows || r.Body != previous.Body, *r
		}
		if !isWanted {
			return nil
		}
		if len(slab) == cap(slab) {
			slab = make([]record.Record, 0, pieceRows)
			pause()
		}
		slab = append(slab, *r)
		list := d.of(r.Instrument).listOf(t)
		if n := len(*list); n > 0 && (*list)[n-1].GlobalSeq > r.GlobalSeq {
			unsorted[list] = true
		}
		*list = append(*list, &slab[len(slab)-1])
		return nil
	})
	for list := range unsorted {
		slices.SortFunc(*list, func(a, b *record.Record) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
	}
	return err
}

func isAbout(r *record.Record, events []uint64) bool {
	event, isDetail := eventOf(r)
	if !isDetail {
		return false
	}
	_, found := slices.BinarySearch(events, event)
	return found
}

func (s *streamDetails) listOf(t *Table) *[]*record.Record {
	switch t {
	case OrderNames:
		return &s.names
	case PackedTexts:
		return &s.packed
	case AssetEntries:
		return &s.entries
	}
	return &s.units
}

// Rewrite writes the selected rows of a file to a new one, in the same order, and returns their number. With details,
// it finishes them. Without, it leaves out all derived values but their own. It ignores s.Instrument, and calls pause often.
func (t *Table) Rewrite(w io.Writer, r io.ReaderAt, size int64, s Selection, d *Details, money int, pause func()) (n int, err error) {
	f, err := parquet.OpenFile(r, size, parquet.SkipBloomFilters(true))
	if err == nil {
		from, to := t.formToRestore(f), t.finished
		if d == nil {
			to = from
		}
		n, err = to.rewrite(w, storedRows{file: f, selection: s, columns: len(from.fields)}, d, money, pause)
	}
	if err != nil {
		return n, fmt.Errorf("tables: rewrite a file of %s: %w", t.Name, err)
	}
	return n, nil
}

// storedRows names some rows of a file, and how many of their first columns are needed.
type storedRows struct {
	file      *parquet.File
	selection Selection
	columns   int
}

// eachPiece yields the rows. They may be changed, and are valid during the call.
func eachPiece[R any, P row[R]](stored storedRows, yield func([]R) error) error {
	in, err := newReaderOf[R](stored.file, stored.columns)
	if err != nil {
		return err
	}
	defer in.Close()
	in.keepTo(stored.selection.Run)
	in.wants = stored.selection.has
	var selected []R
	for {
		rows, err := in.next()
		if len(rows) == 0 {
			return err
		}
		selected = selected[:0]
		for i := range rows {
			if stored.selection.has(uint64(P(&rows[i]).head().GlobalSeq)) {
				selected = append(selected, rows[i])
			}
		}
		if err := yield(selected); err != nil {
			return err
		}
	}
}

// storedCursor is a cursor for rows from a file.
type storedCursor struct {
	*cursor
	instrument string
}

func (c *storedCursor) finish(h *Head, row finisher) error {
	if h.Instrument != c.instrument {
		sym, err := record.PublishedSymbol(h.Instrument)
		if err != nil {
			return err
		}
		c.instrument = h.Instrument
		c.enter(sym)
	}
	row.finish(c.cursor)
	return c.err
}

func rewriteRows[R any, P row[R]](out *parquet.GenericWriter[R], stored storedRows, d *Details, money int, pause func()) (total int, err error) {
	var c storedCursor
	if d != nil {
		c.cursor = d.cursor(money)
	}
	_, owns := any(P(nil)).(owner)
	err = eachPiece[R, P](stored, func(rows []R) error {
		for i := 0; d != nil && i < len(rows); i++ {
			if err := c.finish(P(&rows[i]).head(), any(&rows[i]).(finisher)); err != nil {
				return err
			}
		}
		for i := 0; d == nil && owns && i < len(rows); i++ {
			any(&rows[i]).(owner).unfinish()
		}
		n, err := out.Write(rows)
		total += n
		pause()
		return err
	})
	if err != nil {
		return total, err
	}
	return total, out.Close()
}

// ErrDerived means that a derived column differs from what the records say.
var ErrDerived = errors.New("a derived column differs from the records")

// CheckDerived computes the derived columns of a file's selected rows again. It skips rows that are not finished. If
// a value differs, the error wraps ErrDerived.
func (t *Table) CheckDerived(r io.ReaderAt, size int64, s Selection, d *Details, money int) error {
	f, err := parquet.OpenFile(r, size, parquet.SkipBloomFilters(true))
	if err != nil {
		return err
	}
	stored := storedRows{file: f, selection: s, columns: len(t.finished.fields)}
	return t.finished.check(stored, t.finished.fields[len(t.fields):], d, money)
}

// ofLots are the derived columns that a late statement changes.
var ofLots = []string{"base", "quote", "quantity", "lot", "stated_global_seq"}

func checkRows[R any, P row[R]](stored storedRows, derived []field, d *Details, money int) error {
	c := storedCursor{cursor: d.cursor(money)}
	var has, wanted R
	hasFields, wantedFields := fieldsIn(&has, derived), fieldsIn(&wanted, derived)
	mark := slices.IndexFunc(derived, func(f field) bool { return f.name == FinishedColumn })
	return eachPiece[R, P](stored, func(rows []R) error {
		for _, has = range rows {
			finishedThrough, h := uint64(hasFields[mark].Int()), P(&has).head()
			if finishedThrough == 0 {
				continue
			}
			wanted = has
			if err := c.finish(h, any(&wanted).(finisher)); err != nil {
				return err
			}
			mayKnowLess, mayKnowMore := finishedThrough < c.lot.at, finishedThrough > d.through
			for i, f := range derived {
				if i == mark || equalValues(hasFields[i], wantedFields[i]) {
					continue
				}
				isEarlier := mayKnowLess && (hasFields[i].IsZero() || f.name == "stated_global_seq")
				if slices.Contains(ofLots, f.name) && (isEarlier || mayKnowMore) {
					continue
				}
				return fmt.Errorf("%w: %s of record %d", ErrDerived, f.name, h.GlobalSeq)
			}
		}
		return nil
	})
}

func fieldsIn(row any, fields []field) []reflect.Value {
	values := make([]reflect.Value, len(fields))
	for i, f := range fields {
		values[i] = reflect.ValueOf(row).Elem().FieldByName(f.goName)
	}
	return values
}

func equalValues(a, b reflect.Value) bool {
	switch {
	case a.Kind() == reflect.Slice:
		return bytes.Equal(a.Bytes(), b.Bytes())
	case a.Kind() != reflect.Pointer:
		return a.Equal(b)
	case a.IsNil() || b.IsNil():
		return a.IsNil() == b.IsNil()
	}
	return bytes.Equal(a.Elem().Bytes(), b.Elem().Bytes())
}
