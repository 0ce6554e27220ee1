package fapi

import (
	"context"
	"errors"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/internal/search"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

var errOrderTrimmed = errcode.Fail(errcode.Invalid, "orderId: the records of orders of this age were trimmed: the lake has them")

// stored rebuilds an account's order from its shard's records up to sequence number last. It returns nil if there are
// none, and errOrderTrimmed if they may have been trimmed.
func (s *Server) stored(ctx context.Context, account uint64, in *instrument, id, last uint64) (*state, error) {
	if s.options.Storage == nil {
		return nil, nil
	}
	from, err := s.history(ctx, in.Name)
	if err != nil {
		return nil, err
	}
	o, err := readOrder(ctx, from, in, account, id, 1, last)
	if o == nil && err == nil && from.Trimmed() != nil {
		return nil, errOrderTrimmed
	}
	return o, explained(err)
}

// namedRecordsMax bounds the records of an account in an instrument that are searched for a client order id.
const namedRecordsMax = 100_000

// errNameTooOld has the code of an order that does not exist. A bot needs that answer for an order that never arrived, and
// the imitated API gives it for old orders too.
var errNameTooOld = errcode.Fail(errcode.NoOrder, "Order does not exist among the account's latest ones: ask for an older one by its orderId")

// isForgotten reports whether the exchange has answered that it may have forgotten a client order id.
func isForgotten(err error) bool { return errcode.Reason(err) == risk.TooOld.String() }

// storedID searches the shard for the order that has had a client order id. It returns 0 if there is none.
func (s *Server) storedID(ctx context.Context, account uint64, in *instrument, client uint64) (id uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, s.finalWait)
	defer cancel()
	from, err := s.history(ctx, in.Name)
	if err == nil {
		id, err = from.Named(ctx, account, client, namedRecordsMax)
	}
	switch {
	case errors.Is(err, errNoStorage), errors.Is(err, search.ErrTooMany), errors.Is(err, rpcerr.ErrTrimmed):
		return 0, errNameTooOld
	case err != nil:
		return 0, notRead(err)
	}
	return id, nil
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
	if err == nil {
		err = s.checkKept(r, own, p, len(found))
	}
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
