package table

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// ErrOther means that a file does not even resemble the format.
var ErrOther = errors.New("expected the columns")

const separators = ",;\t| "

// layout says where a file has the columns of a format.
type layout struct {
	separator   rune
	header      []string // nil if the file has none
	at          []int    // the cell of each column, or -1
	least, most int      // cells in a row
	above       []string // the line above the header
}

// find returns the layout, and the lines of head below the header. It skips titles, but never a row of numbers.
func (f Format) find(head []line) (layout, []line, error) {
	if len(head) == 0 {
		return layout{}, nil, fmt.Errorf("%w: the file is empty", f.Err)
	}
	var nearest error
	for i, l := range head {
		if separator, names := l.split(f.named); f.named(names) > (len(f.Columns)-f.Optional)/2 {
			found, err := f.byName(separator, names, head[i+1:])
			if err == nil && f.Pairs {
				found.most = found.least // a cell without a heading may be what follows a decimal comma
				err = noPairs(head[:i], separator)
			}
			if i > 0 {
				found.above = head[i-1].cells(separator)
			}
			if err == nil {
				return found, head[i+1:], nil
			}
			nearest = fmt.Errorf("line %d: %w: %w", l.number, f.Err, err)
			continue
		}
		separator, cells := l.split(numbers)
		if n := numbers(cells); n < 3 || 2*n < filled(cells) || counting(cells) {
			continue
		}
		if f.Bare && nearest == nil {
			return f.byPosition(separator, cells), head[i:], nil
		}
		break
	}
	if nearest != nil {
		return layout{}, nil, nearest
	}
	if len(head) > 1 && strings.HasPrefix(strings.Trim(head[0].text, `"`), "sep=") { // Excel's hint
		head = head[1:]
	}
	if separator, cells := head[0].split(pair); f.Pairs && pair(cells) > 0 {
		return f.byPosition(separator, cells[:2]), head, nil
	}
	return layout{}, nil, fmt.Errorf("line %d: %w: the header is %.100q: %w %s", head[0].number, f.Err, head[0].text, ErrOther, f.required())
}

func (l line) cells(separator rune) []string {
	cells, _ := newCSV(strings.NewReader(l.text), separator).Read() // with an error, the cells before it
	return cells
}

// split cuts a line at the separator that gives the highest score.
func (l line) split(score func([]string) int) (separator rune, cells []string) {
	best := -1
	for _, s := range separators {
		if c := l.cells(s); score(c) > best {
			separator, cells, best = s, c, score(c)
		}
	}
	return separator, cells
}

func numbers(cells []string) (n int) {
	for _, cell := range cells {
		cell = strings.TrimSpace(cell)
		if _, ok := parse(cell, markOf(cell)); ok {
			n++
		}
	}
	return n
}

// pair returns 1 if cells are a name and a number.
func pair(cells []string) int {
	if filled(cells) != 2 || strings.ContainsAny(strings.TrimSpace(cells[0]), separators) {
		return 0
	}
	return numbers(cells[1:])
}

// noPairs refuses a row above the header, where sorting may have put it. A line such as "Day,20250102" is a title.
func noPairs(titles []line, separator rune) error {
	for _, l := range titles {
		if cells := l.cells(separator); pair(cells) > 0 && !slices.Contains([]string{"day", "date"}, Key(cells[0])) {
			return fmt.Errorf("line %d looks like a row, but is above the header: move it down, or take it out", l.number)
		}
	}
	return nil
}

// counting reports whether cells are 0, 1, 2 …, which is how pandas heads columns without names.
func counting(cells []string) bool {
	cells = cells[:filled(cells)]
	if cells[0] == "" {
		cells = cells[1:]
	}
	for i, cell := range cells {
		if cell != strconv.Itoa(i) {
			return false
		}
	}
	return true
}

// Key reduces a column's name to what counts.
func Key(name string) string {
	return strings.Map(func(r rune) rune {
		if unicode.IsLetter(r) || unicode.IsDigit(r) {
			return unicode.ToLower(r)
		}
		return -1
	}, name)
}

// locate returns the cell of each column in a header, and a name that the header has twice.
func (f Format) locate(header []string) (at []int, twice string) {
	keys := make([]string, len(header))
	for i, name := range header {
		keys[i] = Key(name)
	}
	for _, names := range f.Columns {
		i := -1
		for name := range strings.SplitSeq(names, "|") {
			if i = slices.Index(keys, Key(name)); i >= 0 {
				break
			}
		}
		if i >= 0 && slices.Contains(keys[i+1:], keys[i]) {
			twice = header[i]
		}
		at = append(at, i)
	}
	return at, twice
}

// named counts the required columns that a header has.
func (f Format) named(header []string) int {
	at, _ := f.locate(header)
	return len(slices.DeleteFunc(at[:len(at)-f.Optional], func(i int) bool { return i < 0 }))
}

func (f Format) byName(separator rune, header []string, rows []line) (layout, error) {
	// R's write.table begins each row with its name in quotes, and gives that column no heading.
	if len(rows) > 0 && strings.HasPrefix(rows[0].text, `"`) && filled(rows[0].cells(separator)) == len(header)+1 {
		header = slices.Insert(header, 0, "")
	}
	at, twice := f.locate(header)
	if twice != "" {
		return layout{}, fmt.Errorf("two columns are named %.40q: take one out", twice)
	}
	if lacks := slices.Index(at[:len(at)-f.Optional], -1); lacks >= 0 {
		return layout{}, MissingError{f.name(lacks), f.named(header)}
	}
	return layout{separator, header, at, filled(header), len(header), nil}, nil
}

// MissingError means that a header has most columns of the format, but not all.
type MissingError struct {
	Column string
	Found  int // required columns that the header has
}

func (e MissingError) Error() string { return fmt.Sprintf("the header lacks the column %q", e.Column) }

func (f Format) byPosition(separator rune, first []string) layout {
	l := layout{separator: separator, least: len(f.Columns), most: max(len(first), len(f.Columns))}
	if l.least == 0 {
		l.least = filled(first)
	}
	for i := range l.least {
		l.at = append(l.at, i)
	}
	return l
}

// SkipFirstCell moves all columns one cell to the right, past the row numbers of a table without a header. It does nothing
// if the row has no cell to spare.
func (t *Reader) SkipFirstCell() {
	if len(t.row) <= t.least {
		return
	}
	t.least++
	for i := range t.at {
		t.at[i]++
	}
}

func (f Format) name(column int) string {
	if column >= len(f.Columns) {
		return strconv.Itoa(column + 1)
	}
	name, _, _ := strings.Cut(f.Columns[column], "|")
	return name
}

func (f Format) required() string {
	if len(f.Columns) == 0 {
		return "to hold numbers"
	}
	names := make([]string, len(f.Columns)-f.Optional)
	for i := range names {
		names[i] = f.name(i)
	}
	return strings.Join(names, ", ")
}
