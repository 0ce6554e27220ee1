package fapi

import (
	"context"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

var errOrderTrimmed = errcode.Fail(errcode.Invalid, "orderId: the records of orders of this age were trimmed: the lake has them")

// stored rebuilds an account's order from its shard's records up to sequence number last. It returns nil if there are
// none, and errOrderTrimmed if they may have been trimmed.
func (s *Server) stored(ctx context.Context, account uint64, in *instrument, id, last uint64) (*state, error) {
	if s.options.Storage == nil {
		return nil, nil
	}
	from, err := s.history(in.Name)
	if err != nil {
		return nil, err
	}
	o, err := readOrder(ctx, from, in, account, id, 0, last)
	if o == nil && err == nil && from.mayLack.Load() {
		return nil, errOrderTrimmed
	}
	return o, explained(err)
}

// errNameTooOld has the code of an order that does not exist. A bot needs that answer for an order that never arrived, and
// the imitated API gives it for old orders too.
var errNameTooOld = errcode.Fail(errcode.NoOrder, "Order does not exist among the account's latest ones: ask for an older one by its orderId")

// isForgotten reports whether the exchange has answered that it may have forgotten a client order id.
func isForgotten(err error) bool { return errcode.Reason(err) == risk.TooOld.String() }

// storedID searches the shard for the order that has had a client order id. It returns 0 if there is none.
func (s *Server) storedID(ctx context.Context, account uint64, in *instrument, clientID uint64) (id uint64, err error) {
	if s.options.Storage == nil {
		return 0, errNameTooOld
	}
	ctx, cancel := context.WithTimeout(ctx, s.finalWait)
	defer cancel()
	symbol, err := record.InstrumentSymbol(in.Name)
	if err != nil {
		return 0, err
	}
	id, mayLack, err := s.options.Storage.OrderNamed(ctx, symbol, account, clientID)
	switch {
	case err != nil:
		return 0, notRead(err)
	case mayLack:
		return 0, errNameTooOld
	}
	return id, nil
}

// readOrder rebuilds an account's order from its records after a global sequence number, up to a seq. It returns nil unless the
// order's first record is there.
func readOrder(ctx context.Context, from *stream, in *instrument, account, id, after, last uint64) (*state, error) {
	o, own, texts := blank(in), false, names.Reader{}
	q := from.query(finding.Order, id)
	q.After = after
	err := from.walk(ctx, q, func(e client.Event) error {
		r := &e.Records[0]
		if r.Seq > last {
			return client.ErrEnough
		}
		if r.Type == record.TypeOrderInsert {
			own = r.OrderInsert().Account == account
		}
		if !own {
			return client.ErrEnough
		}
		if named := &e.Records[len(e.Records)-1]; named.Type == record.TypeOrderNamed {
			o.apply(named, texts.Read(named))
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
	sought := finding.Orders
	if r.conditional {
		sought = finding.Stops
	}
	p.BeginsFirst = p.BeginsFirst || p.Order != 0
	own, err := s.partOf(in.Name, p, sought)
	if err == nil {
		err = own.seek(r, p.Order, func(r *record.Record) uint64 { return r.OrderInsert().OrderID })
	}
	if err != nil {
		return nil, explained(err)
	}
	anyOrder := func(client.Event) bool { return true }
	found, err := collect(r, own, int(p.Limit), anyOrder, func(inserts []record.Record) ([]*state, error) {
		all, err := readOrders(r, own.stream, in, p.Account, inserts)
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
func readOrders(ctx context.Context, from *stream, in *instrument, account uint64, inserts []record.Record) ([]*state, error) {
	all := make([]*state, len(inserts))
	return all, searchEach(ctx, len(all), func(ctx context.Context, i int) (err error) {
		all[i], err = readOrder(ctx, from, in, account, inserts[i].OrderInsert().OrderID, inserts[i].GlobalSeq-1, math.MaxUint64)
		return err
	})
}
