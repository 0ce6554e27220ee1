//go:build linux

package writer

// This file keeps an id that is given both as a number and as a text from splitting in two; see catalog.Label.

import (
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// The most labels that the catalog keeps of accounts, and of each other kind of id. Accounts recur, but the others grow with the trading.
const (
	accountLabelsMax = 1 << 20
	otherLabelsMax   = 1 << 12
)

var idNames = map[catalog.IDKind]string{
	catalog.AccountID: "account", catalog.OrderID: "order", catalog.TradeID: "trade", catalog.ClientOrderID: "client order id", catalog.ReferenceID: "reference",
}

// labelCounts has the number of labels, by kind.
type labelCounts ['z' + 1]int

// labelling is what a transaction says about labels.
type labelling struct {
	added  []engine.Owner
	values map[uint64]record.Symbol // the same, by key
	counts labelCounts              // of added

	forms    catalog.Forms
	resolved map[uint64]uint64 // in a repeated transaction, the numbers that accounts have got, by record.TextID
}

func (e *Encoder) hasLabels(kind catalog.IDKind) bool {
	return e.owners.labels[kind]+e.labelling.counts[kind] > 0
}

func (e *Encoder) isFullOfLabels(kind catalog.IDKind) bool {
	labelsMax := otherLabelsMax
	if kind == catalog.AccountID {
		labelsMax = accountLabelsMax
	}
	return e.owners.labels[kind]+e.labelling.counts[kind] >= labelsMax
}

func (e *Encoder) findLabel(l catalog.Label) (number uint64, isStated bool) {
	key := l.Key()
	value, isStated := e.owners.of[key]
	if !isStated {
		value, isStated = e.labelling.values[key]
	}
	return catalog.LabelNumber(value), isStated
}

func (e *Encoder) claims(kind catalog.IDKind, claim catalog.Claim, id uint64) bool {
	_, isStated := e.findLabel(catalog.Label{Kind: kind, Claim: claim, ID: id})
	return isStated
}

func (e *Encoder) addLabel(l catalog.Label, number uint64) {
	if e.claims(l.Kind, l.Claim, l.ID) {
		return
	}
	if e.labelling.values == nil {
		e.labelling.values = make(map[uint64]record.Symbol)
	}
	added := engine.Owner{Account: l.Key(), Participant: l.Value(number)}
	e.labelling.added, e.labelling.values[added.Account] = append(e.labelling.added, added), added.Participant
	e.labelling.counts[l.Kind]++
}

// idOf returns the number of an id, of which the engine gives the number, the text or both.
func (e *Encoder) idOf(kind catalog.IDKind, number uint64, text string) uint64 {
	switch {
	case text == "":
		return number
	case number == 0:
		return e.numberOfText(kind, text)
	}
	id := catalog.ID{Kind: kind, Number: number, Text: record.TextID(text)}
	isFirstOfOpened := kind == catalog.AccountID && e.isOpenedByText(id.Text) && !e.claims(kind, catalog.HasNumber, id.Text)
	switch {
	case e.repeats:
	case isFirstOfOpened && !id.IsAlone():
		e.refuse("the account %.40q was opened without a number: go on giving only its text", strings.Clone(text))
	default:
		e.noteID(id)
	}
	return number
}

// noteID adds the labels that a stored id needs. The order of the ids does not matter.
func (e *Encoder) noteID(id catalog.ID) {
	e.labelling.forms.Add(id)
	if id.IsAlone() {
		e.noteAlone(id)
		return
	}
	first, isKnown := e.findLabel(catalog.Label{Kind: id.Kind, Claim: catalog.HasNumber, ID: id.Text})
	switch {
	case isKnown && first == id.Number:
		return
	case isKnown:
		e.addLabel(catalog.Label{Kind: id.Kind, Claim: catalog.HasSeveral, ID: id.Text}, 0)
	case e.isFullOfLabels(id.Kind):
		e.addLabel(catalog.Label{Kind: id.Kind, Claim: catalog.AreTooMany}, 0)
	default:
		e.addLabel(catalog.Label{Kind: id.Kind, Claim: catalog.AreGiven}, 0)
		e.addLabel(catalog.Label{Kind: id.Kind, Claim: catalog.HasNumber, ID: id.Text}, id.Number)
	}
	wasOpenedByText := id.Kind == catalog.AccountID && e.isOpenedByText(id.Text) // up to v0.8, an opening has lost its text
	if wasOpenedByText || e.nextCoverage().Alone.Has(id.Kind) {
		e.noteSplit(id)
	}
}

func (e *Encoder) noteAlone(id catalog.ID) {
	if !e.hasLabels(id.Kind) {
		return
	}
	number, isKnown := e.findLabel(catalog.Label{Kind: id.Kind, Claim: catalog.HasNumber, ID: id.Text})
	if isKnown {
		e.noteSplit(catalog.ID{Kind: id.Kind, Number: number, Text: id.Text})
	} else if e.claims(id.Kind, catalog.AreTooMany, 0) && findsEvents(id.Kind) {
		e.addLabel(catalog.Label{Kind: id.Kind, Claim: catalog.AreSplit}, 0)
	}
}

// findsEvents reports whether the feed or a lookup searches by an id of a kind alone.
func findsEvents(kind catalog.IDKind) bool {
	return kind != catalog.ClientOrderID && kind != catalog.ReferenceID
}

// noteSplit lets a number find the events that have only its text.
func (e *Encoder) noteSplit(id catalog.ID) {
	if !findsEvents(id.Kind) {
		return
	}
	e.addLabel(catalog.Label{Kind: id.Kind, Claim: catalog.AreSplit}, 0)
	var last uint64
	for range catalog.TextsMax {
		next := catalog.TextAfter(id.Kind, id.Number, last)
		text, isStated := e.findLabel(next)
		if isStated && text == id.Text {
			return
		}
		if !isStated && !e.isFullOfLabels(id.Kind) {
			e.addLabel(next, id.Text)
			return
		}
		if !isStated {
			break
		}
		last = text
	}
	e.addLabel(catalog.Label{Kind: id.Kind, Claim: catalog.AreTooMany}, 0)
}

// nextCoverage returns the coverage after the staged transaction.
func (e *Encoder) nextCoverage() catalog.Coverage {
	return catalog.Coverage{IsComplete: e.coverage.IsComplete, Forms: e.coverage.With(e.labelling.forms)}
}

func (e *Encoder) isOpenedByText(derived uint64) bool {
	_, isOpened := e.owners.of[derived]
	return isOpened && record.IsHash(derived)
}

// numberOfText takes an id that has only a text.
func (e *Encoder) numberOfText(kind catalog.IDKind, text string) uint64 {
	derived := record.TextID(text)
	if !e.hasLabels(kind) {
		e.labelling.forms.Alone.Add(kind)
		return derived
	}
	number, isKnown := e.findLabel(catalog.Label{Kind: kind, Claim: catalog.HasNumber, ID: derived})
	switch name := idNames[kind]; {
	case e.repeats && isKnown && kind == catalog.AccountID:
		if e.labelling.resolved == nil {
			e.labelling.resolved = make(map[uint64]uint64)
		}
		e.labelling.resolved[derived] = number
		return number
	case e.repeats:
	case isKnown && kind == catalog.AccountID && e.isOpenedByText(derived): // v0.8 took its number too
		e.noteID(catalog.ID{Kind: kind, Number: derived, Text: derived})
	case isKnown && e.claims(kind, catalog.HasSeveral, derived):
		e.refuse("the %s %.40q has been given with several numbers: give its number too", name, strings.Clone(text))
	case isKnown && kind == catalog.AccountID:
		return number
	case isKnown:
		e.refuse("the %s %.40q has been given with the number %d: give that number too", name, strings.Clone(text), number)
	case e.claims(kind, catalog.AreTooMany, 0):
		e.refuse("the %s %.40q may have been given with a number, as so many have that they are not kept: give its number too", name, strings.Clone(text))
	default:
		e.labelling.forms.Alone.Add(kind)
	}
	return derived
}

// stageLabels follows the transaction's last entry.
func (e *Encoder) stageLabels() error {
	for _, l := range e.labelling.added {
		e.stageNotes(e.accounts, catalog.Owner(l.Account, l.Participant))
		e.inAccounts = true
	}
	return e.fault
}
