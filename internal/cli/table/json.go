package table

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// LineStart names the word with which a logger has begun a line of JSON. Usually that is a time.
const LineStart = "line_start"

// valueBytesMax bounds a line of JSON, an element of a file's array, or an object that spans lines.
const valueBytesMax = 32 << 20

var (
	// jsonBegin matches an object or an array of objects, perhaps after a logger's words.
	jsonBegin = regexp.MustCompile(`^[^,;"]*\{\s*("[^"]+"\s*:|$)`)
	// documentBegin matches an array of rows, or an object that goes on in the next line.
	documentBegin = regexp.MustCompile(`^\s*(\[\s*[\[{\]]|\{([^\r\n]*[\[,{])?[ \t]*[\r\n]\s*["\[]|\{[^\r\n]*\[[ \t]*[\r\n])`)
)

// isJSON also looks below the first line, so that a title gets an error that speaks of JSON.
func isJSON(head []line) bool {
	if jsonBegin.MatchString(head[0].text) || isArray(head[0].text) {
		return true
	}
	return len(head) > 1 && strings.HasPrefix(strings.TrimSpace(head[1].text), "{") && jsonBegin.MatchString(head[1].text)
}

func isArray(text string) bool {
	return strings.HasPrefix(strings.TrimSpace(text), "[") && json.Valid([]byte(text))
}

// document gives the values of a JSON file as if each were a line. Of an array it gives the elements.
type document struct {
	rest    io.LimitedReader
	decoder *json.Decoder
	inArray bool
	number  int
	err     error
}

func newDocument(r io.Reader) *document {
	d := &document{rest: io.LimitedReader{R: r}}
	d.decoder = json.NewDecoder(&d.rest)
	return d
}

func (d *document) Number() int { return d.number }

func (d *document) Err() error {
	switch {
	case d.err == nil:
		return nil
	case isOfEncoding(d.err):
		return d.err
	case d.rest.N == 0:
		return fmt.Errorf("JSON value %d has over %d bytes: take its array out, as jq .data does", d.number+1, valueBytesMax)
	case errors.Is(d.err, io.EOF) && !d.inArray:
		return nil
	}
	return fmt.Errorf("the JSON is broken or cut off after its value %d: %s", d.number, d.err.Error()) // wrapped, io.EOF would pass for the end
}

func (d *document) Next() ([]byte, bool) {
	d.rest.N = valueBytesMax
	for d.err == nil && d.isAtBracket() {
		_, d.err = d.decoder.Token()
		if d.err == nil {
			d.inArray = !d.inArray
		}
	}
	var value json.RawMessage
	if d.err == nil {
		d.err = d.decoder.Decode(&value)
	}
	if d.err != nil {
		return nil, false
	}
	d.number++
	return value, true
}

// isAtBracket reports whether an outermost array begins or ends next.
func (d *document) isAtBracket() bool {
	hasValue := d.decoder.More()
	if d.inArray {
		return !hasValue
	}
	ahead, _ := bufio.NewReader(d.decoder.Buffered()).Peek(64) // More has read up to the value
	return bytes.HasPrefix(bytes.TrimSpace(ahead), []byte("["))
}

// fields is a row of JSON. A nested field is named like data.price, and an array's element by its number from 1.
type fields map[string]string

// jsonRows reads the rows in lines of JSON.
type jsonRows struct {
	feed    *feed
	isVital func(name string) bool
	header  []string
	pending []fields // the rest of the present line
}

// beginJSON makes a column of each field that the first lines have, and returns their rows.
func (t *Reader) beginJSON(isVital func(string) bool, later []string) (sample [][]string, err error) {
	j, names := &jsonRows{feed: &t.feed, isVital: isVital}, make(fields)
	var first []fields
	for _, l := range t.feed.ahead {
		rows, lineErr := j.rowsIn(l) // Next reports it again
		first, err = append(first, rows[:min(len(rows), headLinesMax)]...), cmp.Or(err, lineErr)
	}
	for _, row := range first {
		maps.Copy(names, row)
	}
	if len(names) == 0 {
		return nil, cmp.Or(err, ErrEmpty)
	}
	j.header = slices.SortedFunc(maps.Keys(names), byName)
	for _, name := range later {
		if !allDigits(name) && !slices.ContainsFunc(j.header, func(known string) bool { return Key(known) == Key(name) }) {
			j.header = append(j.header, name)
		}
	}
	for _, row := range first {
		sample = append(sample, j.cells(row))
	}
	t.header, t.least, t.most, t.read = j.header, len(j.header), len(j.header), j.next
	return sample, nil
}

