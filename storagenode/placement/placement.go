// Package placement says which shard a stream's name belongs to.
//
// A shard is given names and patterns. A pattern is the start of a name followed by "*". A name wins over a pattern,
// and a longer pattern over a shorter one, so the answer never depends on the order of shards.
//
// A long name stands for its symbol. So patterns see only its first record.KeptPrefix bytes.
package placement

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/countinghouse/countinghouse/record"
)

// reserved starts the names of streams that are no instruments, such as the accounts'. No pattern matches them.
const reserved = "__"

// CheckPattern returns an error that says why pattern is invalid, or nil.
func CheckPattern(pattern string) error {
	prefix, ok := strings.CutSuffix(pattern, "*")
	switch {
	case !ok || strings.Contains(prefix, "*"):
		return fmt.Errorf("pattern %q: give the start of a name, followed by one *, such as IO26*", pattern)
	case strings.HasPrefix(prefix, reserved):
		return fmt.Errorf("pattern %q: no pattern matches names that start with %s: list them as instruments", pattern, reserved)
	case prefix == "":
		return nil
	case len(prefix) > record.SymbolSize:
		return fmt.Errorf("pattern %q: give 1 to %d characters before the *, and at most %d for names of more than %[2]d", pattern, record.SymbolSize, record.KeptPrefix)
	}
	if _, err := record.MakeSymbol(prefix); err != nil {
		return fmt.Errorf("pattern %q: %w", pattern, err)
	}
	return nil
}

// Stream returns the name under which shards know an instrument: its symbol. It returns any other text unchanged.
func Stream(name string) string {
	if !record.IsSymbol(name) {
		if sym, err := record.PublishedSymbol(name); err == nil {
			return sym.String()
		}
	}
	return name
}

// Spelling returns how a list of instruments names one. That is its symbol if the name could be taken for several names,
// or for a pattern.
func Spelling(name string) string {
	if strings.ContainsFunc(name, func(c rune) bool { return unicode.IsSpace(c) || c == ',' || c == '*' }) {
		return Stream(name)
	}
	return name
}

// Streams is Stream for a list. If no name is long, it returns the list itself.
func Streams(names []string) []string {
	if !slices.ContainsFunc(names, func(name string) bool { return !record.IsSymbol(name) }) {
		return names
	}
	streams := make([]string, len(names))
	for i, name := range names {
		streams[i] = Stream(name)
	}
	return streams
}

// Matches reports whether pattern matches name.
func Matches(pattern, name string) bool {
	prefix, ok := strings.CutSuffix(pattern, "*")
	return ok && strings.HasPrefix(Stream(name), prefix) && !strings.HasPrefix(name, reserved)
}

// Rules finds the shard of a name in constant time. The zero value has no rules.
type Rules[Shard any] struct {
	names, prefixes map[string]Shard
}

// Add gives a shard names and valid patterns. Those that an earlier call has given away stay where they are.
func (r *Rules[Shard]) Add(shard Shard, names, patterns []string) {
	if r.names == nil {
		r.names, r.prefixes = make(map[string]Shard, len(names)), make(map[string]Shard)
	}
	for _, name := range Streams(names) {
		if _, taken := r.names[name]; !taken {
			r.names[name] = shard
		}
	}
	for _, pattern := range patterns {
		prefix := strings.TrimSuffix(pattern, "*")
		if _, taken := r.prefixes[prefix]; !taken {
			r.prefixes[prefix] = shard
		}
	}
}

// Named returns the shard that was given the name itself.
func (r *Rules[Shard]) Named(name string) (shard Shard, ok bool) {
	shard, ok = r.names[Stream(name)]
	return shard, ok
}

// Owner returns the shard that was given the name, or else its longest pattern.
func (r *Rules[Shard]) Owner(name string) (shard Shard, ok bool) {
	name = Stream(name)
	if shard, ok = r.names[name]; ok || strings.HasPrefix(name, reserved) {
		return shard, ok
	}
	for n := min(len(name), record.SymbolSize); n >= 0 && !ok; n-- {
		shard, ok = r.prefixes[name[:n]]
	}
	return shard, ok
}
