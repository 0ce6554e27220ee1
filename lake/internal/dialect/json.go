package dialect

// DuckDB's -> and ->> make a float of each number, so a price loses digits. They also take some keys for paths.

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var arrowFunctions = map[string]string{"->": standInPrefix + "arrow", "->>": standInPrefix + "text_arrow"}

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
	if !s.isOurColumn(json, "data") { // whose bytes are checked while they are read
		s.wrap(json, "json")
	}
	for s.is(i, "->", "->>") {
		key := i + 1
		if s.is(key, "-") {
			key++
		}
		last := s.valueEnd(key)
		s.texts[i] = ","
		s.enclose(span{json.first, last}, " "+arrowFunctions[s.at(i).Text]+"(", ")")
		i = last + 1
	}
}

// isPlainField reports whether an operator only reads a text of the column fields. DuckDB is right there, and faster.
func (s *statement) isPlainField(json span, operator int) bool {
	key, isPlain := s.plainText(span{operator + 1, s.valueEnd(operator + 1)})
	isName := isPlain && key != "" && key[0] != '$' && key[0] != '/'
	return isName && s.is(operator, "->>") && s.isOurColumn(json, "fields") && !s.is(operator+2, "->", "->>")
}

// jsonPath rewrites a call of json_extract_path, json_extract_path_text or json_each.
func (s *statement) jsonPath(call int) {
	s.texts[call] = standInPrefix + s.at(call).Name()
	s.wrap(s.arguments(call)[0], "json")
}

// jsonObject refuses the form of json_object that takes an array of keys, and one of values.
func (s *statement) jsonObject(call int) {
	each := s.arguments(call)
	if keys, _ := s.plainText(each[0]); len(each) == 2 && strings.HasPrefix(keys, "{") {
		s.refuse(RefusalError("json_object takes no arrays\nWrite json_object('a', 1, 'b', 2)."))
	}
}

// duckPath matches the keys that are paths in DuckDB.
var duckPath = regexp.MustCompile(`^(/|\$($|[.[]))`)

// JSONKey is the right side of -> or ->>. Only one goroutine may use it.
type JSONKey struct {
	name    string
	place   int
	isPlace bool

	input   bytes.Buffer
	decoder jsontext.Decoder
}

// ParseJSONKey takes a key's text and its SQL type.
func ParseJSONKey(text, sqlType string) (*JSONKey, error) {
	if place, err := strconv.Atoi(text); err == nil && strings.Contains(sqlType, "INT") {
		return &JSONKey{place: place, isPlace: true}, nil
	}
	if sqlType != "VARCHAR" || duckPath.MatchString(text) {
		return nil, RefusalError(fmt.Sprintf("%.80q is no plain key of JSON\n"+
			`Write json_extract_string(x, '$.a.b') for a path, and json_extract_string(x, '$."/a"') for a key that looks like one.`, text))
	}
	return &JSONKey{name: text}, nil
}

const errQuotedPlace = RefusalError("a list in JSON has no keys\nWrite x->0 without quotes, or x->$1::int.")

// ErrNoJSON means that some bytes are not one value of JSON.
var ErrNoJSON = errors.New("a text is no strict JSON")

var lenient = jsontext.AllowDuplicateNames(true)

// Member returns the member of an object or a list as it is written, or nil. Of equal keys, the last one counts.
func (k *JSONKey) Member(json []byte) (member jsontext.Value, err error) {
	d := &k.decoder
	k.input = *bytes.NewBuffer(json)
	d.Reset(&k.input, lenient)
	switch kind := d.PeekKind(); {
	case kind == '{' && !k.isPlace:
		member, err = k.ofObject(json)
	case kind == '[' && k.isPlace:
		member, err = k.ofList(json)
	case kind == '[' && isInteger(k.name):
		return nil, errQuotedPlace
	default:
		return nil, nil
	}
	if err != nil {
		return nil, ErrNoJSON
	}
	_, _ = d.ReadToken() // the closing bracket, which was peeked at
	if rest := bytes.TrimLeft(json[d.InputOffset():], " \t\r\n"); len(rest) > 0 {
		return nil, ErrNoJSON
	}
	return member, nil
}

func isInteger(text string) bool {
	_, err := strconv.Atoi(text)
	return err == nil
}

// next returns the next value as a part of the input, because the decoder only lends its own.
func (k *JSONKey) next(json []byte) (jsontext.Value, error) {
	value, err := k.decoder.ReadValue()
	end := int(k.decoder.InputOffset())
	return json[end-len(value) : end], err
}

func (k *JSONKey) ofObject(json []byte) (member jsontext.Value, err error) {
	_, err = k.decoder.ReadToken()
	for err == nil && k.decoder.PeekKind() != '}' {
		name, err := k.decoder.ReadToken()
		if err != nil {
			return nil, err
		}
		isWanted := name.String() == k.name
		value, err := k.next(json)
		if err != nil {
			return nil, err
		}
		if isWanted {
			member = value
		}
	}
	return member, err
}

func (k *JSONKey) ofList(json []byte) (jsontext.Value, error) {
	if _, err := k.decoder.ReadToken(); err != nil {
		return nil, err
	}
	var members []jsontext.Value
	for k.decoder.PeekKind() != ']' {
		value, err := k.next(json)
		if err != nil {
			return nil, err
		}
		members = append(members, value)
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
