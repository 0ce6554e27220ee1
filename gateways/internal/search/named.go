package search

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
)

// Request has the ids in the record of an order, amend or cancel.
type Request struct{ Account, Order, ClientID uint64 }

// RequestOf returns the ids in a record, or zeros if it is of another type.
func RequestOf(r *record.Record) Request {
	switch r.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered:
		b := r.OrderInsert()
		return Request{b.Account, b.OrderID, b.ClientOrderID}
	case record.TypeOrderAmend:
		b := r.OrderAmend()
		return Request{b.Account, b.OrderID, b.ClientOrderID}
	case record.TypeOrderCancel:
		b := r.OrderCancel()
		return Request{b.Account, b.OrderID, b.ClientOrderID}
	}
	return Request{}
}

// Named searches an account's last records for its latest order, amend or cancel with a client order id. It returns the
// order's id, or 0 if no record has it. It fails with ErrTooMany or rpcerr.ErrTrimmed if an older record may have it.
func (s *Stream) Named(ctx context.Context, account, clientID uint64, recordsMax int) (id uint64, err error) {
	err = s.Backward(ctx, Filter{Account: account}, 1, End, func(one *record.Record) error {
		if r := RequestOf(one); r.ClientID == clientID {
			id = r.Order
			return ErrEnough
		}
		if recordsMax--; recordsMax == 0 {
			return ErrTooMany
		}
		return nil
	})
	if id == 0 && err == nil {
		err = s.Trimmed()
	}
	return id, err
}
