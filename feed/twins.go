package feed

// An engine may give an id as a number with a text, and as the text alone. The records then have two numbers for it: the engine's,
// and the record.TextID. Each is the other's twin. This file finds twins in the catalog.

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// twin is the other number under which events may have an id.
type twin struct {
	number uint64 // 0 for none
	doubt  doubt
}

// doubt says why a twin is unknown.
type doubt uint8

const (
	noDoubt        doubt = iota
	labelsUnread         // see catalog.Coverage
	labelsTooMany        // see catalog.AreTooMany
	severalNumbers       // see catalog.HasSeveral
	severalTexts         // see twinOfNumber
)

func (s Source) findLabel(ctx context.Context, l catalog.Label) (number uint64, isStated bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	return catalog.FindLabel(ctx, s.shelf(), l)
}

// findNumber returns the twin of a text.
func (s Source) findNumber(ctx context.Context, kind catalog.IDKind, text uint64) (twin, error) {
	number, isStated, err := s.findLabel(ctx, catalog.Label{Kind: kind, Claim: catalog.HasNumber, ID: text})
	if err != nil || !isStated {
		return twin{}, err
	}
	return s.unlessSeveral(ctx, kind, text, number)
}

// findTexts returns a twin for each text that the catalog has for a number.
func (s Source) findTexts(ctx context.Context, kind catalog.IDKind, number uint64) (all []twin, _ error) {
	var last uint64
	for range catalog.TextsMax {
		text, isStated, err := s.findLabel(ctx, catalog.TextAfter(kind, number, last))
		if err != nil || !isStated {
			return all, err
		}
		found, err := s.unlessSeveral(ctx, kind, text, text)
		if err != nil {
			return nil, err
		}
		all, last = append(all, found), text
	}
	return all, nil
}

// unlessSeveral returns a twin, or the doubt if its text has several numbers.
func (s Source) unlessSeveral(ctx context.Context, kind catalog.IDKind, text, number uint64) (twin, error) {
	_, hasSeveral, err := s.findLabel(ctx, catalog.Label{Kind: kind, Claim: catalog.HasSeveral, ID: text})
	if err != nil || hasSeveral {
		return twin{doubt: severalNumbers}, err
	}
	return twin{number: number}, nil
}

// hasNoLabels needs the answer of a search, as do the methods below.
func (l *looking) hasNoLabels() bool {
	return l.known.isExchange() || l.answer.End == 0 || l.isOfImports()
}

// mayBeSplit reports whether a text of a kind may be stored both alone and beside a number.
func (l *looking) mayBeSplit(ctx context.Context, kind catalog.IDKind) (bool, error) {
	if l.hasNoLabels() {
		return false, nil
	}
	isComplete, err := l.areLabelsComplete(ctx)
	if err != nil || !isComplete {
		return true, err
	}
	return l.claims(ctx, kind, catalog.AreSplit)
}

func (l *looking) twinOf(ctx context.Context, id catalog.ID) (twin, error) {
	if l.hasNoLabels() {
		return twin{}, nil
	}
	if hasBoth := id.Text != 0 && !id.IsAlone(); hasBoth {
		mayBeSplit, err := l.mayBeSplit(ctx, id.Kind)
		if err != nil || !mayBeSplit {
			return twin{}, err
		}
		return twin{number: id.Text}, nil
	}
	isComplete, err := l.areLabelsComplete(ctx)
	switch {
	case err != nil, !isComplete:
		return twin{doubt: labelsUnread}, err
	case id.IsAlone():
		return l.twinOfText(ctx, id.Kind, id.Text)
	}
	return l.twinOfNumber(ctx, id.Kind, id.Number)
}

func (l *looking) twinOfText(ctx context.Context, kind catalog.IDKind, text uint64) (twin, error) {
	mayExist, err := l.claims(ctx, kind, catalog.AreGiven)
	if err != nil || !mayExist {
		return twin{}, err
	}
	found, err := l.findNumber(ctx, kind, text)
	switch {
	case err != nil:
		return twin{}, err
	case found == twin{}:
		return l.absentTwin(ctx, kind)
	case found.number == 0, kind != catalog.AccountID: // other numbers may recur in each instrument
		return found, nil
	}
	back, err := l.twinOfNumber(ctx, kind, found.number)
	if back.number != 0 { // the account may have further texts
		found.doubt = back.doubt
	}
	return found, err
}

