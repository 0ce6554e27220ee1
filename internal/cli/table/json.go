package table

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// LineStart names the word with which a logger has begun a line of JSON. Usually that is a time.
const LineStart = "line_start"

// jsonBegin matches an object or an array of objects, perhaps after a logger's words.
var jsonBegin = regexp.MustCompile(`^[^,;"]*\{\s*("[^"]+"\s*:|$)`)

// isJSON also looks below the first line, so that a title gets an error that speaks of JSON.
func isJSON(head []line) bool {
	if jsonBegin.MatchString(head[0].text) {
		return true
	}
	return len(head) > 1 && strings.HasPrefix(strings.TrimSpace(head[1].text), "{") && jsonBegin.MatchString(head[1].text)
}

// beginJSON makes a column of each field that the first lines have. A nested field is named like data.price.
func (t *Reader) beginJSON() error {
	fields := make(map[string]string)
	for _, l := range t.feed.ahead {
		if err := l.addFields(fields); err != nil {
			return err
		}
	}
	t.header = slices.AppendSeq([]string{}, maps.Keys(fields))
	slices.Sort(t.header)
	t.least, t.most, t.mark = len(fields), len(fields), '.'
	row := make([]string, len(fields))
	t.read = func() ([]string, error) {
		l, err := t.feed.next()
		if err != nil {
			return nil, err
		}
		t.feed.rowLine = l.number
		clear(fields)
		if err := l.addFields(fields); err != nil {
			return nil, err
		}
		for i, name := range t.header {
			row[i] = fields[name]
		}
		if filled(row) == 0 {
			return nil, fmt.Errorf("line %d has none of the fields of the first lines", l.number)
		}
		return row, nil
	}
	return nil
}

func (l line) addFields(fields map[string]string) error {
	if strings.HasPrefix(strings.TrimSpace(l.text), "[") {
		return fmt.Errorf("line %d begins a JSON array: write one object on each line, as jq -c '.[]' does", l.number)
	}
	begin := max(strings.IndexByte(l.text, '{'), 0)
	if words := strings.Fields(l.text[:begin]); len(words) > 0 {
		fields[LineStart] = words[0]
	}
	if err := addObject(fields, "", []byte(l.text[begin:])); err != nil {
		return fmt.Errorf("line %d is not one whole JSON object: %w", l.number, err)
	}
	return nil
}

// addObject keeps numbers as they are written.
func addObject(fields map[string]string, prefix string, object []byte) error {
	var values map[string]json.RawMessage
	if err := json.Unmarshal(object, &values); err != nil {
		return err
	}
	for name, value := range values {
		var text string
		switch value[0] {
		case '{':
			if err := addObject(fields, prefix+name+".", value); err != nil {
				return err
			}
			continue
		case '"', 'n': // null is empty
			if err := json.Unmarshal(value, &text); err != nil {
				return err
			}
		default:
			text = string(value)
		}
		fields[prefix+name] = text
	}
	return nil
}
