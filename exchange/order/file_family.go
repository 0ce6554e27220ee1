package order

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/decimal"
)

// given returns the value of an optional field. Such fields are pointers, so that 0 and false override a family's terms.
func given[T any](field *T) (value T) {
	if field != nil {
		value = *field
	}
	return value
}

func textOf(s string) text { return text{[]byte(s)} }

func (f *fileSet) checkFamilies() error {
	for _, name := range slices.Sorted(maps.Keys(f.Families)) {
		if one := f.Families[name]; one.Name.raw != nil || one.Family.raw != nil || one.Prefix.raw != nil || one.Contracts.raw != nil {
			return fmt.Errorf("families: %s: a family has only terms; name, family, prefix and contracts belong in instruments", name)
		}
	}
	return nil
}

// inherit fills the fields that an entry leaves out from its family.
func (f *fileSet) inherit(entry *fileInstrument) error {
	if entry.Family.raw == nil {
		return nil
	}
	name, err := entry.Family.read("family")
	family, known := f.Families[name]
	if err != nil || !known {
		return fmt.Errorf("family: %q is not the name of one of families", entry.Family.raw)
	}
	to, from := reflect.ValueOf(entry).Elem(), reflect.ValueOf(family)
	for i := range to.NumField() {
		if to.Field(i).IsZero() {
			to.Field(i).Set(from.Field(i))
		}
	}
	return nil
}

// contract is what distinguishes the instruments of one entry.
type contract struct{ name, reference string }

// contracts reads the field of that name, and stops after more than most.
func (f *fileInstrument) contracts(most int) (all []contract, err error) {
	if f.Name.raw != nil {
		return nil, errors.New("name: give either a name, or contracts and their prefix")
	}
	words, err := f.Contracts.read("contracts")
	if err != nil || strings.TrimSpace(words) == "" {
		return nil, errors.New(`contracts: expected text with names and their reference prices, such as "C-3800=120.4 C-3850=98.2"`)
	}
	prefix := ""
	if f.Prefix.raw != nil {
		if prefix, err = f.Prefix.read("prefix"); err != nil {
			return nil, err
		}
	}
	shared, noShared := f.Reference.read("reference_price")
	for word := range strings.FieldsSeq(words) {
		name, reference, priced := strings.Cut(word, "=")
		switch {
		case name == "":
			return nil, fmt.Errorf("contracts: %.40q has no name: write no space around the equals sign", word)
		case !priced && noShared != nil:
			return nil, fmt.Errorf("%.80s: %w", prefix+name, noShared)
		case !priced:
			reference = shared
		}
		if len(prefix)+len(name) > record.NameBytesMax {
			return nil, fmt.Errorf("contracts: %.80q: a name has at most %d characters, with its prefix", prefix+name, record.NameBytesMax)
		}
		if all = append(all, contract{prefix + name, reference}); len(all) > most {
			break
		}
	}
	return all, nil
}

// expand appends the instruments of an entry, at least one.
func (f *fileSet) expand(to []Instrument, entry *fileInstrument, minor decimal.Decimal) ([]Instrument, error) {
	if err := f.inherit(entry); err != nil {
		return nil, err
	}
	var further []contract
	if entry.Contracts.raw != nil || entry.Prefix.raw != nil {
		all, err := entry.contracts(maxInstruments - len(to))
		if err != nil {
			return nil, err
		}
		entry.Name, entry.Reference, further = textOf(all[0].name), textOf(all[0].reference), all[1:]
	}
	if len(to)+len(further) >= maxInstruments {
		return nil, fmt.Errorf("a file lists at most %d instruments", maxInstruments)
	}
	t, err := entry.terms(minor)
	if err == nil && entry.exchanges() {
		err = f.pair(&t, entry)
	}
	if err != nil {
		return nil, err
	}
	to = append(slices.Grow(to, 1+len(further)), t)
	for _, c := range further {
		if err := t.SetName(c.name); err != nil {
			return nil, fmt.Errorf("contracts: %w", err)
		}
		if err := entry.reference(&t, c.reference); err != nil {
			return nil, fmt.Errorf("%s: %w", c.name, err)
		}
		if err := t.Check(); err != nil {
			return nil, err
		}
		to = append(to, t)
	}
	return to, nil
}