// byName puts the elements of an array first, in their order.
func byName(a, b string) int {
	rank := func(name string) int {
		if allDigits(name) {
			return len(name)
		}
		return lineBytesMax
	}
	return cmp.Or(cmp.Compare(rank(a), rank(b)), cmp.Compare(a, b))
}

// cells uses the row up.
func (j *jsonRows) cells(row fields) []string {
	cells := make([]string, len(j.header))
	for i, name := range j.header {
		cells[i] = row[name]
		delete(row, name)
	}
	maps.DeleteFunc(row, func(_, value string) bool { return value == "" })
	j.feed.strays = slices.Sorted(maps.Keys(row))
	return cells
}

func (j *jsonRows) next() ([]string, error) {
	j.feed.rowText = ""
	for len(j.pending) == 0 {
		l, err := j.feed.next()
		if err != nil {
			return nil, err
		}
		j.feed.rowLine = l.number
		j.pending, err = j.rowsIn(l)
		if len(j.pending) <= 1 {
			j.feed.rowText = l.text
		}
		if err != nil {
			return nil, rowError{err}
		}
	}
	row := j.cells(j.pending[0])
	j.pending = j.pending[1:]
	if filled(row) == 0 {
		return nil, rowError{fmt.Errorf("line %d has none of the fields of the first lines", j.feed.rowLine)}
	}
	return row, nil
}

func (j *jsonRows) rowsIn(l line) ([]fields, error) {
	outer, begin := make(fields), 0
	if !isArray(l.text) {
		begin = max(strings.IndexByte(l.text, '{'), 0)
	}
	if words := strings.Fields(l.text[:begin]); len(words) > 0 {
		outer[LineStart] = words[0]
	}
	decoder := json.NewDecoder(strings.NewReader(l.text[begin:]))
	decoder.UseNumber() // it keeps numbers as they are written
	var value any
	err := decoder.Decode(&value)
	isWhole := err == nil && strings.TrimSpace(l.text[begin:][decoder.InputOffset():]) == ""
	if !isWhole || membersOf(value) == nil {
		return nil, fmt.Errorf("line %d is not one whole JSON object", l.number)
	}
	return j.expand(outer, "", value), nil
}

// expand adds a value's fields to a row. If the row then lacks the vital field, and has a list, it is only an envelope: each
// element of the list gives a row, which has the envelope's fields too.
func (j *jsonRows) expand(row fields, prefix string, value any) (rows []fields) {
	lists := make(map[string][]any)
	row.add(prefix, value, lists)
	if len(lists) == 0 || slices.ContainsFunc(slices.Collect(maps.Keys(row)), j.isVital) {
		for name, list := range lists {
			row[name] = asJSON(list)
		}
		return []fields{row}
	}
	for _, name := range slices.SortedFunc(maps.Keys(lists), byName) {
		for _, element := range lists[name] {
			rows = append(rows, j.expand(maps.Clone(row), name+".", element)...)
		}
	}
	return rows
}

// add collects the arrays of objects or of arrays in lists.
func (f fields) add(prefix string, container any, lists map[string][]any) {
	_, isArrayRow := container.([]any)
	for name, value := range membersOf(container) {
		array, isArray := value.([]any)
		_, isObject := value.(map[string]any)
		switch {
		case len(array) > 0 && membersOf(array[0]) != nil:
			lists[prefix+name] = array
		case isObject, isArray && isArrayRow:
			f.add(prefix+name+".", value, lists)
		case value == nil, isArray && len(array) == 0:
			f[prefix+name] = ""
		case isArray:
			f[prefix+name] = asJSON(array)
		default:
			f[prefix+name] = fmt.Sprint(value)
		}
	}
}

func asJSON(list []any) string {
	text, _ := json.Marshal(list) // it was decoded from JSON
	return string(text)
}

// membersOf returns nil unless a value is an object or an array.
func membersOf(value any) map[string]any {
	members, _ := value.(map[string]any)
	if array, isArray := value.([]any); isArray {
		members = make(map[string]any, len(array))
		for i, element := range array {
			members[strconv.Itoa(i+1)] = element
		}
	}
	return members
}
