// Package yamlfile reads the YAML files that people write, with errors in the file's own terms.
package yamlfile

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"
)

// Decode reads one YAML document into a pointer to a struct with JSON tags. The type of a field decides what its scalar
// means: a string or an encoding.TextUnmarshaler gets 000001, ON or 0.10 as it was typed. Unknown or repeated fields and
// further documents are errors. An error names the field, as in "shards[0].members", and says what belongs there.
func Decode(b []byte, into any) error {
	root, err := parse(b)
	if err != nil {
		return err
	}
	return newDecoder(b).value("", root, reflect.ValueOf(into).Elem())
}

// parse returns the content of the only document, which is null in an empty file.
func parse(b []byte) (*yaml.Node, error) {
	var document yaml.Node
	d := yaml.NewDecoder(bytes.NewReader(b))
	switch err := d.Decode(&document); {
	case errors.Is(err, io.EOF):
		return &document, nil
	case err != nil:
		return nil, fmt.Errorf("invalid YAML: %s", cause(b, strings.TrimPrefix(err.Error(), "yaml: ")))
	case !errors.Is(d.Decode(new(yaml.Node)), io.EOF):
		return nil, errors.New(`more than one YAML document: take out the line "---" and what follows it`)
	}
	return document.Content[0], nil
}

// cause explains a syntax error that comes from the way in which a file was saved or copied.
func cause(b []byte, syntax string) string {
	lineWith := func(fault func(string) bool) int { return 1 + slices.IndexFunc(strings.Split(string(b), "\n"), fault) }
	if line := lineWith(func(s string) bool { return !utf8.ValidString(s) }); line > 0 && (strings.Contains(syntax, "UTF-8") || strings.Contains(syntax, "Unicode")) {
		return fmt.Sprintf("line %d is in another encoding: save the file as UTF-8", line)
	}
	if line := lineWith(func(s string) bool { return strings.HasPrefix(s, "```") }); line > 0 {
		return fmt.Sprintf("line %d is a Markdown code fence: take it out", line)
	}
	if line := lineWith(func(s string) bool { return strings.Contains(s, "\u00a0") }); line > 0 {
		return fmt.Sprintf("%s; line %d has a no-break space: type a plain one", syntax, line)
	}
	if line := lineWith(func(s string) bool { return strings.HasPrefix(strings.TrimLeft(s, " "), "\t") }); line > 0 && !strings.Contains(syntax, "tab") {
		return fmt.Sprintf("%s; line %d is indented with a tab: use spaces", syntax, line)
	}
	return syntax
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
