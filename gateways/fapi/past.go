package fapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/internal/orders"
	"github.com/countinghouse/countinghouse/gateways/internal/search"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// stored rebuilds an account's order from its shard's records up to sequence number last. It returns nil if there are
// none, and rpcerr.ErrTrimmed if they may have been trimmed.
func (s *Server) stored(ctx context.Context, account uint64, in *instrument, id, last uint64) (*state, error) {
	if s.options.Storage == nil {
		return nil, nil
	}
	from, err := s.history(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	o, err := readOrder(ctx, from, in, account, id, 1, last)
	if o == nil && err == nil {
		err = from.Trimmed()
	}
	return o, explained(err)
}

// readOrder rebuilds an account's order from a range of seqs. It returns nil unless the order's first record is there.
func readOrder(ctx context.Context, from *search.Stream, in *instrument, account, id, first, last uint64) (*state, error) {
	o, own, texts := blank(in), false, names.Reader{}
	err := from.Forward(ctx, search.Filter{Order: id}, first, last, func(r *record.Record) error {
		if r.Type == record.TypeOrderInsert {
			own = r.OrderInsert().Account == account
		}
		if !own && r.Type != record.TypeOrderNamed {
			return search.ErrEnough
		}
		o.apply(r, texts.Read(r))
		return nil
	})
	if !own || err != nil {
		return nil, err
	}
	return o, nil
}

// recallMax bounds how long a response waits for the history of its orders.
const recallMax = time.Second

// recall returns an order with its times and fill prices. The exchange's list of live orders has neither, so they are
// read from the shard. What is not stored within recallMax stays unknown.
func (s *Server) recall(ctx context.Context, account uint64, o *state) *state {
	if o.listed == 0 || s.options.Storage == nil {
		return o
	}
	ctx, cancel := context.WithTimeout(ctx, recallMax)
	defer cancel()
	for {
		was, err := s.stored(ctx, account, o.In, o.ID, o.listed)
		if errors.Is(err, rpcerr.ErrTrimmed) {
			was = &state{Order: orders.Order{Filled: o.Filled - o.Priced}} // the earlier fill prices are gone
		}
		if was != nil && was.Filled == o.Filled-o.Priced {
			return s.traders.learn(account, o, was)
		}
		if !sleep.For(ctx, retryPause) {
			return o
		}
	}
}

// learn merges an order's stored history into its cached state.
func (a *traders) learn(account uint64, o, was *state) *state {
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
	return o
}

// recallTraded reads the fill prices of live orders, so that the account's streams can report average prices.
func (t *trader) recallTraded(ctx context.Context) {
	t.mu.Lock()
	var traded []*state
	for _, o := range t.orders {
		if o.Priced != o.Filled {
			cp := *o
			traded = append(traded, &cp)
		}
	}
	t.mu.Unlock()
	for _, o := range traded {
		t.recall(ctx, t.account, o)
	}
}

// allOrders returns an account's orders in an instrument, including finished ones.
func (s *Server) allOrders(r *request) (any, error) {
	in, err := s.instrument(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	p, err := span.Of(r.Values, r.holder.Account)
	if err != nil {
		return nil, err
	}
	if _, err := s.trader(r, p.Account); err != nil { // the exchange checks access to the account; the shards cannot
		return nil, err
	}
	kind := search.Orders
	if r.conditional {
		kind = search.Stops
	}
	p.BeginsFirst = p.BeginsFirst || p.Order != 0
	own, err := s.partOf(r, in.Name, p, kind)
	if err == nil {
		err = own.seek(r, p.Order, func(r *record.Record) uint64 { return r.OrderInsert().OrderID })
	}
	if err != nil {
		return nil, explained(err)
	}
	inTime := func(r *record.Record) bool { return p.From <= r.Time && r.Time <= p.To }
	found, err := collect(r, own, int(p.Limit), inTime, func(inserts []record.Record) ([]*state, error) {
		all, err := readOrders(r, own.Stream, in, p.Account, inserts)
		return slices.DeleteFunc(all, func(o *state) bool { return o == nil || !r.conditional && o.waits() }), err
	})
	out := make([]object, len(found))
	for i, o := range found {
		if r.conditional {
			out[i] = o.writeConditional()
		} else {
			out[i] = o.write(in)
		}
	}
	return out, explained(err)
}

// readOrders rebuilds the orders that came in with some records. An order that was trimmed meanwhile is nil.
func readOrders(ctx context.Context, from *search.Stream, in *instrument, account uint64, inserts []record.Record) ([]*state, error) {
	all, index, texts := make([]*state, len(inserts)), make(map[uint64]int, len(inserts)), names.Reader{}
	for i := range inserts {
		index[inserts[i].OrderInsert().OrderID] = i
	}
	first := inserts[0].Seq - 1 // the text of a client order id precedes its order
	whole, err := sequel(ctx, from, account, first, len(inserts), func(r *record.Record) {
		var ids [record.MaxIDs]record.ID
		name := texts.Read(r)
		for _, id := range ids[:r.IDs(&ids)] {
			if i, wanted := index[id.Value]; wanted && id.Kind == record.OrderID {
				if r.Type == record.TypeOrderInsert {
					all[i] = blank(in)
				}
				if all[i] != nil {
					all[i].apply(r, name)
				}
			}
		}
	})
	if whole || err != nil {
		return all, err
	}
	return all, searchEach(ctx, len(all), func(ctx context.Context, i int) (err error) {
		if o := all[i]; o == nil || !o.Done() || o.Filled > 0 { // a fill may be busted at any time
			all[i], err = readOrder(ctx, from, in, account, inserts[i].OrderInsert().OrderID, inserts[i].Seq-1, search.End)
		}
		return err
	})
}
