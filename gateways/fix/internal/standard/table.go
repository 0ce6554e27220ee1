// Package standard checks messages against FIX 4.4: their tags, the order of their fields, and their values.
package standard

import (
	_ "embed" // for the table
	"strconv"
	"strings"
	"sync"
)

// text has a line for each field, and one for each message type and the header:
//
//	field TAG NAME TYPE VALUE...
//	message MSGTYPE MEMBER...
//
// A member is a tag, with ! if it is required, or COUNT( MEMBER... ) for a repeating group. Message types that the gateway
// does not take have no members. `go test -rewrite` makes the file from QuickFIX's data dictionary.
//
//go:embed fix44.txt
var text string

type field struct {
	name, kind string
	values     []string // empty if any value of the kind is allowed
}

// layout lists the fields of a message, of the header, or of an entry of a repeating group.
type layout struct {
	members  map[int]*layout // by tag; nil unless the field counts the entries of a group
	nested   map[int]bool    // the tags within its groups
	first    int
	required []int
}

func (l *layout) has(tag int) bool {
	_, is := l.members[tag]
	return is
}

type dictionary struct {
	fields   map[int]*field
	messages map[string]*layout
	header   *layout
}

var fix44 = sync.OnceValue(func() *dictionary {
	d := &dictionary{fields: map[int]*field{}, messages: map[string]*layout{}}
	for line := range strings.Lines(text) {
		switch words := strings.Fields(line); {
		case words[0] == "#":
		case words[0] == "field":
			d.fields[tagOf(words[1])] = &field{words[2], words[3], words[4:]}
		case words[1] == "header":
			d.header, _ = parseLayout(words[2:])
		default:
			d.messages[words[1]], _ = parseLayout(words[2:])
		}
	}
	return d
})

// parseLayout reads members up to the end of a group, and returns the words after it.
func parseLayout(words []string) (l *layout, rest []string) {
	l = &layout{members: map[int]*layout{}, nested: map[int]bool{}}
	for len(words) > 0 {
		word := words[0]
		if words = words[1:]; word == ")" {
			break
		}
		tag := tagOf(word)
		if l.members[tag] = nil; l.first == 0 {
			l.first = tag
		}
		if strings.HasSuffix(word, "!") {
			l.required = append(l.required, tag)
		}
		if strings.HasSuffix(word, "(") {
			l.members[tag], rest = parseLayout(words)
			for _, inner := range words[:len(words)-len(rest)] {
				l.nested[tagOf(inner)] = true
			}
			words = rest
		}
	}
	return l, words
}

// tagOf returns the tag in a word of the table, or 0 for the end of a group.
func tagOf(word string) int {
	tag, _ := strconv.Atoi(strings.TrimRight(word, "!("))
	return tag
}