// twinOfNumber returns the number's first text. A lookup searches only one twin, so it is in doubt if there are more.
func (l *looking) twinOfNumber(ctx context.Context, kind catalog.IDKind, number uint64) (twin, error) {
	mayExist, err := l.claims(ctx, kind, catalog.AreSplit)
	if err != nil || !mayExist {
		return twin{}, err
	}
	texts, err := l.findTexts(ctx, kind, number)
	switch {
	case err != nil:
		return twin{}, err
	case len(texts) == 0:
		return l.absentTwin(ctx, kind)
	case len(texts) > 1:
		return twin{texts[0].number, severalTexts}, nil
	}
	return texts[0], nil
}

// absentTwin returns what the lack of a label means.
func (l *looking) absentTwin(ctx context.Context, kind catalog.IDKind) (twin, error) {
	mayBeLost, err := l.claims(ctx, kind, catalog.AreTooMany)
	if mayBeLost {
		return twin{doubt: labelsTooMany}, err
	}
	return twin{}, err
}

// labels is what the catalog of one history has shown.
type labels struct {
	areComplete atomic.Bool
	claims      sync.Map // a claimed for each catalog.Label about a kind
}

// claimed says whether the catalog has made a claim, and has the journal's end before it was read.
type claimed struct {
	isMade bool
	asOf   uint64
}

// claims reads the catalog only if that may have made the claim since the last time.
func (l *looking) claims(ctx context.Context, kind catalog.IDKind, claim catalog.Claim) (bool, error) {
	label := catalog.Label{Kind: kind, Claim: claim}
	cached, _ := l.memory.labels.claims.Load(label)
	known, isKnown := cached.(claimed)
	isCurrent := isKnown && known.asOf >= l.answer.OpeningsThrough
	if known.isMade || isCurrent {
		return known.isMade, nil
	}
	_, isMade, err := l.findLabel(ctx, label)
	if err == nil {
		l.memory.labels.claims.Store(label, claimed{isMade, l.answer.End})
	}
	return isMade, err
}

func (l *looking) areLabelsComplete(ctx context.Context) (bool, error) {
	m := l.memory
	if m.labels.areComplete.Load() {
		return true, nil
	}
	isComplete, err := l.readCompleteness(ctx)
	if err != nil || !isComplete {
		return false, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	clear(m.owners) // a text may have got the owner of its number
	m.labels.areComplete.Store(true)
	return true, nil
}

// readCompleteness asks the last sequence mark. The exchange has no labels, and so lacks none.
func (s Source) readCompleteness(ctx context.Context) (bool, error) {
	isForeign, err := s.isForeign(ctx)
	if err != nil || !isForeign {
		return true, err
	}
	mark, err := s.lastMark(ctx)
	return catalog.CoverageOf(&mark).IsComplete, err
}

func (s Source) lastMark(ctx context.Context) (record.Record, error) {
	if s.hasEnded() {
		_, last, err := s.accountsInLake(ctx)
		return last, err
	}
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	last, err := s.Storage.LastSeq(ctx, accountStream, client.Replica{})
	if err != nil {
		return record.Record{}, err
	}
	return s.record(ctx, accountStream, last)
}

// ownID returns the id of the first record's trade, or else of its order. The event's details follow that record.
func ownID(rs []*record.Record) (catalog.ID, error) {
	r := rs[0]
	id, topic := catalog.ID{Kind: catalog.OrderID, Number: r.OrderInsert().OrderID}, record.TopicOrderText
	if r.Type.IsTradeOrBust() {
		id, topic = catalog.ID{Kind: catalog.TradeID, Number: r.TradeExecuted().TradeID}, record.TopicTradeText
	}
	var details record.Details
	err := details.Read(r.GlobalSeq, rs[1:])
	if text := details.Text(topic); len(text) > 0 {
		id.Text = record.TextID(string(text))
	}
	return id, err
}

func pointers(rs []record.Record) []*record.Record {
	each := make([]*record.Record, len(rs))
	for i := range rs {
		each[i] = &rs[i]
	}
	return each
}
