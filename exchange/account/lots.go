package account

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Lots are lots of a position that were opened one after the other at the same price.
type Lots struct {
	Volume int64 // lots
	Cost   int64 // minor units
}

// Holder identifies one side of an account's position: Buy for long, Sell for short. Account is an index.
type Holder struct {
	Account uint32
	Side    record.Side
}

// Opened lists the lots opened in an instrument since the last settlement, oldest first. It is kept only for FIFO
// costing (CostByLot). Older lots all cost the settlement price.
type Opened map[Holder][]Lots

// lotsMax bounds the entries of a Holder. Further lots are merged into the last entry, at their average cost.
const lotsMax = 1 << 13

// add appends volume lots that cost lot minor units each.
func (o Opened) add(to Holder, volume, lot int64) {
	lots := o[to]
	if n := len(lots); n > 0 && (n == lotsMax || lots[n-1].Cost == lot*lots[n-1].Volume) {
		lots[n-1].Volume, lots[n-1].Cost = lots[n-1].Volume+volume, lots[n-1].Cost+lot*volume
		return
	}
	o[to] = append(lots, Lots{volume, lot * volume})
}

func (b *book) open(to Holder, volume, lot int64) {
	if b.opened == nil {
		b.opened = Opened{}
	}
	b.touch(to)
	b.opened.add(to, volume, lot)
}

// take removes the oldest lots, of which there must be enough, and returns their cost.
func (o Opened) take(from Holder, volume int64) (cost int64) {
	lots := o[from]
	for volume > 0 {
		oldest := &lots[0]
		n := min(volume, oldest.Volume)
		part := order.Part(oldest.Cost, n, oldest.Volume)
		oldest.Volume, oldest.Cost = oldest.Volume-n, oldest.Cost-part
		volume, cost = volume-n, cost+part
		if oldest.Volume == 0 {
			lots = lots[1:]
		}
	}
	if len(lots) == 0 {
		delete(o, from)
	} else {
		o[from] = lots
	}
	return cost
}

// Opened returns a copy of an instrument's Opened, or nil if it has none.
func (l *Ledger) Opened(instrument int) Opened {
	all := maps.Clone(l.books[instrument].opened)
	for of, lots := range all {
		all[of] = slices.Clone(lots)
	}
	return all
}

// ReadOpened begins to copy an instrument's Opened as it is now, in steps between which the ledger may change. Call step
// until it returns false; a call copies whole holders until it has n entries. A holder who came later may get a nil
// list. Both results are nil if no lots are open.
func (l *Ledger) ReadOpened(instrument int) (copied Opened, step func(n int) (more bool)) {
	b := l.books[instrument]
	if len(b.opened) == 0 {
		return nil, nil
	}
	from, to := b.opened, &Opened{}
	holders := reflect.ValueOf(from).MapRange() // a range loop that can be resumed
	b.copies = append(b.copies, to)
	return *to, func(n int) bool {
		for n > 0 {
			if !holders.Next() {
				b.copies = slices.DeleteFunc(b.copies, func(c *Opened) bool { return c == to })
				return false
			}
			of := holders.Key().Interface().(Holder)
			to.copyOnce(from, of)
			n -= 1 + len(from[of])
		}
		return true
	}
}

func (o Opened) copyOnce(from Opened, of Holder) {
	if _, copied := o[of]; !copied {
		o[of] = slices.Clone(from[of])
	}
}

// touch precedes a change of a holder's lots.
func (b *book) touch(of Holder) {
	for _, c := range b.copies {
		c.copyOnce(b.opened, of)
	}
}

// forgetOpened leaves the lots to the copies that are under way.
func (b *book) forgetOpened() {
	if len(b.opened) > 0 || len(b.copies) > 0 {
		b.opened, b.copies = Opened{}, nil
	}
}

var errLots = errors.New("the opened lots do not add up to today's position")

// restoreOpened sets b.opened, and checks that it agrees with today's positions.
func (l *Ledger) restoreOpened(b *book, from Opened) error {
	b.opened = nil
	if !b.terms.CostByLot {
		return nil
	}
	b.opened = Opened{}
	for of, lots := range from {
		if len(lots) > 0 && b.rows.get(of.Account) == 0 {
			return fmt.Errorf("account no. %d: %w", of.Account, errLots)
		}
	}
	for e, p := range l.scan(b) {
		for _, side := range []record.Side{record.Buy, record.Sell} {
			i, today := e.account, &p.Holding(side, record.Open).Today
			of, sum := Holder{i, side}, Lots{}
			for _, lots := range from[of] {
				if lots.Volume <= 0 || lots.Volume > today.Volume {
					return fmt.Errorf("account no. %d: %w", i, errLots)
				}
				sum.Volume, sum.Cost = sum.Volume+lots.Volume, sum.Cost+lots.Cost
			}
			if sum != (Lots{today.Volume, today.Cost}) {
				return fmt.Errorf("account no. %d: %w", i, errLots)
			}
			if today.Volume > 0 {
				b.opened[of] = slices.Clone(from[of])
			}
		}
	}
	return nil
}
