// Package frozen computes the funds that orders freeze.
package frozen

import (
	"github.com/countinghouse/countinghouse/exchange/account"
	"github.com/countinghouse/countinghouse/exchange/matching"
	"github.com/countinghouse/countinghouse/exchange/order"
)

// Price sets the margin and fee that d freezes for its Remaining lots. Both are calculated per lot, at d's worst price:
// the price farthest from zero that it can trade at.
func Price(d *order.Order, b *matching.Book, t *order.Instrument) { At(d, t, b.Farthest(d, t)) }

// At is Price for a caller that already knows the worst price, in ticks.
func At(d *order.Order, t *order.Instrument, worst int64) {
	d.FrozenMargin = t.LotMargin(d.Side, d.Offset, worst) * d.Remaining
	d.FrozenFee = t.LotFee(d.Offset, worst) * d.Remaining
}

// Recompute recomputes the frozen funds of a book's orders when an auction starts or ends. For each order o whose
// amounts change, it calls covered with d, a copy of o with the new amounts. If covered returns false, the order stays
// unchanged and is returned in short. undo reverts all changes.
func Recompute(l *account.Ledger, instrument int, b *matching.Book, t *order.Instrument, covered func(d, o *order.Order) bool) (short []*order.Order, undo func()) {
	type amounts struct {
		of          *order.Order
		margin, fee int64
	}
	var before []amounts
	for _, o := range b.All() {
		d := *o
		switch Price(&d, b, t); {
		case d == *o:
		case !covered(&d, o):
			short = append(short, o)
		default:
			b.Touch(o)
			before = append(before, amounts{o, o.FrozenMargin, o.FrozenFee})
			l.Refreeze(instrument, o, d.FrozenMargin, d.FrozenFee)
		}
	}
	return short, func() {
		for _, a := range before {
			l.Refreeze(instrument, a.of, a.margin, a.fee)
		}
	}
}
