package placement

import (
	"cmp"
	"regexp"

	"github.com/countinghouse/countinghouse/record"
)

// Names holds long names by their streams, to show people the names that shards do not know.
type Names map[string]string

// NamesIn returns the long names in some lists. If two have the same symbol, the first stays.
func NamesIn(lists ...[]string) Names {
	n := Names{}
	for _, list := range lists {
		for _, name := range list {
			if !record.IsSymbol(name) {
				stream := Stream(name)
				n[stream] = cmp.Or(n[stream], name)
			}
		}
	}
	return n
}

// Of returns the long name of a stream, or else the stream.
func (n Names) Of(stream string) string { return cmp.Or(n[stream], stream) }

// All is Of for a list. It does not change the list.
func (n Names) All(streams []string) []string {
	if len(n) == 0 || len(streams) == 0 {
		return streams
	}
	names := make([]string, len(streams))
	for i, stream := range streams {
		names[i] = n.Of(stream)
	}
	return names
}

// Derived reports whether a stream stands for a long name.
func Derived(stream string) bool {
	var sym record.Symbol
	copy(sym[:], stream)
	return sym.Derived()
}

var derivedSymbol = regexp.MustCompile(`[\w./-]{8}~[\w-]{7}`)

// DerivedIn returns the derived symbols that a message mentions.
func DerivedIn(text string) []string { return derivedSymbol.FindAllString(text, -1) }

// Text replaces the symbols in a message by their names.
func (n Names) Text(text string) string { return derivedSymbol.ReplaceAllStringFunc(text, n.Of) }
