package feed

// This file finds the events with which an account's orders begin. Mostly those are inserts. A user's engine may publish none for
// an order, which then begins with the first event that names it.

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// sequelsPerOrder is about how many trades, amends and cancels an order has. Each further search of a page expects that many times more.
const sequelsPerOrder = 4

// mention is an event that names an order.
type mention struct {
	key     orderKey
	account uint64
	*record.Record
}

func mentionsIn(r *record.Record) []mention {
	switch trade, order := r.TradeExecuted(), r.OrderInsert(); {
	case finding.IsTrade(r):
		return []mention{
			{orderKey{r.Instrument, trade.MakerOrderID}, trade.MakerAccount, r}, {orderKey{r.Instrument, trade.TakerOrderID}, trade.TakerAccount, r},
		}
	case finding.IsOrderEvent(r):
		return []mention{{orderKey{r.Instrument, order.OrderID}, order.Account, r}}
	}
	return nil
}

func (m mention) isInsert() bool { return likeExchange(m.Type) == record.TypeOrderInsert }

// enters reports whether the event enters the order, unless an earlier one has.
func (m mention) enters() bool {
	return !finding.IsTrade(m.Record) && likeExchange(m.Type) != record.TypeOrderCancel
}

// precedes reports whether an earlier event proves that a later one begins no order; see present.Lives.
func (m mention) precedes(later mention) bool {
	if m.key != later.key || later.isInsert() {
		return false
	}
	continuesUnentered := !later.enters() && m.account == later.account
	return m.enters() || continuesUnentered
}

// findEnteredOrders returns a page of an account's orders.
func (l *looking) findEnteredOrders(ctx context.Context) (_ []life, floor uint64, _ error) {
	h, err := l.seekEntries(ctx)
	if err != nil {
		return nil, 0, err
	}
	entries, err := l.possibleEntries(ctx, h.events)
	if err != nil {
		return nil, 0, err
	}
	if len(entries) > l.q.limit() { // the shards may have found a page each
		h.floor = min(entries[l.q.limit()].GlobalSeq, entries[0].GlobalSeq-1) // a trade may begin two orders
	}
	after, isEntry := map[orderKey]uint64{}, map[uint64]bool{}
	for _, m := range entries { // the oldest of an id comes last
		if m.GlobalSeq <= h.floor {
			break
		}
		after[m.key], isEntry[m.GlobalSeq] = 0, true
		if m.isInsert() {
			after[m.key] = m.GlobalSeq - 1
		}
	}
	lives, err := l.livesOf(ctx, after)
	return slices.DeleteFunc(lives, func(o life) bool { return !isEntry[o.GlobalSeq] || !l.isOwn(o.Owner.Number) }), h.floor, err
}

func (l *looking) isOwn(account uint64) bool {
	return account != 0 && (account == l.q.number() || account == l.twin.number)
}

// seekEntries finds the account's inserts. Where the engine has left out some, it adds the account's other events of orders.
func (l *looking) seekEntries(ctx context.Context) (*hits, error) {
	inserts := l.query()
	h, err := l.seek(ctx, inserts)
	if err != nil || l.answer.End == 0 {
		return h, err
	}
	if writer, err := l.memory.learnEngine(ctx, l.Source); err != nil || !writer.isForeign {
		return h, err
	}
	var unentered uint64
	err = l.readPresent(ctx, func(state *present.State) error {
		unentered = state.Unentered
		return state.CheckOrders()
	})
	if err != nil || unentered <= h.floor {
		return h, err
	}
	l.sequelsWanted = min(sequelsPerOrder*max(l.sequelsWanted, inserts.Limit), finding.LimitMax)
	sequels := proto.CloneOf(inserts)
	sequels.Sought, sequels.After, sequels.Limit = finding.Sequels, h.floor, l.sequelsWanted
	if sequels.Before == 0 || sequels.Before > unentered {
		sequels.Before = unentered + 1
	}
	more, err := l.seek(ctx, sequels)
	if err == nil {
		h.merge(more)
	}
	return h, err
}

// possibleEntries returns those of the account's events that may begin an order, the newest first. It spares the fold of a
// long-lived order on each page that passes one of its events.
func (l *looking) possibleEntries(ctx context.Context, events [][]record.Record) (entries []mention, _ error) {
	earlier := map[orderKey][]mention{}
	for _, rs := range slices.Backward(events) {
		for _, m := range mentionsIn(&rs[0]) {
			if m.key.id == 0 || !l.isOwn(m.account) {
				continue
			}
			known, isKnown := earlier[m.key]
			if !isKnown && !m.isInsert() {
				var err error
				if known, err = l.mentionsBefore(ctx, m); err != nil {
					return nil, err
				}
			}
			continues, err := l.continuesOneOf(ctx, known, m)
			if err != nil {
				return nil, err
			}
			if !continues {
				entries = append(entries, m)
			}
			earlier[m.key] = append(known, m)
		}
	}
	slices.Reverse(entries)
	return entries, nil
}

// continuesOneOf reports whether an event is of the same order as one of some earlier ones.
func (l *looking) continuesOneOf(ctx context.Context, earlier []mention, m mention) (bool, error) {
	if len(earlier) == 0 || m.isInsert() {
		return false, nil
	}
	delistings, err := l.delistings(ctx, m.Record)
	delisted := delistings.LastBefore(m.GlobalSeq)
	return slices.ContainsFunc(earlier, func(e mention) bool { return e.GlobalSeq > delisted && e.precedes(m) }), err
}

// mentionsBefore returns a few of an order's earlier events. It does not ask the lake, which takes longer than they save.
func (l *looking) mentionsBefore(ctx context.Context, m mention) (some []mention, _ error) {
	if l.hasEnded() {
		return nil, nil
	}
	h, err := l.findInShards(ctx, &storagepb.FindQuery{
		Sought: finding.Order, Id: m.key.id, Instrument: m.Instrument.String(), Before: m.GlobalSeq, Limit: orderEventsAtOnce,
	})
	if err != nil {
		return nil, err
	}
	for _, rs := range h.events {
		some = append(some, mentionsIn(&rs[0])...)
	}
	return some, nil
}
