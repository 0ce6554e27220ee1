package record

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A foreign engine's instruments and assets may have any printable name. If a name is no Symbol, its records carry a
// digest, and notes state the name.

// filler stands in a derived symbol's prefix for each byte that a symbol cannot have, and pads it.
const filler = '-'

// CheckPublishedName returns an error unless a foreign engine may use the name for an instrument or an asset.
func CheckPublishedName(name string) error {
	switch {
	case !isText(name) || strings.ContainsFunc(name, func(c rune) bool { return unicode.In(c, unicode.Cf, unicode.Zl, unicode.Zp) }):
		return fmt.Errorf("%.80q: use 1 to %d bytes of printable UTF-8", strings.Clone(name), NameBytesMax)
	case isDerivedSymbol(name) || isAssetDigest(name):
		return fmt.Errorf("%q has the form that stands for another name in records: choose another", strings.Clone(name))
	}
	return nil
}

// isText is what readers demand of a name. It does not depend on the version of Unicode.
func isText(name string) bool {
	return name != "" && len(name) <= NameBytesMax && utf8.ValidString(name) && !strings.ContainsFunc(name, unicode.IsControl)
}

// IsSymbol reports whether a text is a symbol, and so stands for itself in records.
func IsSymbol(text string) bool {
	return len(text) <= SymbolSize && text != "" && (allSymbolBytes(text) || isDerivedSymbol(text))
}

func allSymbolBytes(text string) bool {
	for i := range len(text) {
		if !symbolByte(text[i]) {
			return false
		}
	}
	return true
}

func isDerivedSymbol(text string) bool {
	return len(text) == SymbolSize && text[KeptPrefix] == derivedMark && allSymbolBytes(text[:KeptPrefix]) && allSymbolBytes(text[KeptPrefix+1:])
}

// PublishedSymbol is InstrumentSymbol for the names of the exchange and of a foreign engine.
func PublishedSymbol(name string) (s Symbol, err error) {
	switch {
	case IsSymbol(name):
		copy(s[:], name)
	case isText(name):
		s = derive(name)
	case name == "" || len(name) > NameBytesMax:
		err = CheckName(name)
	default:
		err = fmt.Errorf("instrument %w", CheckPublishedName(name))
	}
	return s, err
}

func derive(name string) (s Symbol) {
	for i := range KeptPrefix {
		if s[i] = filler; i < len(name) && symbolByte(name[i]) {
			s[i] = name[i]
		}
	}
	s[KeptPrefix] = derivedMark
	putDigest(s[KeptPrefix+1:], name)
	return s
}

func putDigest(into []byte, name string) {
	var text [NameBytesMax]byte // keeps the name off the heap
	digest := sha256.Sum256(text[:copy(text[:], name)])
	for i := range into {
		into[i] = digestLetters[digest[i]%64]
	}
}

// SurePrefix returns the start that a derived symbol certainly has in common with its name.
func (s Symbol) SurePrefix() string {
	prefix, _, _ := strings.Cut(string(s[:KeptPrefix]), string(filler))
	return prefix
}

// AssetSymbol returns what an AssetEntry has for an asset's name, and whether that is the name. Otherwise it is '~' and
// 15 letters of the name's digest. It also takes such a symbol.
func AssetSymbol(name string) (s Symbol, isName bool) {
	if isName = len(name) <= SymbolSize && allSymbolBytes(name); isName || isAssetDigest(name) {
		copy(s[:], name)
		return s, isName
	}
	s[0] = derivedMark
	putDigest(s[1:], name)
	return s, false
}

func isAssetDigest(text string) bool {
	return len(text) == SymbolSize && text[0] == derivedMark && allSymbolBytes(text[1:])
}
