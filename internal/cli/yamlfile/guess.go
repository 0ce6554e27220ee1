package yamlfile

import (
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Guess returns the number or truth value that a YAML 1.1 reader makes of a word without quotes, such as 1 for 000001
// and true for ON. It returns "" if the word stays text. kubectl, Helm and earlier releases read YAML that way.
func Guess(word string) string {
	lower := strings.ToLower(word)
	if truth, is := truths[lower]; is && (word[1:] == lower[1:] || word == strings.ToUpper(word)) {
		return strconv.FormatBool(truth)
	}
	if word == "" || !strings.Contains("+-.0123456789", word[:1]) {
		return ""
	}
	digits := strings.ReplaceAll(word, "_", "")
	if number, err := strconv.ParseInt(digits, 0, 64); err == nil {
		return strconv.FormatInt(number, 10)
	}
	if number, err := strconv.ParseFloat(digits, 64); err == nil && decimalNumber.MatchString(digits) {
		return strconv.FormatFloat(number, 'g', -1, 32)
	}
	return ""
}

var octal = regexp.MustCompile(`^[-+]?0[0-7_]+$`)

// CheckQuotes checks a manifest of a T that kubectl will read. It returns an error for the first text or number that
// kubectl would not read as it was typed.
func CheckQuotes[T any](manifest []byte) error {
	root, err := parse(manifest)
	if err != nil {
		return err
	}
	return newDecoder(manifest).checkQuotes("", root, reflect.TypeFor[T]())
}

func (d *decoder) checkQuotes(path string, n *yaml.Node, t reflect.Type) error {
	switch n = resolved(n); {
	case t.Kind() == reflect.Pointer:
		return d.checkQuotes(path, n, t.Elem())
	case t.Kind() == reflect.String && n.Style == 0 && Guess(n.Value) != "":
		return needsQuotes(path, n, Guess(n.Value))
	case t.Kind() == reflect.String && n.Tag == "!!null" && textOf(n) != "":
		return needsQuotes(path, n, "null")
	case strings.HasSuffix(strings.ToLower(path), "mode") && t.Kind() == reflect.Int32: // a file's mode is meant to be octal
	case n.Tag == "!!int" && octal.MatchString(n.Value) && Guess(n.Value) != PlainNumber(n.Value):
		return errorAt(path, "kubectl reads %s as %s, not as %s: write it without leading zeros", n.Value, Guess(n.Value), PlainNumber(n.Value))
	case t.Kind() == reflect.Slice && n.Kind == yaml.SequenceNode:
		for i, item := range n.Content {
			if err := d.checkQuotes(itemPath(path, i), item, t.Elem()); err != nil {
				return err
			}
		}
	case t.Kind() == reflect.Map && n.Kind == yaml.MappingNode:
		return d.entries(n, 0, func(key, value *yaml.Node) error {
			if guess := Guess(key.Value); key.Style == 0 && guess != "" && guess != key.Value {
				return needsQuotes(path, key, guess)
			}
			return d.checkQuotes(fieldPath(path, key), value, t.Elem())
		})
	case t.Kind() == reflect.Struct && n.Kind == yaml.MappingNode:
		return d.entries(n, 0, func(key, value *yaml.Node) error {
			if field, known := d.fields(t)[strings.ToLower(key.Value)]; known {
				return d.checkQuotes(fieldPath(path, key), value, field.Type)
			}
			return nil
		})
	}
	return nil
}

func needsQuotes(path string, n *yaml.Node, guess string) error {
	return errorAt(path, "kubectl reads %s as the value %s, not as text: write %[1]q, in quotes", n.Value, guess)
}
