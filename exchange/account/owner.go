package account

import (
	"github.com/countinghouse/countinghouse/record"
)

// owners adds up the margins of each participant's accounts. Most ledgers have no owners.
//
// Invariant: for n > 0, margin[n] is the sum of Margin and FrozenMargin over the accounts i with of[i] == n. margin[0]
// is meaningless.
type owners struct {
	of     []uint32 // owner number by account index; 0 or past the end for no owner
	margin []int64  // minor units
	names  map[record.Symbol]uint32
}

// pooled holds, by owner number, the long and short lots in one instrument, held or in live opening orders. Owner 0 is
// meaningless. It is nil unless the terms have record.PooledLimit.
type pooled map[ownerSide]int64

type ownerSide struct{ owner, side uint32 }

// pool adds lots to the total of the account's owner: long for Buy, short for Sell.
func (l *Ledger) pool(b *book, i uint32, side record.Side, lots int64) {
	if l.pools && b.pool != nil { // rare; the check must be cheap
		b.pool[ownerSide{l.owners.get(i), uint32(side)}] += lots
	}
}

// get returns the number of the owner of account i, 0 for none.
func (o *owners) get(i uint32) uint32 {
	if int(i) < len(o.of) {
		return o.of[i]
	}
	return 0
}

// Pool recalculates each owner's lots in an instrument, if its terms have record.PooledLimit.
func (l *Ledger) Pool(instrument int) {
	b := l.books[instrument]
	b.pool = nil
	if !b.terms.Options.Has(record.PooledLimit) {
		return
	}
	b.pool, l.pools = pooled{}, true
	for e, p := range l.scan(b) {
		l.pool(b, e.account, record.Buy, p.Long.Volume()+p.Long.Opening)
		l.pool(b, e.account, record.Sell, p.Short.Volume()+p.Short.Opening)
	}
}

// Pools reports whether any instrument has had a pooled position limit, which needs the owners of all accounts.
func (l *Ledger) Pools() bool { return l.pools }

// Pooled returns the lots, held or on order, that the owner of account i has on one side of an instrument across all
// its accounts. ok is false if the instrument is not pooled or the account has no owner.
func (l *Ledger) Pooled(instrument int, i uint32, side record.Side) (lots int64, ok bool) {
	if !l.pools {
		return 0, false
	}
	b, owner := l.books[instrument], l.owners.get(i)
	if b.pool == nil || owner == 0 {
		return 0, false
	}
	return b.pool[ownerSide{owner, uint32(side)}], true
}

// Own assigns account i to an owner. An account never changes its owner.
func (l *Ledger) Own(i uint32, owner record.Symbol) {
	o := &l.owners
	if o.names == nil {
		o.names, o.margin = make(map[record.Symbol]uint32), make([]int64, 1)
	}
	n, known := o.names[owner]
	if !known {
		n = uint32(len(o.margin))
		o.names[owner], o.margin = n, append(o.margin, 0)
	}
	if missing := int(i) + 1 - len(o.of); missing > 0 {
		o.of = append(o.of, make([]uint32, missing)...)
	}
	if o.of[i] == 0 {
		o.of[i] = n
		o.margin[n] += l.accounts.Get(i).Margin + l.accounts.Get(i).FrozenMargin
	}
}

// OwnerMargin returns the margin of all of an owner's positions and opening orders, in minor units.
func (l *Ledger) OwnerMargin(owner record.Symbol) int64 {
	if n := l.owners.names[owner]; n != 0 {
		return l.owners.margin[n]
	}
	return 0
}

// add counts a change of an account's margin.
func (o *owners) add(i uint32, margin int64) {
	if int(i) < len(o.of) {
		o.margin[o.of[i]] += margin
	}
}
