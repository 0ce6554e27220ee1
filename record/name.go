package record

import (
	"fmt"
	"strings"
)

// An instrument's name of over SymbolSize bytes does not fit in a record. Its records carry a symbol that is derived
// from the name, and notes of TopicName state the name itself:
//
//	offset size  field
//	     0    8  the name's first bytes, on which shard patterns match; see filler
//	     8    1  '~'
//	     9    7  the first 7 bytes of the name's SHA-256, each modulo 64 as an index into digestLetters
//
// Whoever lists instruments must refuse a second name with the same symbol.
const (
	// NameBytesMax is the maximum length of an instrument's name.
	NameBytesMax = 64
	// KeptPrefix is the number of a long name's first bytes that its symbol keeps.
	KeptPrefix = 8

	derivedMark   = '~'
	digestLetters = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz-_"
)

// CheckName returns an error unless an instrument may be listed under the name.
func CheckName(name string) error {
	if name == "" || len(name) > NameBytesMax {
		return fmt.Errorf("instrument %.80q: a name has 1 to %d characters", strings.Clone(name), NameBytesMax)
	}
	for i := range len(name) {
		if !symbolByte(name[i]) {
			return fmt.Errorf("instrument %q: use letters, digits, '.', '-', '_' and '/' only", strings.Clone(name))
		}
	}
	return nil
}

// InstrumentSymbol returns the symbol of an instrument's records. It takes the instrument's name, or the symbol itself.
func InstrumentSymbol(name string) (Symbol, error) {
	if name != "" && len(name) <= SymbolSize {
		return MakeSymbol(name)
	}
	if err := CheckName(name); err != nil {
		return Symbol{}, err
	}
	return derive(name), nil
}

// Derived reports whether s stands for a longer name.
func (s Symbol) Derived() bool { return s[KeptPrefix] == derivedMark && s[SymbolSize-1] != 0 }

// NameNotes returns the notes that state a long name, as AppendNotes does. A name that is its own symbol needs none.
func NameNotes(name string) []Note {
	if name == "" || IsSymbol(name) {
		return nil
	}
	return AppendNotes(nil, TopicName, name)
}

// Names holds the long names of derived symbols. The zero value is empty. It is not safe for concurrent use.
type Names struct {
	long    map[Symbol]string
	pending map[Symbol]string // the first piece of a name whose second one is due
}

// Add keeps a name, and returns its symbol. It fails if the name is invalid, or if another one has the same symbol.
func (n *Names) Add(name string) (Symbol, error) {
	if isDerivedSymbol(name) {
		return Symbol{}, CheckName(name)
	}
	s, err := PublishedSymbol(name)
	if err != nil || !s.Derived() {
		return s, err
	}
	if other, taken := n.long[s]; taken && other != name {
		return s, fmt.Errorf("instrument %q would be stored as %s, like %q: choose another name", name, s, other)
	}
	if n.long == nil {
		n.long = make(map[Symbol]string)
	}
	n.long[s] = name
	return s, nil
}

// Learn keeps the name that a stream's notes state. Pass it the stream's records in order; it skips all others.
func (n *Names) Learn(r *Record) {
	if !r.IsNote() || r.Note().Topic != TopicName {
		return
	}
	piece := r.Note().Piece()
	for _, name := range [...]string{n.pending[r.Instrument] + piece, piece} {
		if s, err := PublishedSymbol(name); err == nil && s == r.Instrument {
			delete(n.pending, s)
			_, _ = n.Add(name) // the first name of a symbol stays
			return
		}
	}
	if n.pending == nil {
		n.pending = make(map[Symbol]string)
	}
	n.pending[r.Instrument] = piece
}

// Of returns the name of a symbol. If the symbol is derived from an unknown name, it returns the symbol's text and false.
func (n *Names) Of(s Symbol) (name string, known bool) {
	if name, known = n.long[s]; known {
		return name, true
	}
	return s.String(), !s.Derived()
}

// Forget drops the name of a symbol.
func (n *Names) Forget(s Symbol) { delete(n.long, s) }
