package table

import (
	"fmt"
	"io"
	"slices"
	"strings"
)

// Head is the beginning of a table whose columns the caller chooses.
type Head struct {
	Names []string // nil if the file has no header
	First []string // the first row; only without a header
	// Spare is how many cells a row may have beyond the header's. The caller may set it.
	Spare int

	reader *Reader
}

// OpenAny reads the beginning of a table or of JSON Lines. isKnown says which names a header is likely to have. All errors
// wrap fault.
func OpenAny(r io.Reader, fault error, isKnown func(name string) bool) (*Head, error) {
	lines, err := NewLines(r)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", fault, err)
	}
	f := Format{Err: fault, Clean: func(line string) string { return line }}
	head, err := f.readHead(lines, nil)
	if err != nil {
		return nil, err
	}
	if len(head) == 0 {
		return nil, fmt.Errorf("%w: the file is empty", fault)
	}
	t := &Reader{format: f, feed: feed{ahead: head, lines: lines, clean: f.Clean}}
	if isJSON(head) {
		err = t.beginJSON()
	} else {
		err = t.beginAny(isKnown)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", fault, err)
	}
	h := &Head{Names: trimAll(t.header), reader: t}
	if !t.Headed() {
		h.First = trimAll(head[0].cells(t.separator)[:t.least])
	}
	return h, nil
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

// Select returns the reader of the columns that are in the cells at. A cell of -1 means that the file lacks the column.
func (h *Head) Select(columns []string, at []int) *Reader {
	t := h.reader
	t.format.Columns, t.at = columns, at
	t.least, t.most = max(t.least, slices.Max(at)+1), t.most+h.Spare
	if t.mark == 0 {
		t.findMark()
	}
	return t
}

// RepeatsHeader reports whether the row is the header again, as in files that were joined.
func (t *Reader) RepeatsHeader() bool { return slices.Equal(t.row, t.header) }
