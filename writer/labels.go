//go:build linux

package writer

// This file keeps an id that is given both as a number and as a text from splitting in two; see catalog.Label.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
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

	doubts   []doubt
	resolved map[uint64]uint64 // in a repeated transaction, the numbers that accounts have got, by record.TextID
}

// doubt is the id of an earlier trade or order, which a bust or an order's event is the first to give in both forms.
type doubt struct {
	kind       catalog.IDKind
	text       string
	instrument record.Symbol
}

func (e *Encoder) hasLabels(kind catalog.IDKind) bool {
	return e.owners.labels[kind]+e.labelling.counts[kind] > 0
}

func (e *Encoder) findLabel(l catalog.Label) (number uint64, isStated bool) {
	key := l.Key()
	value, isStated := e.owners.of[key]
	if !isStated {
		value, isStated = e.labelling.values[key]
	}
	return catalog.LabelNumber(value), isStated
}

func (e *Encoder) claims(kind catalog.IDKind, claim catalog.Claim, text uint64) bool {
	_, isStated := e.findLabel(catalog.Label{Kind: kind, Claim: claim, Text: text})
	return isStated
}

func (e *Encoder) addLabel(l catalog.Label, number uint64) {
	if e.claims(l.Kind, l.Claim, l.Text) {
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
	e.label(kind, number, text)
	return number
}

// earlierID is idOf for the trade of a bust, and for the order of a trigger, an amend or a cancel.
func (e *Encoder) earlierID(kind catalog.IDKind, number uint64, text string) uint64 {
	if number == 0 || text == "" {
		return e.idOf(kind, number, text)
	}
	isFirst := e.label(kind, number, text)
	if isFirst {
		e.labelling.doubts = append(e.labelling.doubts, doubt{kind, strings.Clone(text), e.current.symbol})
	}
	return number
}

// label notes the number of a text. It reports whether the catalog gets that text now.
func (e *Encoder) label(kind catalog.IDKind, number uint64, text string) (isFirst bool) {
	derived := record.TextID(text)
	if number == derived || e.repeats {
		return false
	}
	first, isKnown := e.findLabel(catalog.Label{Kind: kind, Claim: catalog.HasNumber, Text: derived})
	labelsMax := otherLabelsMax
	if kind == catalog.AccountID {
		labelsMax = accountLabelsMax
	}
	isFull := e.owners.labels[kind]+e.labelling.counts[kind] >= labelsMax
	switch {
	case isKnown && first == number:
	case isKnown:
		e.addLabel(catalog.Label{Kind: kind, Claim: catalog.HasSeveral, Text: derived}, 0)
	case kind == catalog.AccountID && e.isOpenedByText(derived):
		e.refuse("the account %.40q was opened without a number: go on giving only its text", strings.Clone(text))
	case isFull:
		e.addLabel(catalog.Label{Kind: kind, Claim: catalog.AreTooMany}, 0)
	default:
		e.addLabel(catalog.Label{Kind: kind, Claim: catalog.AreGiven}, 0)
		e.addLabel(catalog.Label{Kind: kind, Claim: catalog.HasNumber, Text: derived}, number)
		return true
	}
	return false
}

func (e *Encoder) isOpenedByText(derived uint64) bool {
	_, isOpened := e.owners.of[derived]
	return isOpened && record.IsHash(derived)
}

// numberOfText takes an id that has only a text.
func (e *Encoder) numberOfText(kind catalog.IDKind, text string) uint64 {
	derived := record.TextID(text)
	if !e.hasLabels(kind) {
		return derived
	}
	number, isKnown := e.findLabel(catalog.Label{Kind: kind, Claim: catalog.HasNumber, Text: derived})
	switch name := idNames[kind]; {
	case e.repeats && isKnown && kind == catalog.AccountID:
		if e.labelling.resolved == nil {
			e.labelling.resolved = make(map[uint64]uint64)
		}
		e.labelling.resolved[derived] = number
		return number
	case e.repeats:
	case isKnown && e.claims(kind, catalog.HasSeveral, derived):
		e.refuse("the %s %.40q has been given with several numbers: give its number too", name, strings.Clone(text))
	case isKnown && kind == catalog.AccountID:
		return number
	case isKnown:
		e.refuse("the %s %.40q has been given with the number %d: give that number too", name, strings.Clone(text), number)
	case e.claims(kind, catalog.AreTooMany, 0):
		e.refuse("the %s %.40q may have been given with a number, as so many have that they are not kept: give its number too", name, strings.Clone(text))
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

// namesakesRead is how many events with an order's id are read to find one that is no rejection.
const namesakesRead = 64

// settle returns an error if an earlier trade or order has only the text of a doubt. No reader would connect the two events.
func (w *Writer) settle(doubts []doubt) error {
	ctx, cancel := context.WithTimeout(context.Background(), storageWait)
	defer cancel()
	if err := w.WaitDurable(ctx); err != nil {
		return err
	}
	for _, d := range doubts {
		hasOnlyText, err := w.hasOnlyText(ctx, d)
		if err != nil {
			return fmt.Errorf("look for the %s %.40q: %w", idNames[d.kind], d.text, err)
		}
		if hasOnlyText {
			return fmt.Errorf("%w: the %s %.40q has been given without a number: give only its text", ErrInvalid, idNames[d.kind], d.text)
		}
	}
	return nil
}

func (w *Writer) hasOnlyText(ctx context.Context, d doubt) (bool, error) {
	query := &storagepb.FindQuery{Sought: storagepb.Sought_SOUGHT_ORDER, Id: record.TextID(d.text), Instrument: d.instrument.String(), Limit: namesakesRead}
	if d.kind == catalog.TradeID {
		query.Sought = storagepb.Sought_SOUGHT_TRADES
	}
	if !record.IsHash(query.Id) { // the events that it would find have that as their number
		return false, nil
	}
	found, err := w.recorder.Client().Find(ctx, query)
	if err != nil {
		return false, err
	}
	for _, part := range found.Parts {
		events, err := part.Events.Split()
		if err != nil {
			return false, err
		}
		if slices.ContainsFunc(events, func(rs []record.Record) bool { return rs[0].Instrument == d.instrument }) {
			return true, nil
		}
	}
	return false, nil
}
