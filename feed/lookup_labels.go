package feed

// An engine may give an id both as a number and as a text. The index has the number, and the text is only its label. This file
// finds the number of a text in the catalog. That lacks the labels of v0.8 and earlier, so an empty answer may need an explanation.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// label is what the catalog says about a question's text.
type label struct {
	number    uint64 // 0 for none
	mayBeLost bool   // see catalog.AreTooMany
}

// names is Question.names, and also takes the number of its text.
func (l *looking) names(number uint64, text string) bool {
	isOfLabel := number != 0 && number == l.label.number
	return isOfLabel || l.q.names(number, text)
}

// addNumbered repeats a search for a text with its number, if it has one.
func (l *looking) addNumbered(ctx context.Context, h *hits, ofText *storagepb.FindQuery) error {
	if l.label == nil {
		found, err := l.findNumber(ctx)
		if err != nil {
			return err
		}
		l.label = &found
	}
	if l.label.number == 0 {
		return nil
	}
	numbered, err := l.find(ctx, &storagepb.FindQuery{Sought: ofText.Sought, Id: l.label.number, Instrument: ofText.Instrument, Before: ofText.Before, Limit: ofText.Limit})
	if err == nil {
		h.merge(numbered)
	}
	return err
}

func (l *looking) findNumber(ctx context.Context) (found label, err error) {
	if l.q.Text == "" || l.known.isExchange() {
		return found, nil
	}
	areGiven, err := l.areLabelsGiven(ctx)
	if err != nil || !areGiven {
		return found, err
	}
	names := &lookups[l.q.Lookup]
	number, isStated, err := l.findLabel(ctx, catalog.Label{Kind: names.kind, Claim: catalog.HasNumber, Text: l.q.number()})
	if err != nil {
		return found, err
	}
	if !isStated {
		_, found.mayBeLost, err = l.findLabel(ctx, catalog.Label{Kind: names.kind, Claim: catalog.AreTooMany})
		return found, err
	}
	_, hasSeveral, err := l.findLabel(ctx, catalog.Label{Kind: names.kind, Claim: catalog.HasSeveral, Text: l.q.number()})
	if hasSeveral {
		err = status.Errorf(codes.FailedPrecondition, "%s: the engine has given %.40q with several numbers, first with %d: ask with %s", names.text, l.q.Text, number, names.id)
	}
	return label{number: number}, err
}

// areLabelsGiven reads the catalog only if that may have got its first label of the lookup's kind.
func (l *looking) areLabelsGiven(ctx context.Context) (bool, error) {
	noneThrough := &l.memory.labels.noneThrough[l.q.Lookup]
	if noneThrough.Load() >= l.answer.OpeningsThrough {
		return false, nil
	}
	_, areGiven, err := l.findLabel(ctx, catalog.Label{Kind: lookups[l.q.Lookup].kind, Claim: catalog.AreGiven})
	if err == nil && !areGiven {
		noneThrough.Store(l.answer.End)
	}
	return areGiven, err
}

// explainText completes the answer for a text whose number may be unknown.
func (l *looking) explainText(ctx context.Context, before rank) error {
	isEmpty := len(l.found) == 0 && before == newest
	switch names := &lookups[l.q.Lookup]; {
	case l.label.mayBeLost && isEmpty:
		return status.Errorf(codes.FailedPrecondition, "%s: the engine gives more ids both as a number and as a text than are kept: ask with %s", names.text, names.id)
	case l.label.mayBeLost:
		l.omitLabelled()
	case isEmpty && l.label.number == 0:
		return l.explainEmptyAnswer(ctx)
	}
	return nil
}

func (l *looking) omitLabelled() {
	names := &lookups[l.q.Lookup]
	l.omission = fmt.Sprintf("events that have %s beside %s may be found only by %[1]s: if the engine gives both, ask with that", names.id, names.text)
}

// sampleRecords is how many of the newest records show whether an engine gives labels.
const sampleRecords = 512

// labels is what the catalog and the samples of one history have shown.
type labels struct {
	noneThrough [len(lookups)]atomic.Uint64 // by Lookup, a position up to which the catalog has no label

	mu      sync.Mutex
	through uint64 // the journal's end at the last sample
	hasGaps bool   // the samples have left records out

	// By Lookup.
	sawID, sawLabel [len(lookups)]bool
}

// explainEmptyAnswer adds an omission if the text that was asked for may be a label.
func (l *looking) explainEmptyAnswer(ctx context.Context) error {
	text := l.q.Text
	isNumber := text == strconv.FormatUint(l.q.number(), 10)
	if text == "" || isNumber || l.known.isExchange() {
		return nil
	}
	mayBeLabel, err := l.memory.labels.mayBeGiven(ctx, l.Source, l.q.Lookup, l.answer.End)
	if mayBeLabel {
		l.omitLabelled()
	}
	return err
}

// mayBeGiven reads the newest records up to end, unless it knows the answer.
func (known *labels) mayBeGiven(ctx context.Context, s Source, lookup Lookup, end uint64) (bool, error) {
	known.mu.Lock()
	defer known.mu.Unlock()
	if !known.sawLabel[lookup] && end > known.through {
		if err := known.sampleThrough(ctx, s, end); err != nil {
			return false, err
		}
	}
	isUnknown := known.hasGaps && !known.sawID[lookup]
	return known.sawLabel[lookup] || isUnknown, nil
}

func (known *labels) sampleThrough(ctx context.Context, s Source, end uint64) error {
	after := max(known.through, end-min(end, sampleRecords))
	err := known.sample(ctx, s, strconv.FormatUint(after, 10))
	if errors.As(err, new(*PositionError)) { // fewer records are left
		err = known.sample(ctx, s, "oldest")
	}
	if err != nil {
		return err
	}
	known.hasGaps = known.hasGaps || after > known.through
	known.through = end
	return nil
}

func (known *labels) sample(ctx context.Context, s Source, after string) error {
	return s.Read(ctx, &feedpb.FollowRequest{After: after, UntilNow: true, Corrections: true}, func(t *feedpb.Transaction) error {
		for _, e := range t.Events {
			trade := cmp.Or(e.GetTrade(), e.GetBust())
			if trade == nil {
				number, text := idOf(e)
				known.note(OrderEvents, number, text)
				continue
			}
			known.note(Trades, trade.TradeId, trade.TradeText)
			known.note(Fills, trade.MakerAccount, trade.MakerAccountText)
			known.note(Fills, trade.TakerAccount, trade.TakerAccountText)
			known.note(OrderEvents, trade.MakerOrderId, trade.MakerOrderText)
			known.note(OrderEvents, trade.TakerOrderId, trade.TakerOrderText)
		}
		return nil
	})
}

func (known *labels) note(lookup Lookup, number uint64, text string) {
	if number != 0 {
		known.sawID[lookup] = true
	}
	if text != "" && record.TextID(text) != number {
		known.sawLabel[lookup] = true
	}
}
