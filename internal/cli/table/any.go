package table

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// ErrEmpty means that a file has neither rows nor a header.
var ErrEmpty = errors.New("the file is empty")

// Any describes a table whose columns the caller chooses after a look at its beginning.
type Any struct {
	Err      error                  // is wrapped by all errors
	IsKnown  func(name string) bool // says which names a header is likely to have
	IsVital  func(name string) bool // finds a field that each row of JSON has, and no envelope around rows
	Later    []string               // fields of JSON that the first lines may lack
	Encoding Encoding
}

// Head is the beginning of such a table.
type Head struct {
	Names  []string   // nil if the file has no header
	Sample [][]string // the first rows, which may be short or bad; at least one if there is no header
	Nests  bool       // a name like data.price is that of a nested field
	// Float32s has the cells whose numbers are stored with only seven digits. The caller may set it.
	Float32s []int
	// Unread names the columns that have no cells, such as the lists of Parquet. The caller may set it.
	Unread []string
	// Spare is how many cells a row may have beyond the header's. The caller may set it.
	Spare int

	*Reader // it has no columns before Select
}

// Open reads the beginning of a table or of JSON.
func (a Any) Open(r io.Reader) (*Head, error) {
	lines, err := a.linesOf(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", a.Err, err)
	}
	t, err := Format{Err: a.Err}.readHead(lines, nil)
	if err != nil {
		return nil, err
	}
	h, head := &Head{Reader: t}, t.feed.ahead
	_, isDocument := lines.(*document)
	switch {
	case len(head) == 0:
		err = ErrEmpty
	case isDocument || isJSON(head):
		h.Nests = true
		h.Sample, err = t.beginJSON(a.IsVital, a.Later)
	default:
		err = t.beginAny(a.IsKnown)
		for _, l := range t.feed.ahead {
			cells := l.cells(t.separator)
			h.Sample = append(h.Sample, trimAll(cells[:filled(cells)]))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", a.Err, err)
	}
	h.Names = trimAll(t.header)
	return h, nil
}

// OpenRows is Open for a table that is no text. next returns io.EOF after the last row. Rows count as lines.
func (a Any) OpenRows(names []string, sample [][]string, next func() ([]string, error)) *Head {
	t := &Reader{format: Format{Err: a.Err}, layout: layout{header: names, least: len(names), most: len(names)}}
	t.read = func() ([]string, error) {
		t.feed.rowLine++
		return next()
	}
	return &Head{Names: names, Sample: sample, Nests: true, Reader: t}
}

func (a Any) linesOf(r io.Reader) (lineSource, error) {
	plain, err := textOf(r, &a.Encoding)
	if err != nil {
		return nil, err
	}
	text := bufio.NewReader(plain)
	begin, err := text.Peek(text.Size())
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	switch {
	case documentBegin.Match(begin):
		return newDocument(text), nil
	case jsonBegin.Match(begin):
		return linesUpTo(valueBytesMax, text), nil
	}
	return linesUpTo(lineBytesMax, text), nil
}

func trimAll(cells []string) (trimmed []string) {
	for _, cell := range cells {
		trimmed = append(trimmed, strings.TrimSpace(cell))
	}
	return trimmed
}

// beginAny takes the line with the most known names as the header. Without one, the first line is the header unless it
// has a number.
func (t *Reader) beginAny(isKnown func(string) bool) error {
	known := func(cells []string) int {
		return len(slices.DeleteFunc(trimAll(cells), func(name string) bool { return !isKnown(name) }))
	}
	head := t.feed.ahead
	at, most := 0, 1
	for i, l := range head {
		separator, cells := l.split(known)
		if known(cells) > most {
			at, most, t.separator, t.header = i, known(cells), separator, cells
		}
	}
	if t.header == nil {
		separator, cells := head[0].split(numbers)
		if numbers(cells) > 0 {
			t.layout = layout{separator: separator, least: filled(cells), most: len(cells)}
			t.read = newCSV(&t.feed, separator).Read
			return nil
		}
		t.separator, t.header = head[0].split(filled)
	}
	for _, l := range head[:at] {
		if numbers(l.cells(t.separator)) > 1 {
			return fmt.Errorf("line %d looks like a row, but is above the header: move it down, or take it out", l.number)
		}
	}
	t.feed.ahead, t.least, t.most = head[at+1:], filled(t.header), len(t.header)
	t.read = newCSV(&t.feed, t.separator).Read
	return nil
}

// Select makes the reader read the columns that are in the cells at. A cell of -1 means that the file lacks the column.
// mark is the decimal mark, or "" if the file must show it.
func (h *Head) Select(columns []string, at []int, mark string) {
	h.format.Columns, h.at = columns, at
	if mark != "" {
		h.mark = mark[0]
	}
	h.least, h.most = max(h.least, slices.Max(at)+1), h.most+h.Spare
	for _, row := range h.Sample {
		h.findMark(row)
	}
}

// RepeatsHeader reports whether the row is the header again, as in files that were joined.
func (t *Reader) RepeatsHeader() bool { return slices.Equal(t.row, t.header) }

// Strays returns the fields of a row of JSON that are no columns, because the first lines lack them.
func (t *Reader) Strays() []string { return t.feed.strays }

// Row returns all cells of the row. They are valid until the next one.
func (t *Reader) Row() []string { return t.row }

// rowError is a fault after which the next row can be read.
type rowError struct{ error }

func (e rowError) Unwrap() error { return e.error }

// Forgive clears an error that concerns only the present row, and returns that row's text. Otherwise ok is false.
func (t *Reader) Forgive() (text string, ok bool) {
	_, isOfRow := errors.AsType[rowError](t.err)
	mayHideRows := t.feed.rowLines > 1 // behind a stray quote
	if !isOfRow || mayHideRows {
		return "", false
	}
	t.err = nil
	if t.feed.rowText == "" {
		return strings.Join(t.row, ","), true
	}
	return t.feed.rowText, true
}
