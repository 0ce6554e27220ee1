package feed

// An engine may give an id both as a number and as a text. The number is then the id, which the index has, and the text is only
// its label. This file tells a caller who asks for a label why nothing is found.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
)

// sampleRecords is how many of the newest records show whether an engine gives labels.
const sampleRecords = 512

// labels is what the samples of one history have shown.
type labels struct {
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
		names := &lookups[l.q.Lookup]
		l.omission = fmt.Sprintf("events that have %s beside %s are found only by %[1]s: if the engine gives both, ask with that", names.id, names.text)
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
