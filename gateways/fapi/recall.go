package fapi

import (
	"context"
	"errors"
	"fmt"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/internal/orders"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// The exchange's list of live orders has neither times nor fill prices. They are read from the records, once for each order.

const (
	// recallMax bounds how long an event, or the answer to a change, waits for a shard.
	recallMax = time.Second
	// recallAgain is how long an account's events do without a shard after one has not answered.
	recallAgain = 10 * time.Second
)

// recall adds an order's times and fill prices, as far as they are stored. o must be final, and the caller's own copy.
func (s *Server) recall(ctx context.Context, account uint64, o *state) error {
	if o.listed == 0 || s.options.Storage == nil {
		return nil
	}
	was, err := s.whenListed(ctx, o)
	if err != nil {
		return notRead(fmt.Errorf("the earlier records of order %d are not read yet: %w", o.ID, err))
	}
	s.traders.learn(account, o, was)
	return nil
}

// whenListed rebuilds an order as it was when the exchange listed it. It does without trimmed records.
func (s *Server) whenListed(ctx context.Context, o *state) (*state, error) {
	symbol, err := record.InstrumentSymbol(o.In.Name)
	if err != nil {
		return nil, err
	}
	was := blank(o.In)
	apply := func(r *record.Record) { was.apply(r, names.Name{}) }
	if recent, _ := s.feed().Recent(symbol); orders.Among(recent, o.ID, o.listed+1, apply) {
		return was, nil
	}
	from, err := s.history(o.In.Name)
	if err != nil {
		return nil, err
	}
	err = from.records(ctx, from.query(finding.Order, o.ID), func(r *record.Record) error {
		if r.Seq > o.listed {
			return client.ErrEnough
		}
		apply(r)
		return nil
	})
	isWhole := was.created != 0 && was.Filled == o.Filled-o.Priced
	switch {
	case errors.Is(err, errTooMany): // it was amended that often
		was.Last = 0
	case err != nil:
		return nil, err
	case !isWhole && !from.mayLack.Load():
		return nil, errors.New("the shard lacks some")
	}
	return was, nil
}

// learn merges an order's stored history into it, and into its cached state.
func (a *traders) learn(account uint64, o, was *state) {
	a.mu.Lock()
	t := a.known[account]
	a.mu.Unlock()
	if t != nil {
		t.mu.Lock()
		defer t.mu.Unlock()
		if now := t.orders[o.ID]; now != nil && now.listed == o.listed {
			now.began(was)
		}
	}
	o.began(was)
}

// recallAll gives a list of live orders their histories. What it has read stays known, so a repeated call gets further.
func (t *trader) recallAll(ctx context.Context, live []*state) error {
	var unread []*state
	for i, o := range live {
		if known, _ := t.find(o.ID, 0); known != nil && known.isAs(o) { // otherwise the events are behind the list, or ahead
			live[i] = known
		}
		if live[i].listed != 0 {
			unread = append(unread, live[i])
		}
	}
	ctx, cancel := context.WithTimeout(ctx, t.finalWait)
	defer cancel()
	err := searchEach(ctx, len(unread), func(ctx context.Context, i int) error { return t.recall(ctx, t.account, unread[i]) })
	if errors.Is(err, context.DeadlineExceeded) {
		return notRead(errors.New("the earlier records of the orders are not read yet"))
	}
	return err
}

// isAs reports whether an order is in the state that the list of live orders shows.
func (o *state) isAs(listed *state) bool {
	sameTerms := o.Price == listed.Price && o.Volume == listed.Volume && o.Name.Number == listed.Name.Number
	return sameTerms && !o.Done() && o.Filled == listed.Filled && o.waits() == listed.waits()
}

// recallFills reads the earlier fill prices of an event's orders, so that the event has their averages.
func (t *trader) recallFills(ctx context.Context, e *pb.Execution) {
	for _, id := range []uint64{e.Order.GetOrderId(), e.MakerOrderId, e.TakerOrderId} {
		if o, _ := t.find(id, 0); o != nil && !o.priced() && e.Seq > o.Seq {
			t.briefly(ctx, func(ctx context.Context) error { return t.recall(ctx, t.account, o) })
		}
	}
}

// briefly reads records for an event. A shard that is down must not delay each event, so after a failure read gets a
// context that has ended, and has only the journal's recent records.
func (t *trader) briefly(ctx context.Context, read func(context.Context) error) {
	wait := recallMax
	if time.Since(t.unanswered) < recallAgain {
		wait = 0
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if err := read(ctx); err != nil && wait > 0 {
		t.unanswered = time.Now()
	}
}
