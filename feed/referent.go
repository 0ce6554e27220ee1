package feed

// A foreign engine's bust, trigger, amend or cancel need not name an account. This file finds the trade or the order that such an
// event refers to, so that the event reaches the followers of its accounts.

import (
	"cmp"
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// referent is the earlier trade or order of an event. The zero value says nothing.
type referent struct {
	maker, taker uint64 // its accounts; those of an order are the same
	isUnknown    bool   // it may be trimmed, or lie under an unknown twin

	undoes        uint64 // see feedpb.Event
	undoesNothing bool
}

func (f referent) describe(bust *feedpb.Event) {
	bust.Undoes, bust.UndoesNothing = f.undoes, f.undoesNothing
}

// concerns reports whether a follower of some accounts needs an event for the sake of its referent. If the event may be anybody's, all do.
func (f referent) concerns(r *record.Record, accounts filter[uint64]) bool {
	mayBeAnybodys := f.isUnknown && accountOf(r) == 0
	return accounts[f.maker] || accounts[f.taker] || mayBeAnybodys
}

// lacksAccount reports whether r is a later event of an order, and names no account.
func lacksAccount(r *record.Record) bool {
	t := likeExchange(r.Type)
	followsOrder := t == record.TypeOrderCancel || t == record.TypeOrderAmend || t == record.TypeOrderTriggered
	return followsOrder && r.OrderInsert().Account == 0
}

// isImportsBust reports whether r names its trade by its global sequence number.
func isImportsBust(r *record.Record) bool { return isBust(r) && r.TradeExecuted().TradeID == 0 }

// findReferent takes a bust of a foreign engine, or a record for which lacksAccount is true. Its details follow it.
func (s Source) findReferent(ctx context.Context, rs []*record.Record) (referent, error) {
	r := rs[0]
	if isImportsBust(r) {
		return referent{undoes: r.TradeExecuted().MakerOrderID}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, answerWait)
	defer cancel()
	s.known = cmp.Or(s.known, new(knowledge))
	l := &looking{Source: s, Viewer: Viewer{All: true}, q: &Question{Lookup: Trades}}
	if isBust(r) {
		return l.tradeOf(ctx, r)
	}
	return l.orderOf(ctx, rs)
}

func (l *looking) tradeOf(ctx context.Context, bust *record.Record) (referent, error) {
	n, err := l.findNamesakes(ctx, keyOf(bust), bust.GlobalSeq+1)
	if errors.As(err, new(tooManyNamesakes)) {
		return referent{isUnknown: true}, nil
	}
	if err != nil {
		return referent{}, err
	}
	p := newPairing()
	err = l.pairNamesakes(ctx, n, p)
	f, isFound := p.referents[bust.GlobalSeq]
	f.isUnknown = f.isUnknown || !isFound
	return f, err
}

// orderEventsAtOnce is how many of an order's events one search asks for. Mostly the newest names its account.
const orderEventsAtOnce = 16

// orderOf looks under the event's own number first, and then under its twin.
func (l *looking) orderOf(ctx context.Context, rs []*record.Record) (referent, error) {
	later := rs[0]
	own, isFound, err := l.lastAccount(ctx, later, later.OrderInsert().OrderID)
	if err != nil || isFound {
		return own, err
	}
	id, err := ownID(rs)
	if err != nil {
		return own, err
	}
	other, err := l.twinOf(ctx, id)
	if err != nil {
		return own, err
	}
	mayBeOtherOrder := other.number != 0 && !id.IsAlone() && !record.IsHash(other.number) // the text spells a number
	switch {
	case other.doubt != noDoubt, mayBeOtherOrder:
		return referent{isUnknown: true}, nil
	case other.number == 0:
		return own, nil
	}
	f, _, err := l.lastAccount(ctx, later, other.number)
	return f, err
}

// lastAccount reads an order's events backwards, until one names its account or is its entry.
func (l *looking) lastAccount(ctx context.Context, later *record.Record, order uint64) (f referent, isFound bool, err error) {
	query := &storagepb.FindQuery{Sought: storagepb.Sought_SOUGHT_ORDER, Id: order, Instrument: later.Instrument.String(), Before: later.GlobalSeq, Limit: orderEventsAtOnce}
	for read := 0; query.Before != 1; query.Limit = pageEventsMax {
		h, err := l.find(ctx, query)
		if err != nil {
			return f, false, err
		}
		for _, rs := range h.events {
			for _, stated := range ordersIn(&rs[0]) {
				if stated.order == order {
					return referent{maker: stated.account, taker: stated.account}, true, nil
				}
			}
		}
		read, query.Before = read+len(h.events), h.floor+1
		if read > namesakesMax {
			return referent{isUnknown: true}, true, nil
		}
		f.isUnknown = f.isUnknown || h.trimmed != 0
	}
	return f, false, nil
}

// orderAccount says whose an order is. The order 0 is none.
type orderAccount struct{ order, account uint64 }

// ordersIn returns what a record says about the accounts of orders. An entry without an account says that the order has none.
func ordersIn(r *record.Record) (stated [2]orderAccount) {
	switch trade, order := r.TradeExecuted(), r.OrderInsert(); likeExchange(r.Type) {
	case record.TypeOrderInsert:
		stated[0] = orderAccount{order.OrderID, order.Account}
	case record.TypeOrderTriggered, record.TypeOrderAmend, record.TypeOrderCancel:
		if order.Account != 0 {
			stated[0] = orderAccount{order.OrderID, order.Account}
		}
	case record.TypeTradeExecuted:
		if trade.MakerAccount != 0 {
			stated[0] = orderAccount{trade.MakerOrderID, trade.MakerAccount}
		}
		if trade.TakerAccount != 0 {
			stated[1] = orderAccount{trade.TakerOrderID, trade.TakerAccount}
		}
	}
	return stated
}

// recentOrdersMax bounds the orders that a consumer remembers. At the bound it forgets them all.
const recentOrdersMax = 1 << 14

// recentOrders has the accounts of the orders that have passed a consumer. It is nil until the consumer needs one.
type recentOrders map[tradeKey]uint64

func (known recentOrders) learn(r *record.Record) {
	if known == nil {
		return
	}
	if len(known) >= recentOrdersMax {
		clear(known)
	}
	for _, stated := range ordersIn(r) {
		if stated.order != 0 {
			known[tradeKey{r.Instrument, stated.order}] = stated.account
		}
	}
}

// referentOf looks only for what the consumer needs.
func (s *selection) referentOf(ctx context.Context, rs []*record.Record) (referent, error) {
	r := rs[0]
	getsAllAccounts := s.sight.All && len(s.accounts) == 0
	switch {
	case s.units.foreign == nil:
		return referent{}, nil
	case isBust(r):
		return s.searchReferent(ctx, rs)
	case getsAllAccounts || !lacksAccount(r):
		return referent{}, nil
	}
	if s.orders == nil {
		s.orders = make(recentOrders)
	}
	account, isKnown := s.orders[tradeKey{r.Instrument, r.OrderInsert().OrderID}]
	if isKnown {
		return referent{maker: account, taker: account}, nil
	}
	return s.searchReferent(ctx, rs)
}

// searchReferent does not wait for a restored cluster, which nobody can search until it has a writer.
func (s *selection) searchReferent(ctx context.Context, rs []*record.Record) (referent, error) {
	if !s.isSearchable && !isImportsBust(rs[0]) {
		asking, cancel := context.WithTimeout(ctx, answerWait)
		defer cancel()
		journal, err := s.units.Storage.Journal(asking)
		if err != nil || !journal.IsOpen() {
			return referent{isUnknown: true}, err
		}
		s.isSearchable = true
	}
	return s.units.findReferent(ctx, rs)
}

// showWith is show for an event with a referent. The owner of a busted trade gets the bust even if it sees neither of its sides.
func (s *sight) showWith(ctx context.Context, r *record.Record, f referent) (p parts, isShown bool, err error) {
	p, err = s.show(ctx, r)
	if err != nil || p == everything || f.maker|f.taker == 0 {
		return p, p != nothing, err
	}
	ownsMaker, makerErr := s.account(ctx, f.maker)
	ownsTaker, takerErr := s.account(ctx, f.taker)
	lacks := everything
	if isBust(r) {
		lacks = parts{r.TradeExecuted().MakerAccount == 0, r.TradeExecuted().TakerAccount == 0}
	}
	if ownsMaker && lacks.maker {
		p.maker = true
	}
	if ownsTaker && lacks.taker {
		p.taker = true
	}
	return p, p != nothing || ownsMaker || ownsTaker, cmp.Or(makerErr, takerErr)
}
