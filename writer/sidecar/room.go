package sidecar

import (
	"sync"

	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/writer"
)

// pooledEntriesMax is the most entries of a request whose room is kept for another.
const pooledEntriesMax = 1 << 13

// room holds the entries of one request. It can be reused, because the writer keeps no entry.
type room struct {
	entries []entry // of all transactions, in order; they point into the slabs
	data    wire.Texts
	keys    []string // of one event's fields
	packed  []byte

	trades    wire.Slab[tradeEntry]
	orders    wire.Slab[orderEntry]
	amends    wire.Slab[amendEntry]
	cancels   wire.Slab[cancelEntry]
	updates   wire.Slab[accountUpdateEntry]
	accounts  wire.Slab[writer.Account]
	transfers wire.Slab[depositEntry]
	balances  wire.Slab[balanceEntry]

	adjustments wire.Slab[adjustmentEntry]
	settlements wire.Slab[settlementEntry]
	delistings  wire.Slab[writer.Delisting]
	rejections  wire.Slab[rejectionEntry]
	states      wire.Slab[writer.TradingState]
	others      wire.Slab[writer.Other]
}

var rooms = sync.Pool{New: func() any { return &room{data: wire.Texts{Large: true}} }}

func (r *room) release() {
	if len(r.entries) > pooledEntriesMax {
		return
	}
	for _, s := range []interface{ Reuse() }{
		&r.trades, &r.orders, &r.amends, &r.cancels, &r.updates, &r.accounts, &r.transfers, &r.balances, &r.adjustments, &r.settlements, &r.delistings,
		&r.rejections, &r.states, &r.others,
	} {
		s.Reuse()
	}
	clear(r.entries)
	r.entries = r.entries[:0]
	rooms.Put(r)
}
