package sidecar

import (
	"sync"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
)

// pooledEntriesMax is the most entries of a request whose room is kept for another.
const pooledEntriesMax = 1 << 13

// room holds the entries of one request. It can be reused, because the writer keeps no entry.
type room struct {
	entries []ch.Entry // of all transactions, in order; they point into the slabs
	data    wire.Texts

	trades    wire.Slab[ch.Trade]
	orders    wire.Slab[ch.Order]
	amends    wire.Slab[ch.Amend]
	cancels   wire.Slab[ch.Cancel]
	updates   wire.Slab[ch.AccountUpdate]
	accounts  wire.Slab[ch.Account]
	transfers wire.Slab[ch.Deposit]
	balances  wire.Slab[ch.Balance]
}

var rooms = sync.Pool{New: func() any { return &room{data: wire.Texts{Large: true}} }}

func (r *room) release() {
	if len(r.entries) > pooledEntriesMax {
		return
	}
	for _, s := range []interface{ Reuse() }{&r.trades, &r.orders, &r.amends, &r.cancels, &r.updates, &r.accounts, &r.transfers, &r.balances} {
		s.Reuse()
	}
	clear(r.entries)
	r.entries = r.entries[:0]
	rooms.Put(r)
}
