package watch

import (
	"context"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// searchRecordsMax bounds the records that Named reads.
const searchRecordsMax = 500_000

// ErrTooMany says that an account has more records than Named reads.
var ErrTooMany = fmt.Errorf("the account has over %d records in the instrument: give the order's number, or query the lake", searchRecordsMax)

// Named searches an instrument's shard for the account's latest order, amend or cancel with a client order id. It returns
// the order's id, or 0.
func (h *Hub) Named(ctx context.Context, instrument string, account, clientID uint64) (id uint64, err error) {
	symbol, err := record.MakeSymbol(instrument)
	if err != nil {
		return 0, err
	}
	read := 0
	err = h.config.Storage.Get(ctx, symbol, client.ByID{Account: account, Limit: searchRecordsMax + 1}, client.Replica{}, func(rs []record.Record) error {
		for i := range rs {
			if r := requestOf(&rs[i]); r.clientID == clientID {
				id = r.order
			}
		}
		read += len(rs)
		return nil
	})
	if read > searchRecordsMax {
		return 0, ErrTooMany
	}
	return id, err
}

// request has the ids in the record of an order, amend or cancel.
type request struct{ account, order, clientID uint64 }

func requestOf(r *record.Record) request {
	switch r.Type {
	case record.TypeOrderInsert, record.TypeOrderTriggered:
		b := r.OrderInsert()
		return request{b.Account, b.OrderID, b.ClientOrderID}
	case record.TypeOrderAmend:
		b := r.OrderAmend()
		return request{b.Account, b.OrderID, b.ClientOrderID}
	case record.TypeOrderCancel:
		b := r.OrderCancel()
		return request{b.Account, b.OrderID, b.ClientOrderID}
	}
	return request{}
}
