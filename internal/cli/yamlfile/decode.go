package yamlfile

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	// repeatedMax bounds the values that aliases add to a document.
	repeatedMax = 8 << 20
	// mergeDepthMax bounds a chain of "<<" keys, which may be a cycle.
	mergeDepthMax = 32
)

var errAliases = errors.New("invalid YAML: its aliases repeat too much, or contain themselves")

// decoder stores nodes in Go values. The library's decoder would read 010 as 8, drop NULL from a list of names, and name
// Go types in its errors.
type decoder struct {
	left    int // values that may still be visited
	structs map[reflect.Type]map[string]reflect.StructField
}

func newDecoder(text []byte) *decoder {
	return &decoder{left: 2*len(text) + repeatedMax, structs: map[reflect.Type]map[string]reflect.StructField{}}
}

func (d *decoder) value(path string, n *yaml.Node, to reflect.Value) error {
	if d.left--; d.left < 0 {
		return errAliases
	}
	n = resolved(n)
	custom, isCustom := to.Addr().Interface().(encoding.TextUnmarshaler)
	switch kind := to.Kind(); {
	case isCustom && n.Kind == yaml.ScalarNode:
		return custom.UnmarshalText([]byte(textOf(n)))
	case isCustom:
		return errorAt(path, "expected text, not %.60s", shown(n))
	case kind == reflect.String && n.Kind == yaml.ScalarNode:
		to.SetString(textOf(n))
	case n.ShortTag() == "!!null":
	case kind == reflect.Pointer:
		to.Set(reflect.New(to.Type().Elem()))
		return d.value(path, n, to.Elem())
	case kind == reflect.Slice && n.Kind == yaml.SequenceNode:
		return d.list(path, n, to)
	case kind == reflect.Map && n.Kind == yaml.MappingNode:
		return d.dictionary(path, n, to)
	case kind == reflect.Struct && n.Kind == yaml.MappingNode:
		return d.structure(path, n, to)
	case !setScalar(n.Value, to):
		return errorAt(path, "expected %s, not %.60s", d.expected(to.Type()), shown(n))
	case n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0:
		return errorAt(path, "expected %s: write %s without quotes", d.expected(to.Type()), n.Value)
	}
	return nil
}

func resolved(n *yaml.Node) *yaml.Node {
	if n.Kind == yaml.AliasNode {
		return n.Alias
	}
	return n
}

// textOf returns a scalar as it was typed. Programs write null or ~ for no text; NULL is a name.
func textOf(n *yaml.Node) string {
	if n.Style == 0 && (n.Value == "null" || n.Value == "~") {
		return ""
	}
	return n.Value
}

// truths has the words for true and false of YAML 1.1.
var truths = map[string]bool{"true": true, "yes": true, "y": true, "on": true, "false": false, "no": false, "n": false, "off": false}

var decimalNumber = regexp.MustCompile(`^[-+]?(\d{1,40}(\.\d{0,40})?|\.\d{1,40})([eE][-+]?\d{1,3})?$`)

// PlainNumber writes a number such as .01, +5, 1_000 or 2.3e-3 exactly, with only digits, a point and a minus sign. It returns
// any other text unchanged.
func PlainNumber(s string) string {
	digits := strings.ReplaceAll(s, "_", "")
	if !decimalNumber.MatchString(digits) {
		return s
	}
	exact, _ := new(big.Rat).SetString(digits)
	decimals, _ := exact.FloatPrec()
	return exact.FloatString(decimals)
}

// setScalar stores a truth value or a whole number, and reports whether s is one that fits.
func setScalar(s string, to reflect.Value) bool {
	if truth, is := truths[strings.ToLower(s)]; is && to.Kind() == reflect.Bool {
		to.SetBool(truth)
		return true
	}
	if s = strings.ReplaceAll(s, "_", ""); decimalNumber.MatchString(s) {
		exact, _ := new(big.Rat).SetString(s) // in base 10, also after a leading zero
		s = exact.RatString()
	}
	number, err := strconv.ParseInt(s, 0, 64)
	if err != nil || !to.CanInt() || to.OverflowInt(number) {
		return false
	}
	to.SetInt(number)
	return true
}

