package dialect

// DuckDB's -> and ->> make a float of each number, so a price loses digits. They also take some keys for paths.

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"iter"
	"regexp"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

var arrowFunctions = map[string]string{"->": standInPrefix + "arrow", "->>": standInPrefix + "text_arrow"}

// innerArrow is -> without the cast to JSON, which would parse the member only for the next operator.
const innerArrow = standInPrefix + "inner_arrow"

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
		function := arrowFunctions[s.at(i).Text]
		if s.is(i, "->") && s.is(last+1, "->", "->>") {
			function = innerArrow
		}
		s.enclose(span{json.first, last}, " "+function+"(", ")")
		i = last + 1
	}
}

// isPlainField reports whether an operator only reads a text of the column fields. DuckDB is right there, and faster.
func (s *statement) isPlainField(json span, operator int) bool {
	key, isPlain := s.plainText(span{operator + 1, s.valueEnd(operator + 1)})
	isName := isPlain && key != "" && key[0] != '$' && key[0] != '/'
	return isName && s.is(operator, "->>") && s.isOurColumn(json, "fields") && !s.is(operator+2, "->", "->>")
}

// wholeFields refuses the operators that would take the column fields for a text, or that DuckDB lacks for JSON.
func (s *statement) wholeFields(i int) {
	column := s.valueBefore(i + 1)
	if !s.isOurColumn(column, "fields") || s.is(i+1, ".") {
		return
	}
	if s.is(i+1, "::") && s.is(i+2, "json", "jsonb") {
		column.last += 2
	}
	before, after := column.first-1, column.last+1
	left, right := span{before, before - 1}, span{after + 1, s.valueEnd(after + 1)}
	if s.endsValue(before - 1) {
		left = s.valueBefore(before)
	}
	isFields := func(other span) bool { return s.at(other.last).Name() == "fields" }
	mayBeObject := func(other span) bool {
		text, _ := PlainText(s.at(other.first))
		return isFields(other) || strings.HasPrefix(strings.TrimSpace(text), "{") || s.hasParameter(other) || s.hasWord(other, "json", "jsonb", "json_object", "to_json")
	}
	isCompared := s.is(after, "=", "<>", "!=") && !isFields(right) || s.is(before, "=", "<>", "!=") && !isFields(left) && !s.is(after, "->", "->>", "::") ||
		s.is(after, "in") || s.is(after, "not") && s.is(after+1, "in")
	isSearched := s.is(after, "@>", "<@") || s.is(before, "@>", "<@")
	isJoined := s.is(after, "||") && mayBeObject(right) || s.is(before, "||") && mayBeObject(left) && !s.is(after, "->", "->>", "::")
	switch {
	case isCompared, isSearched:
		s.refuse(RefusalError("fields is the text of an object, so it is not compared as a whole\nCompare its members, as in fields->>'tier' = 'vip' AND fields->>'desk' = '7'."))
	case isJoined:
		s.refuse(RefusalError("|| would join fields as a text\nWrite json_merge_patch(fields, '{\"a\": \"b\"}'), or concat(fields, x) for a text."))
	case s.at(after).Kind == sqltext.Parameter: // a question mark has become one
		s.refuse(RefusalError("? stands for a parameter\nWrite fields->>'tier' IS NOT NULL."))
	}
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

// jsonValues spells the values of a call that makes JSON as PostgreSQL does. They are some steps apart.
func (s *statement) jsonValues(call, first, step int) {
	each := s.arguments(call)
	for i := first; i < len(each); i += step {
		value := each[i]
		isPlain := s.isConstant(value) && s.typeOf(s.at(value.first)) == ""
		isJSON := s.is(value.first, "json_object", "json_array", "to_json", "row_to_json") && s.ends[value.first+1] == value.last
		if !isPlain && !isJSON && !s.is(value.first, "*") {
			s.wrap(value, "json_value")
		}
	}
}

// JSONWithValues appends a valid object or list whose values a function has replaced. Any other JSON stays.
func JSONWithValues(b []byte, json jsontext.Value, appendValue func(b []byte, place int, value jsontext.Value) []byte) []byte {
	if json[0] != '{' && json[0] != '[' {
		return append(b, json...)
	}
	b = append(b, json[0])
	place := 0
	for name, value := range membersOf(json) {
		if place > 0 {
			b = append(b, ',')
		}
		if name != nil {
			b = append(append(b, name...), ':')
		}
		b = appendValue(b, place, value)
		place++
	}
	return append(b, json[len(json)-1])
}

// duckPath matches the keys that are paths in DuckDB.
var duckPath = regexp.MustCompile(`^(/|\$($|[.[]))`)

// JSONKey is the right side of -> or ->>.
type JSONKey struct {
	name    string
	quoted  []byte // the name in JSON without escapes
	place   int
	isPlace bool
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
	return &JSONKey{name: text, quoted: []byte(`"` + text + `"`)}, nil
}

const errQuotedPlace = RefusalError("a list in JSON has no keys\nWrite x->0 without quotes, or x->$1::int.")

// ErrNoJSON means that some bytes are not one value of JSON.
var ErrNoJSON = errors.New("a text is no strict JSON")

var lenient = jsontext.AllowDuplicateNames(true)

// Member returns the member of an object or a list as it is written, or nil. Of equal keys, the last one counts.
func (k *JSONKey) Member(json jsontext.Value) (jsontext.Value, error) {
	kind := json.Kind()
	isOfObject, isOfList := kind == '{' && !k.isPlace, kind == '[' && k.isPlace
	switch {
	case kind == '[' && isInteger(k.name):
		return nil, errQuotedPlace
	case !isOfObject && !isOfList:
		return nil, nil
	case !json.IsValid(lenient):
		return nil, ErrNoJSON
	case isOfList:
		return k.ofList(json), nil
	}
	return k.ofObject(json), nil
}

func isInteger(text string) bool {
	_, err := strconv.Atoi(text)
	return err == nil
}

func (k *JSONKey) ofObject(json jsontext.Value) (member jsontext.Value) {
	mayRepeat := bytes.IndexByte(json, '\\') >= 0 || bytes.Count(json, k.quoted) > 1
	for name, value := range membersOf(json) {
		if string(JSONText(name)) != k.name {
			continue
		}
		member = value
		if !mayRepeat {
			break
		}
	}
	return member
}

func (k *JSONKey) ofList(json jsontext.Value) jsontext.Value {
	values, place := valuesOf(json), k.place
	if place < 0 {
		place += len(values)
	}
	if place < 0 || place >= len(values) {
		return nil
	}
	return values[place]
}

// objectValues returns the values of an object as they are written, with a zero byte between them.
func objectValues(text string) (string, error) {
	json := jsontext.Value(text)
	if json.Kind() != '{' {
		return "", RefusalError("json_each takes an object\nWrite json_each(x, '$') for a list.")
	}
	if !json.IsValid(lenient) {
		return "", ErrNoJSON
	}
	return string(bytes.Join(valuesOf(json), []byte{0})), nil
}

func valuesOf(json jsontext.Value) (values [][]byte) {
	for _, value := range membersOf(json) {
		values = append(values, value)
	}
	return values
}

// membersOf yields the names and values of a valid object or list. A decoder takes twice as long.
func membersOf(json jsontext.Value) iter.Seq2[jsontext.Value, jsontext.Value] {
	return func(yield func(name, value jsontext.Value) bool) {
		var name jsontext.Value
		begin, depth := 0, 0
		for i := 0; i < len(json); i++ {
			c := json[i]
			switch c {
			case '"':
				i = closingQuote(json, i)
				continue
			case '{', '[':
				depth++
				if depth == 1 {
					begin = i + 1
				}
				continue
			case '}', ']', ',', ':':
			default:
				continue
			}
			isOwn := depth == 1
			if c == '}' || c == ']' {
				depth--
			}
			if !isOwn {
				continue
			}
			part := bytes.TrimSpace(json[begin:i])
			begin = i + 1
			if c == ':' {
				name = part
			} else if len(part) > 0 && !yield(name, part) {
				return
			}
		}
	}
}

func closingQuote(json []byte, opening int) int {
	for i := opening; ; {
		i += 1 + bytes.IndexByte(json[i+1:], '"')
		escapes := 0
		for json[i-1-escapes] == '\\' {
			escapes++
		}
		if escapes%2 == 0 {
			return i
		}
	}
}

// JSONText returns what ->> makes of a member, and nil for null.
func JSONText(member jsontext.Value) []byte {
	switch {
	case member[0] == 'n':
		return nil
	case member[0] != '"':
		return member
	case bytes.IndexByte(member, '\\') < 0:
		return member[1 : len(member)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, member) // a member is valid
	return text
}
