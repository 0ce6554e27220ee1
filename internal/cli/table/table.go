// Package table reads tables, such as order flow and prices, as vendors, spreadsheets, R and pandas write them.
// It finds the separator and the header, and reads numbers and times exactly. What can be read in two ways is an error.
package table

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"iter"
	"slices"
	"strings"
)

const (
	// headLinesMax is how many lines are searched for the header and the decimal mark.
	headLinesMax = 32
	// rowBytesMax bounds a row, which may have line breaks in quotes.
	rowBytesMax = 64 << 10
)

// Format describes a kind of table. The methods of Reader name a column by its index in Columns.
type Format struct {
	// Err is wrapped by all errors.
	Err error
	// Columns has the names of each column, separated by "|", the preferred one first. Only letters and digits count, in
	// any case. A file may lack the last Optional columns.
	Columns  []string
	Optional int
	// Bare allows a table of numbers without a header, with the columns in order. If there are no Columns, it may have any.
	Bare bool
	// Pairs allows a table without a header whose rows are a name and a number.
	Pairs bool
	// OneBook refuses a table in which a further column, such as symbol, names several books.
	OneBook bool
	// Encoding, if set, is that of the file, which is refused if it has other bytes.
	Encoding *Encoding
	// Clean, if set, rewrites each line before it is read.
	Clean func(line string) string
	// Skip, if set, reports whether a row is none of the table's. It gets the cells of Columns, and counts the filled ones of all.
	Skip func(cells []string, filled int) bool
}

// Reader reads a table row by row. It keeps the first error, so a caller reads all cells of a row, and then asks Err.
type Reader struct {
	format Format
	layout
	feed feed
	read func() ([]string, error) // the next row
	row  []string
	book []bookCell
	mark byte // the file's decimal mark; 0 until a number shows it
	err  error
}

// Open reads the beginning of a table, gzipped or plain.
func Open(r io.Reader, f Format) (*Reader, error) {
	lines, err := linesIn(r, f.Encoding)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", f.Err, err)
	}
	return OpenLines(lines, nil, f)
}

// OpenLines is Open for a caller that has taken the line first from lines already.
func OpenLines(lines *Lines, first []byte, f Format) (*Reader, error) {
	t, err := f.readHead(lines, first)
	if err != nil {
		return nil, err
	}
	if t.layout, t.feed.ahead, err = f.find(t.feed.ahead); err != nil {
		return nil, err
	}
	t.read = newCSV(&t.feed, t.separator).Read
	for _, l := range t.feed.ahead {
		t.findMark(l.cells(t.separator))
	}
	if f.OneBook {
		t.book = bookCells(t.header)
	}
	return t, nil
}

// readHead returns a reader that has taken the first lines ahead.
func (f Format) readHead(lines lineSource, first []byte) (*Reader, error) {
	if f.Clean == nil {
		f.Clean = func(line string) string { return line }
	}
	var head []line
	for text, ok := first, true; ok; text, ok = lines.Next() {
		if len(text) > 0 {
			head = append(head, line{f.Clean(string(text)), lines.Number()})
		}
		if len(head) == headLinesMax {
			break
		}
	}
	if err := lines.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", f.Err, err)
	}
	return &Reader{format: f, feed: feed{ahead: head, lines: lines, clean: f.Clean}}, nil
}

func newCSV(r io.Reader, separator rune) *csv.Reader {
	c := csv.NewReader(r)
	c.Comma, c.FieldsPerRecord, c.ReuseRecord = separator, -1, true
	c.TrimLeadingSpace = separator != '\t' // it would swallow empty cells
	return c
}

// Next goes to the next row that is not blank. It returns false at the end, and after an error.
func (t *Reader) Next() bool {
	for t.err == nil {
		t.feed.rowBytes, t.feed.rowLines = 0, 0
		row, err := t.read()
		var syntax *csv.ParseError
		switch {
		case errors.Is(err, io.EOF):
			return false
		case errors.As(err, &syntax):
			t.FailRow("%w", syntax.Err)
		case err != nil:
			t.err = fmt.Errorf("%w: %w", t.format.Err, err)
		case filled(row) == 0 || t.skips(row):
		case filled(row) > t.most && t.separator == ' ' && strings.Contains(strings.Join(row, ""), ":"):
			t.FailRow("spaces separate the columns, and seem to split a date from its time: put the times in quotes, or save the file with commas")
		case len(row) < t.least || filled(row) > t.most:
			t.FailRow("%d columns, not %d, in the row that begins with %.40q", len(row), t.most, row[0])
		default:
			t.row = row
			t.checkBook()
			return t.err == nil
		}
	}
	return false
}

func (t *Reader) skips(row []string) bool {
	if t.format.Skip == nil {
		return false
	}
	cells := make([]string, len(t.at))
	for column, i := range t.at {
		if i >= 0 && i < len(row) {
			cells[column] = strings.TrimSpace(row[i])
		}
	}
	return t.format.Skip(cells, filled(row))
}

