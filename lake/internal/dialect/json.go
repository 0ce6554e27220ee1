package dialect

// DuckDB's -> and ->> make a float of each number, so a price loses digits. They also take some keys for paths.

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var arrowFunctions = map[string]string{"->": "json_extract_path", "->>": "json_extract_path_text"}

// arrows rewrites a chain such as data->'a'->>'b', whose first operator is at i.
func (s *statement) arrows(i int) {
	if !s.endsValue(i - 1) {
		return
	}
	json := s.valueBefore(i)
	isInChain := s.is(json.first-1, "->", "->>") || s.is(json.first-1, "-") && s.is(json.first-2, "->", "->>")
	if isInChain || s.isPlainField(json, i) {
		return
	}
	s.wrap(json, "json")
	for s.is(i, "->", "->>") {
		key := i + 1
		if s.is(key, "-") {
			key++
		}
		last := s.valueEnd(key)
		s.texts[i] = ","
		s.enclose(span{json.first, last}, " "+standInPrefix+arrowFunctions[s.at(i).Text]+"(", ")")
		i = last + 1
	}
}

// isPlainField reports whether an operator only reads a text of the column fields. DuckDB is right there, and faster.
func (s *statement) isPlainField(json span, operator int) bool {
	key, isPlain := s.plainText(span{operator + 1, s.valueEnd(operator + 1)})
	isName := isPlain && key != "" && key[0] != '$' && key[0] != '/'
	return isName && s.is(operator, "->>") && s.isOurColumn(json, "fields") && !s.is(operator+2, "->", "->>")
}

// jsonPath rewrites a call of json_extract_path or json_extract_path_text.
func (s *statement) jsonPath(call int) {
	s.texts[call] = standInPrefix + s.at(call).Name()
	s.wrap(s.arguments(call)[0], "json")
}

// duckPath matches the keys that are paths in DuckDB.
var duckPath = regexp.MustCompile(`^(/|\$($|[.[]))`)

// JSONKey is the right side of -> or ->>.
type JSONKey struct {
	name    string
	place   int
	isPlace bool
}

// ParseJSONKey takes a key's text and its SQL type.
func ParseJSONKey(text, sqlType string) (JSONKey, error) {
	if place, err := strconv.Atoi(text); err == nil && strings.Contains(sqlType, "INT") {
		return JSONKey{place: place, isPlace: true}, nil
	}
	if sqlType != "VARCHAR" || duckPath.MatchString(text) {
		return JSONKey{}, RefusalError(fmt.Sprintf("%.80q is no plain key of JSON\n"+
			`Write json_extract_string(x, '$.a.b') for a path, and json_extract_string(x, '$."/a"') for a key that looks like one.`, text))
	}
	return JSONKey{name: text}, nil
}

const errQuotedPlace = RefusalError("a list in JSON has no keys\nWrite x->0 without quotes, or x->$1::int.")

// Member returns the member of an object or a list as it is written, or nil. Of equal keys, the last one counts.
func (k JSONKey) Member(json []byte) (jsontext.Value, error) {
	d := jsontext.NewDecoder(bytes.NewBuffer(json), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
	open, err := d.ReadToken()
	if err != nil {
		return nil, err
	}
	_, notNumber := strconv.Atoi(k.name)
	switch kind := open.Kind(); {
	case kind == '{' && !k.isPlace:
		return k.ofObject(d)
	case kind == '[' && k.isPlace:
		return k.ofList(d)
	case kind == '[' && notNumber == nil:
		return nil, errQuotedPlace
	}
	return nil, nil
}

func (k JSONKey) ofObject(d *jsontext.Decoder) (member jsontext.Value, err error) {
	for d.PeekKind() != '}' {
		name, err := d.ReadToken()
		if err != nil {
			return nil, err
		}
		isWanted := name.String() == k.name
		value, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		if isWanted {
			member = value.Clone()
		}
	}
	return member, nil
}

func (k JSONKey) ofList(d *jsontext.Decoder) (jsontext.Value, error) {
	var members []jsontext.Value
	for d.PeekKind() != ']' {
		value, err := d.ReadValue()
		if err != nil {
			return nil, err
		}
		members = append(members, value.Clone())
	}
	place := k.place
	if place < 0 {
		place += len(members)
	}
	if place < 0 || place >= len(members) {
		return nil, nil
	}
	return members[place], nil
}

// JSONText returns what ->> makes of a member, and nil for null.
func JSONText(member jsontext.Value) ([]byte, error) {
	switch member.Kind() {
	case 'n':
		return nil, nil
	case '"':
		return jsontext.AppendUnquote([]byte{}, member)
	}
	return member, nil
}