func (d *decoder) list(path string, n *yaml.Node, to reflect.Value) error {
	to.Set(reflect.MakeSlice(to.Type(), len(n.Content), len(n.Content)))
	for i, item := range n.Content {
		if err := d.value(itemPath(path, i), item, to.Index(i)); err != nil {
			return err
		}
	}
	return nil
}

func (d *decoder) dictionary(path string, n *yaml.Node, to reflect.Value) error {
	to.Set(reflect.MakeMap(to.Type()))
	return d.entries(n, 0, func(key, value *yaml.Node) error {
		item := reflect.New(to.Type().Elem()).Elem()
		err := d.value(fieldPath(path, key), value, item)
		to.SetMapIndex(reflect.ValueOf(key.Value), item)
		return err
	})
}

func (d *decoder) structure(path string, n *yaml.Node, to reflect.Value) error {
	var set []string
	return d.entries(n, 0, func(key, value *yaml.Node) error {
		field, known := d.fields(to.Type())[strings.ToLower(key.Value)]
		if !known {
			return errorAt(path, "unknown field %q: expected %s", key.Value, d.expected(to.Type()))
		}
		if slices.Contains(set, field.Name) {
			return repeated(key)
		}
		set = append(set, field.Name)
		return d.value(fieldPath(path, key), value, to.FieldByIndex(field.Index))
	})
}

// entries visits each key of a mapping once: first its own, then those that "<<" merges into it.
func (d *decoder) entries(n *yaml.Node, depth int, visit func(key, value *yaml.Node) error) error {
	if d.left -= 1 + len(n.Content)/2; d.left < 0 || depth > mergeDepthMax {
		return errAliases
	}
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf(`invalid YAML: line %d: "<<" takes only lines of "name: value"`, n.Line)
	}
	seen := map[string]bool{}
	once := func(key, value *yaml.Node) error {
		if seen[key.Value] {
			return nil
		}
		seen[key.Value] = true
		return visit(key, value)
	}
	var merged []*yaml.Node
	for pair := range slices.Chunk(n.Content, 2) {
		switch key, value := resolved(pair[0]), resolved(pair[1]); {
		case key.Kind != yaml.ScalarNode:
			return fmt.Errorf("invalid YAML: line %d: a key must be a name", key.Line)
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case key.Tag == "!!merge":
			merged = append(merged, value)
		case seen[key.Value]:
			return repeated(key)
		default:
			if err := once(key, value); err != nil {
				return err
			}
		}
	}
	for _, from := range merged {
		if err := d.entries(resolved(from), depth+1, once); err != nil {
			return err
		}
	}
	return nil
}

func repeated(key *yaml.Node) error {
	return fmt.Errorf("invalid YAML: line %d: key %q already set in map", key.Line, key.Value)
}

// fields returns a struct's fields by their names in the file, in lower case.
func (d *decoder) fields(t reflect.Type) map[string]reflect.StructField {
	if d.structs[t] == nil {
		d.structs[t] = map[string]reflect.StructField{}
		for _, f := range reflect.VisibleFields(t) {
			if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
				d.structs[t][strings.ToLower(name)] = f
			}
		}
	}
	return d.structs[t]
}

func (d *decoder) expected(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Struct:
		return "the fields " + strings.Join(slices.Sorted(maps.Keys(d.fields(t))), ", ")
	case reflect.Map:
		return `lines of "name: value"`
	case reflect.Slice:
		return "a list"
	case reflect.String:
		return "text"
	case reflect.Bool:
		return "true or false"
	default:
		return "a whole number of up to 18 digits"
	}
}

// shown returns a value on one line, for an error.
func shown(n *yaml.Node) string {
	if n.Kind == yaml.ScalarNode && n.Tag != "!!str" {
		return n.Value
	}
	var value any
	err := n.Decode(&value)
	if text, notJSON := json.Marshal(value); err == nil && notJSON == nil {
		return string(text)
	}
	return fmt.Sprintf("the value in line %d", n.Line)
}

func itemPath(path string, i int) string { return path + "[" + strconv.Itoa(i) + "]" }

func fieldPath(path string, key *yaml.Node) string {
	return strings.TrimPrefix(path+"."+key.Value, ".")
}

func errorAt(path, format string, args ...any) error {
	if path == "" {
		return fmt.Errorf(format, args...)
	}
	return fmt.Errorf("%s: %s", path, fmt.Sprintf(format, args...))
}
