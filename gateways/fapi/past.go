package fapi

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/internal/orders"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// recordsMax bounds the records of one order that are read.
const recordsMax = 10_000

// stored rebuilds an account's order from its shard's records up to sequence number last. It returns nil if there are
// none, and rpcerr.ErrTrimmed if they may have been trimmed.
func (s *Server) stored(ctx context.Context, account uint64, in *instrument, id, last uint64) (*state, error) {
	if s.options.Storage == nil {
		return nil, nil
	}
	symbol, err := record.MakeSymbol(in.Name)
	if err != nil {
		return nil, err
	}
	o, own, texts := blank(in), false, names.Reader{}
	err = s.options.Storage.GetValid(ctx, symbol, client.ByID{Order: id, Limit: recordsMax}, client.Replica{}, func(rs []record.Record) error {
		for i := range rs {
			name := texts.Read(&rs[i])
			if rs[i].Seq > last {
				continue
			}
			if rs[i].Type == record.TypeOrderInsert {
				own = rs[i].OrderInsert().Account == account
			}
			o.apply(&rs[i], name)
		}
		return nil
	})
	if !own {
		return nil, err
	}
	if errors.Is(err, rpcerr.ErrTrimmed) {
		err = nil // the order's first record is here, so all are
	}
	return o, err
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
	t, err := s.trader(r, p.Account) // the exchange checks access to the account; the shards cannot
	if err != nil {
		return nil, err
	}
	found, err := s.storedOrders(r, in, p.Account)
	if err != nil {
		return nil, err
	}
	t.newer(found, in.Name)
	out := []object{}
	for _, id := range slices.Sorted(maps.Keys(found)) {
		o := found[id]
		switch {
		case o.created < p.From || o.created > p.To || id < uint64(p.Order):
		case r.conditional && o.trigger != 0:
			out = append(out, o.writeConditional())
		case !r.conditional && !o.waits():
			out = append(out, o.write(in))
		}
	}
	if over := len(out) - int(p.Limit); over > 0 && p.From == 0 && p.Order == 0 {
		return out[over:], nil
	}
	return out[:min(len(out), int(p.Limit))], nil
}

// storedOrders reads an account's orders in an instrument from the shard.
func (s *Server) storedOrders(ctx context.Context, in *instrument, account uint64) (map[uint64]*state, error) {
	if s.options.Storage == nil {
		return nil, errNoStorage
	}
	symbol, err := record.MakeSymbol(in.Name)
	if err != nil {
		return nil, err
	}
	found, read, texts := map[uint64]*state{}, 0, names.Reader{}
	err = s.options.Storage.GetValid(ctx, symbol, client.ByID{Account: account, Limit: accountRecordsMax}, client.Replica{}, func(rs []record.Record) error {
		var ids [record.MaxIDs]record.ID
		for i := range rs {
			name := texts.Read(&rs[i])
			if b := rs[i].OrderInsert(); rs[i].Type == record.TypeOrderInsert && b.Account == account {
				found[b.OrderID] = blank(in)
			}
			for _, id := range ids[:rs[i].IDs(&ids)] {
				if o := found[id.Value]; id.Kind == record.OrderID && o != nil {
					o.apply(&rs[i], name)
				}
			}
		}
		if read += len(rs); read >= accountRecordsMax {
			return errcode.Fail(errcode.Invalid, "the account has more than %d records in %s, too many to search them all: ask for single orders, or the lake", accountRecordsMax, in.Name)
		}
		return nil
	})
	if errors.Is(err, rpcerr.ErrTrimmed) { // older records are only in the lake
		err = nil
	}
	return found, err
}

// newer adds the account's cached orders in an instrument to found, unless found has a state that is as recent.
func (t *trader) newer(found map[uint64]*state, instrument string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for id, o := range t.orders {
		if was := found[id]; o.In.Name == instrument && o.listed == 0 && (was == nil || was.Seq < o.Seq) {
			cp := *o
			found[id] = &cp
		}
	}
}
