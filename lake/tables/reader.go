package tables

import (
	"errors"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"strings"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/record"
)

// pieceRows is the most rows that a reader decodes at once.
const pieceRows = 256

// reader reads the rows of a file, also if another engine has compacted it. Package parquet decodes the pages, and the
// reader fills the rows column by column. The package's own reader reflects on each value, which is several times slower.
type reader[R any] struct {
	// wants, if set, is given global sequence numbers, which must be R's first field. If it wants none of a piece, the
	// piece's other columns are not read.
	wants func(globalSeq uint64) bool

	row, rows int64     // the next row, which may be set before the first piece, and the file's number of them
	columns   []*column // a field that the file lacks has none, and stays zero
	piece     []R
	values    []parquet.Value
}

// openReader is newReader for a file's bytes.
func openReader[R any](r io.ReaderAt, size int64) (*reader[R], *parquet.File, error) {
	f, err := parquet.OpenFile(r, size, parquet.SkipBloomFilters(true))
	if err != nil {
		return nil, nil, err
	}
	in, err := newReader[R](f)
	return in, f, err
}

func newReader[R any](f *parquet.File) (*reader[R], error) { return newReaderOf[R](f, math.MaxInt) }

// newReaderOf reads only the first columns of R.
func newReaderOf[R any](f *parquet.File, columns int) (*reader[R], error) {
	return newReaderFrom[R](f, func(place int, name string) string {
		if place < columns {
			return name
		}
		return ""
	})
}

// newReaderFrom fills each field of R from the column that source names, or leaves it zero for "".
func newReaderFrom[R any](f *parquet.File, source func(place int, name string) string) (*reader[R], error) {
	r := &reader[R]{rows: f.NumRows()}
	if r.rows <= 0 {
		return r, nil
	}
	r.piece = make([]R, min(pieceRows, r.rows))
	r.values = make([]parquet.Value, len(r.piece))
	schema, chunks := parquet.SchemaOf(new(R)), parquet.MultiRowGroup(f.RowGroups()...).ColumnChunks()
	fields := slices.DeleteFunc(reflect.VisibleFields(reflect.TypeFor[R]()), func(f reflect.StructField) bool { return f.Anonymous })
	for place, field := range fields {
		tagged, _, _ := strings.Cut(field.Tag.Get("parquet"), ",")
		name := source(place, tagged)
		if name == "" {
			continue
		}
		wanted, _ := schema.Lookup(tagged)
		stored, there := f.Schema().Lookup(name)
		if !there || stored.ColumnIndex >= len(chunks) {
			if len(r.columns) == 0 {
				return nil, fmt.Errorf("column %s is missing: %w", name, record.ErrCorrupt)
			}
			continue
		}
		convert, convertErr := conversion(field, wanted.Node.Type(), stored.Node.Type())
		store, storeErr := storeIn(reflect.ValueOf(r.piece), field)
		if err := errors.Join(convertErr, storeErr); err != nil {
			r.Close()
			return nil, fmt.Errorf("column %s: %w", name, err)
		}
		r.columns = append(r.columns, &column{name: name, convert: convert, store: store, pages: chunks[stored.ColumnIndex].Pages()})
	}
	return r, nil
}

// Close frees the pages.
func (r *reader[R]) Close() (err error) {
	for _, c := range r.columns {
		err = errors.Join(err, c.close())
	}
	return err
}

// next returns the next rows, or none at the end. The next call overwrites them, but nothing that they refer to.
func (r *reader[R]) next() ([]R, error) {
	for r.row < r.rows {
		first, values := r.row, r.values[:min(int64(len(r.values)), r.rows-r.row)]
		r.row += int64(len(values))
		if err := r.columns[0].read(first, values); err != nil {
			return nil, err
		}
		if r.wants != nil && !r.wantsAny(len(values)) {
			continue
		}
		for _, c := range r.columns[1:] {
			if err := c.read(first, values); err != nil {
				return nil, err
			}
		}
		return r.piece[:len(values)], nil
	}
	return nil, nil
}

// wantsAny judges the piece's first rows, once their first column is read.
func (r *reader[R]) wantsAny(rows int) bool {
	globalSeqs := r.columns[0].store.(integerStore).fields[:rows]
	return slices.ContainsFunc(globalSeqs, func(n *int64) bool { return r.wants(uint64(*n)) })
}

// each yields the remaining rows, until yield returns false.
func (r *reader[R]) each(yield func(*R) bool) error {
	for {
		rows, err := r.next()
		if len(rows) == 0 {
			return err
		}
		for i := range rows {
			if !yield(&rows[i]) {
				return nil
			}
		}
	}
}

// Selection says which records of a file are read.
type Selection struct {
	// Instrument, unless it is empty, is their name or symbol. The file or the run must then be sorted; see Runs.
	Instrument string
	Run        Run
	// Their global sequence numbers are above After, and up to Through. A Through of 0 selects all numbers.
	After, Through uint64
}

func (s Selection) has(globalSeq uint64) bool {
	if s.Through == 0 {
		return true
	}
	return s.After < globalSeq && globalSeq <= s.Through
}

// mayHaveRow reports whether the row of an event may stand for a selected record.
func (s Selection) mayHaveRow(event uint64) bool {
	return s.has(event) || s.has(event+1) || s.has(event+ownRecordsMax)
}

// readRecords is Table.ReadSelected for a type of row.
func readRecords[R any, P row[R]](f *parquet.File, s Selection, yield func(*record.Record) error) error {
	in, err := newReader[R](f)
	if err != nil {
		return err
	}
	defer in.Close()
	in.keepTo(s.Run)
	in.wants = s.mayHaveRow
	var names symbols
	only := names.of(s.Instrument)
	if only != "" {
		if in.row, err = rowBefore(f, in.row, lowestName(only)); err != nil {
			return err
		}
	}
	var restored restorer[R, P]
	var sym record.Symbol
	symText := "" // of sym
	readErr := in.each(func(row *R) bool {
		h := P(row).head()
		h.Instrument = names.of(h.Instrument)
		if only != "" && h.Instrument != only {
			return h.Instrument < only
		}
		if !s.mayHaveRow(uint64(h.GlobalSeq)) {
			return true
		}
		if symText == "" || h.Instrument != symText {
			symText = h.Instrument
			sym, err = record.MakeSymbol(symText)
		}
		if err == nil {
			err = restored.each(row, sym, s, yield)
		}
		return err == nil
	})
	return errors.Join(readErr, err)
}

// restorer turns rows into records. The zero value is ready.
type restorer[R any, P row[R]] struct {
	event record.Record
	texts repacker
}

// each yields the selected ones among a row's records.
func (to *restorer[R, P]) each(row P, sym record.Symbol, s Selection, yield func(*record.Record) error) error {
	kind, err := row.recordType()
	if err != nil {
		return err
	}
	to.event = record.Record{Header: row.head().header(kind, sym)}
	if err := row.restore(&to.event); err != nil {
		return err
	}
	texts, err := to.texts.restoreTexts(row, &to.event)
	if err == nil && s.has(to.event.GlobalSeq) {
		err = yield(&to.event)
	}
	for i := range texts {
		if err == nil && s.has(texts[i].GlobalSeq) {
			err = yield(&texts[i])
		}
	}
	return err
}