// Heading returns a column's name as the file spells it, or "" if the file has no header.
func (t *Reader) Heading(column int) string {
	if !t.Headed() {
		return ""
	}
	return t.name(column)
}

// Above returns the cell above a column's heading, which may be the first half of that heading.
func (t *Reader) Above(column int) string {
	if i := t.at[column]; i > 0 && i < len(t.above) { // the first cell is a title
		return strings.TrimSpace(t.above[i])
	}
	return ""
}

// Others yields the cells of the row that are in no column of the format, each with its heading.
func (t *Reader) Others() iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for i, heading := range t.header[:min(len(t.header), len(t.row))] {
			if !slices.Contains(t.at, i) && !yield(strings.TrimSpace(heading), strings.TrimSpace(t.row[i])) {
				return
			}
		}
	}
}

// NumberIn reads a cell of Others.
func (t *Reader) NumberIn(cell string) (_ Number, isNumber bool) {
	return parse(cell, cmp.Or(markOf(cell), t.mark, '.'))
}

// filled returns the number of cells up to the last one that is not blank.
func filled(row []string) int {
	for i, cell := range slices.Backward(row) {
		if strings.TrimSpace(cell) != "" {
			return i + 1
		}
	}
	return 0
}

// Line returns the number of the line on which the row begins.
func (t *Reader) Line() int { return t.feed.rowLine }

// Width returns the number of columns.
func (t *Reader) Width() int { return len(t.at) }

// Headed reports whether the file names its columns.
func (t *Reader) Headed() bool { return t.header != nil }

// Has reports whether the file has an optional column.
func (t *Reader) Has(column int) bool { return t.at[column] >= 0 }

// Text returns a cell without the spaces around it, or "" if the file lacks the column.
func (t *Reader) Text(column int) string {
	if !t.Has(column) {
		return ""
	}
	return strings.TrimSpace(t.row[t.at[column]])
}

// Word returns the index of the word that a cell holds, in any case.
func (t *Reader) Word(column int, words ...string) int {
	text := t.Text(column)
	i := slices.IndexFunc(words, func(word string) bool { return strings.EqualFold(word, text) })
	if i < 0 {
		t.Fail(column, "%.40q is none of %s", text, strings.Join(words, ", "))
	}
	return max(i, 0)
}

// Fail records an error in a cell of the row, unless there is an error already.
func (t *Reader) Fail(column int, format string, args ...any) {
	if t.err == nil {
		t.err = fmt.Errorf("line %d, column %s: %w: %w", t.Line(), t.name(column), t.format.Err, rowError{fmt.Errorf(format, args...)})
	}
}

// name returns a column's name as the file spells it.
func (t *Reader) name(column int) string {
	if t.header == nil || !t.Has(column) {
		return t.format.name(column)
	}
	return strings.TrimSpace(t.header[t.at[column]])
}

// FailRow is Fail for the whole row.
func (t *Reader) FailRow(format string, args ...any) {
	if t.err == nil {
		t.err = fmt.Errorf("line %d: %w: %w", t.Line(), t.format.Err, rowError{fmt.Errorf(format, args...)})
	}
}

// Err returns the first error.
func (t *Reader) Err() error { return t.err }

type line struct {
	text   string
	number int
}

// feed gives the CSV parser at most one line per call. So the parser never reads beyond its row, and feed knows where the
// row begins and how long it is.
type feed struct {
	ahead    []line // taken from lines already
	lines    lineSource
	clean    func(string) string
	rest     string
	rowLine  int
	rowBytes int
	rowLines int
	strays   []string // see Reader.Strays
	rowText  string   // its last line, or "" if the row has no line of its own
}

func (f *feed) Read(p []byte) (int, error) {
	if f.rest == "" {
		next, err := f.next()
		if err != nil {
			return 0, err
		}
		if f.rowBytes == 0 {
			f.rowLine = next.number
		}
		if f.rowBytes += len(next.text); f.rowBytes > rowBytesMax {
			return 0, fmt.Errorf("line %d: a quote is not closed within %d bytes", f.rowLine, rowBytesMax)
		}
		f.rowLines, f.rowText = f.rowLines+1, next.text
		f.rest = strings.TrimRight(next.text, " ") + "\n"
	}
	n := copy(p, f.rest)
	f.rest = f.rest[n:]
	return n, nil
}

func (f *feed) next() (next line, err error) {
	if len(f.ahead) > 0 {
		next, f.ahead = f.ahead[0], f.ahead[1:]
		return next, nil
	}
	if text, ok := f.lines.Next(); ok {
		return line{f.clean(string(text)), f.lines.Number()}, nil
	}
	if err := f.lines.Err(); err != nil {
		return next, err
	}
	return next, io.EOF
}
