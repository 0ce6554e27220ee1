// Package yamlfile reads the YAML files that people write, with errors in the file's own terms.
package yamlfile

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	yamlv2 "go.yaml.in/yaml/v2"
	"sigs.k8s.io/yaml"
)

// Decode reads one YAML document into a pointer to a struct with JSON tags. Unknown or repeated fields and further
// documents are errors. An error names the field, as in "shards[0].members", and says what belongs there.
func Decode(b []byte, into any) error {
	if err := yaml.UnmarshalStrict(b, into); err != nil {
		// The library's error names Go types, and no position in a list.
		var document any
		exact := func(d *json.Decoder) *json.Decoder { d.UseNumber(); return d }
		if syntax := yaml.UnmarshalStrict(b, &document, exact); syntax != nil {
			why := strings.NewReplacer("error converting YAML to JSON:", "", "yaml:", "", "json:", "").Replace(syntax.Error())
			if strings.Contains(why, "UTF-8") && !utf8.Valid(b) {
				line := 1 + slices.IndexFunc(bytes.Split(b, []byte("\n")), func(line []byte) bool { return !utf8.Valid(line) })
				why = fmt.Sprintf("line %d is in another encoding: save the file as UTF-8", line)
			}
			return fmt.Errorf("invalid YAML: %s", strings.Join(strings.Fields(why), " "))
		}
		if plain := mismatch("", document, reflect.TypeOf(into)); plain != nil {
			return plain
		}
		return err
	}
	if oneDocument(b) {
		return nil
	}
	d := yamlv2.NewDecoder(bytes.NewReader(b))
	if d.Decode(new(any)) == nil && !errors.Is(d.Decode(new(any)), io.EOF) {
		return errors.New(`more than one YAML document: take out the line "---" and what follows it`)
	}
	return nil
}

// firstField matches a text that begins, after comments, with a field in the first column.
var firstField = regexp.MustCompile(`\A(?:(?:#[ -~]*)?\n)*\w+:\s`)

// oneDocument reports whether a text cannot have a second document, which spares a large file a second parse. Fields in
// the first column go on until a document marker or a directive.
func oneDocument(b []byte) bool {
	return firstField.Match(b) && !slices.ContainsFunc([]string{"---", "...", "%"}, func(end string) bool { return bytes.Contains(b, []byte(end)) })
}

// inflatedBytesMax bounds the text of a compressed file.
const inflatedBytesMax = 32 << 20

// Inflate returns the text of a file that may be compressed with gzip.
func Inflate(b []byte) ([]byte, error) {
	if !bytes.HasPrefix(b, []byte{0x1f, 0x8b}) {
		return b, nil
	}
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(io.LimitReader(r, inflatedBytesMax+1))
	if len(text) > inflatedBytesMax {
		return nil, fmt.Errorf("more than %d bytes once it is decompressed", inflatedBytesMax)
	}
	return text, err
}

// mismatch describes the first part of the value at path that does not fit into a t. It returns nil if all parts fit.
func mismatch(path string, value any, t reflect.Type) error {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	text, _ := json.Marshal(value) // it came from JSON, which is also YAML
	if yaml.UnmarshalStrict(text, reflect.New(t).Interface()) == nil {
		return nil
	}
	switch parts := value.(type) {
	case []any:
		for i := 0; t.Kind() == reflect.Slice && i < len(parts); i++ {
			if err := mismatch(fmt.Sprintf("%s[%d]", path, i), parts[i], t.Elem()); err != nil {
				return err
			}
		}
	case map[string]any:
		if t.Kind() == reflect.Struct || t.Kind() == reflect.Map {
			return fieldMismatch(path, parts, t)
		}
	}
	return errorAt(path, "expected %s, not %.60s", expected(t), text)
}

// fieldMismatch is mismatch for a struct or a map.
func fieldMismatch(path string, values map[string]any, t reflect.Type) error {
	for _, name := range slices.Sorted(maps.Keys(values)) {
		var field reflect.Type
		if t.Kind() == reflect.Map {
			field = t.Elem()
		} else if field = fields(t)[strings.ToLower(name)]; field == nil {
			return errorAt(path, "unknown field %q: expected %s", name, expected(t))
		}
		if err := mismatch(strings.TrimPrefix(path+"."+name, "."), values[name], field); err != nil {
			return err
		}
	}
	return nil
}

func errorAt(path, format string, args ...any) error {
	if path == "" {
		return fmt.Errorf(format, args...)
	}
	return fmt.Errorf("%s: %s", path, fmt.Sprintf(format, args...))
}

// fields returns the types of a struct's fields by their names in the file.
func fields(t reflect.Type) map[string]reflect.Type {
	types := map[string]reflect.Type{}
	for _, f := range reflect.VisibleFields(t) {
		if name, _, _ := strings.Cut(f.Tag.Get("json"), ","); name != "" && name != "-" {
			types[name] = f.Type
		}
	}
	return types
}

func expected(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Struct:
		return "the fields " + strings.Join(slices.Sorted(maps.Keys(fields(t))), ", ")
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
