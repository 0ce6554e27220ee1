package catalog

// Writers up to v0.8 kept no labels. So each sequence mark says in its field Participant whether the catalog has the labels of
// all earlier events. A new cluster needs no record for that, and the marks of an older writer withdraw it by themselves.

import (
	"strings"

	"github.com/countinghouse/countinghouse/record"
)

// Kinds is a set of the kinds of ids by which events are found.
type Kinds uint8

// foundKinds has the kinds in the order of their bits.
const foundKinds = string(AccountID) + string(OrderID) + string(TradeID)

// Add adds a kind, unless nothing is found by it.
func (k *Kinds) Add(kind IDKind) { *k |= bitOf(kind) }

// Has reports whether the set has a kind.
func (k Kinds) Has(kind IDKind) bool { return k&bitOf(kind) != 0 }

func bitOf(kind IDKind) Kinds {
	at := strings.IndexByte(foundKinds, byte(kind))
	if at < 0 {
		return 0
	}
	return 1 << at
}

// Coverage is what a sequence mark says about the events before it.
type Coverage struct {
	IsComplete bool  // the catalog has their labels, apart from those that were trimmed before a writer read them
	Alone      Kinds // some id of these kinds is stored with only a text
}

// completeMark is followed by the letters of Coverage.Alone. The lake restores only a valid symbol.
const completeMark = "labels-"

// Symbol returns the field Participant of a mark.
func (c Coverage) Symbol() (s record.Symbol) {
	if !c.IsComplete {
		return s
	}
	text := append(s[:0], completeMark...)
	for _, kind := range []byte(foundKinds) {
		if c.Alone.Has(IDKind(kind)) {
			text = append(text, kind)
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
	for _, kind := range []byte(letters) {
		c.Alone.Add(IDKind(kind))
	}
	return c
}
