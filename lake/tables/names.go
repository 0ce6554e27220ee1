package tables

// The column instrument has long names, but the rows of a file are sorted by the symbols of their records. So readers
// can merge files by their records alone.

import (
	"io"
	"strings"

	"github.com/countinghouse/countinghouse/record"
)

// symbols finds the symbols of names. It remembers the last name, because an instrument's rows follow each other.
type symbols struct{ name, symbol string }

// of returns the text of a name's symbol. It returns an invalid name unchanged.
func (s *symbols) of(name string) string {
	if name != s.name {
		symbol, err := record.PublishedSymbol(name)
		if err != nil {
			return name
		}
		s.name, s.symbol = strings.Clone(name), symbol.String()
	}
	return s.symbol
}

// lowestName returns a text that sorts at or before every name with this symbol.
func lowestName(symbol string) string {
	if s, err := record.MakeSymbol(symbol); err == nil && s.Derived() {
		return s.SurePrefix()
	}
	return symbol
}

// LacksNames reports whether MergeNaming would change a row of a file.
func LacksNames(r io.ReaderAt, size int64, names map[string]string) (lacks bool, err error) {
	err = readColumns(r, size, func(k *key) bool {
		_, lacks = names[k.Instrument]
		return !lacks
	})
	return lacks, err
}

// ReadTerms is TermsTable.Read. It also yields the notes that state each long name, without numbers or times.
func ReadTerms(r io.ReaderAt, size int64, yield func(*record.Record) error) error {
	if err := TermsTable.Read(r, size, yield); err != nil {
		return err
	}
	var names []string
	if err := readColumns(r, size, func(k *key) bool {
		if !record.IsSymbol(k.Instrument) && (names == nil || names[len(names)-1] != k.Instrument) {
			names = append(names, strings.Clone(k.Instrument))
		}
		return true
	}); err != nil {
		return err
	}
	for _, name := range names {
		symbol, _ := record.PublishedSymbol(name) // Read has checked it
		for _, note := range record.NameNotes(name) {
			var n record.Record
			note.Header = record.Header{Version: record.Version, Type: record.TypeOrderNamed, Instrument: symbol}
			*n.Note() = note
			if err := yield(&n); err != nil {
				return err
			}
		}
	}
	return nil
}
