package catalog

// Writers up to v0.8 kept no labels. So each sequence mark says in its field Participant whether the catalog has the labels of
// all earlier events. A new cluster needs no record for that, and the marks of an older writer withdraw it by themselves.

import (
	"strings"

	"github.com/countinghouse/countinghouse/record"
)

// Kinds is a set of kinds of ids.
type Kinds uint8

// allKinds has the kinds in the order of their bits.
const allKinds = string(AccountID) + string(OrderID) + string(TradeID) + string(ClientOrderID) + string(ReferenceID)

// Add adds a kind.
func (k *Kinds) Add(kind IDKind) { *k |= bitOf(kind) }

// Has reports whether the set has a kind.
func (k Kinds) Has(kind IDKind) bool { return k&bitOf(kind) != 0 }

func bitOf(kind IDKind) Kinds {
	at := strings.IndexByte(allKinds, byte(kind))
	if at < 0 {
		return 0
	}
	return 1 << at
}

// Forms says in which ways the texts of ids were given.
type Forms struct {
	Alone    Kinds // some id of these kinds is stored with only a text
	Numbered Kinds // some id of these kinds is stored with a number and a text
}

// Add adds the form of an id that has a text.
func (f *Forms) Add(id ID) {
	if id.IsAlone() {
		f.Alone.Add(id.Kind)
	} else {
		f.Numbered.Add(id.Kind)
	}
}

// With returns the forms of both.
func (f Forms) With(other Forms) Forms {
	return Forms{f.Alone | other.Alone, f.Numbered | other.Numbered}
}

// Coverage is what a sequence mark says about the events before it.
type Coverage struct {
	IsComplete bool // the catalog has their labels, and Forms has all their forms
	Forms
}

// completeMark is followed by the letters of Forms.Alone, and those of Forms.Numbered in upper case. The lake restores only a
// valid symbol.
const completeMark = "ids-"

func upper(kind byte) byte { return kind - 'a' + 'A' }

// Symbol returns the field Participant of a mark.
func (c Coverage) Symbol() (s record.Symbol) {
	if !c.IsComplete {
		return s
	}
	text := append(s[:0], completeMark...)
	for _, kind := range []byte(allKinds) {
		if c.Alone.Has(IDKind(kind)) {
			text = append(text, kind)
		}
		if c.Numbered.Has(IDKind(kind)) {
			text = append(text, upper(kind))
		}
	}
	return s
}

// CoverageOf reads a sequence mark.
func CoverageOf(mark *record.Record) (c Coverage) {
	letters, isComplete := strings.CutPrefix(mark.AccountOpened().Participant.String(), completeMark)
	if !isComplete || !mark.IsSequenceMark() {
		return c
	}
	c.IsComplete = true
	for _, kind := range []byte(allKinds) {
		if strings.IndexByte(letters, kind) >= 0 {
			c.Alone.Add(IDKind(kind))
		}
		if strings.IndexByte(letters, upper(kind)) >= 0 {
			c.Numbered.Add(IDKind(kind))
		}
	}
	return c
}
