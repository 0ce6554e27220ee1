package account

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// group is a margin group: the instruments with the same MarginGroup. An account is charged only the larger of its long
// and short margins across the group.
type group struct {
	rows     rowIndex
	accounts []sides // by row; row 0 stays zero
	name     record.Symbol
	books    int   // instruments in the group
	floating int64 // scratch for Ledger.free
}

// of returns the margins of account i for a change.
func (g *group) of(i uint32) *sides {
	row := g.rows.get(i)
	if row == 0 {
		row, g.accounts = uint32(len(g.accounts)), append(g.accounts, sides{})
		g.rows.put(i, row)
	}
	return &g.accounts[row]
}

// sides holds an account's long margin in a group minus its short margin, in minor units. The difference is enough to
// calculate how the larger side changes.
type sides struct {
	positions lead
	all       lead // of positions and opening orders
}

// lead is a long margin minus a short margin.
type lead int64

// growth returns the increase of the larger side if margin is added to one side. It has no branch, because neither the
// side nor the sign of the lead is predictable.
func (l lead) growth(side record.Side, margin int64) int64 {
	own := int64(l) * sign(side)
	return max(own+margin, 0) - max(own, 0)
}

// add adds margin to one side, and returns the increase of the larger side.
func (l *lead) add(side record.Side, margin int64) int64 {
	more := l.growth(side, margin)
	*l += lead(margin * sign(side))
	return more
}

// sign returns 1 for Buy, the long side, and −1 for Sell.
func sign(side record.Side) int64 { return int64(record.Buy+record.Sell) - 2*int64(side) }

// tie adds to the margin of an account's position in an instrument. Buy is the long side, Sell the short side.
func (l *Ledger) tie(b *book, i uint32, side record.Side, margin int64) {
	all, positions := margin, margin
	if b.group != nil {
		s := b.group.of(i)
		all, positions = s.all.add(side, margin), s.positions.add(side, margin)
	}
	a := l.accounts.Edit(i)
	a.Margin += positions
	a.FrozenMargin += all - positions
	l.owners.add(i, all)
}

// untie frees the margin of an account's position.
func (l *Ledger) untie(b *book, i uint32) {
	p := l.edit(b, i)
	l.tie(b, i, record.Buy, -p.Long.Margin)
	l.tie(b, i, record.Sell, -p.Short.Margin)
	p.Long.Margin, p.Short.Margin = 0, 0
}

// Regroup moves the instrument's margins to another group if its terms name a new one. The instrument must have no live
// opening orders.
func (l *Ledger) Regroup(instrument int) {
	b := l.books[instrument]
	g := l.groupOf(b.terms)
	if g == b.group {
		return
	}
	for _, e := range b.entries {
		l.untie(b, e.account)
	}
	l.join(b, g)
	l.remarginAll(b)
}

// Commits returns the fall in available funds, in minor units, if d is frozen in place of old, which may be nil.
func (l *Ledger) Commits(instrument int, d, old *order.Order) int64 {
	margin, fee := d.FrozenMargin, d.FrozenFee
	if old != nil {
		margin, fee = margin-old.FrozenMargin, fee-old.FrozenFee
	}
	if g := l.books[instrument].group; g != nil {
		margin = g.accounts[g.rows.get(d.AccountIndex)].all.growth(d.Side, margin)
	}
	return margin + fee
}

// groupOf returns the group of an instrument with these terms, nil for none.
func (l *Ledger) groupOf(terms *order.Instrument) *group {
	if terms.MarginGroup == (record.Symbol{}) || terms.PaidInFull() {
		return nil
	}
	g := l.groups[terms.MarginGroup]
	if g == nil {
		g = &group{name: terms.MarginGroup, accounts: make([]sides, 1)}
		l.groups[g.name] = g
	}
	return g
}

// join moves a book to g, which may be nil. It forgets a group that is left without an instrument.
func (l *Ledger) join(b *book, g *group) {
	if g != nil {
		g.books++
	}
	if old := b.group; old != nil {
		if old.books--; old.books == 0 {
			delete(l.groups, old.name)
		}
	}
	b.group = g
}
