package account

import (
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// group is a margin group: the instruments with the same MarginGroup. An account is charged only the larger of its long
// and short margins across the group.
//
// Invariant: len(accounts) == len(Ledger.accounts).
type group struct {
	name     record.Symbol
	accounts []sides // by account index
	floating int64   // scratch for Ledger.free
}

// sides are the margins of an account in a group, in minor units: long, then short.
type sides struct {
	held   [2]int64 // of positions
	frozen [2]int64 // of opening orders
}

// growth returns the increase of the larger side, counting orders as filled, if margin is added to one side.
func (s *sides) growth(side record.Side, margin int64) int64 {
	n := (side - record.Buy) & 1
	return growth(s.held[n]+s.frozen[n]-s.held[n^1]-s.frozen[n^1], margin)
}

// growth returns the increase of max(a, b) when more is added to a, given lead = a − b. It has no branch, because the
// sign of lead is unpredictable.
func growth(lead, more int64) int64 {
	after := lead + more
	return after&^(after>>63) - lead&^(lead>>63)
}

// tie adds to an account's margins in an instrument: held for positions, frozen for opening orders. Buy is the long
// side, Sell the short side.
func (l *Ledger) tie(b *book, i uint32, side record.Side, held, frozen int64) {
	a := &l.accounts[i]
	if b.group != nil {
		s := &b.group.accounts[i]
		n := (side - record.Buy) & 1
		all, positions := s.growth(side, held+frozen), growth(s.held[n]-s.held[n^1], held)
		s.held[n] += held
		s.frozen[n] += frozen
		held, frozen = positions, all-positions
	}
	a.Margin += held
	a.FrozenMargin += frozen
	l.owners.add(i, held+frozen)
}

// untie frees the margin of an account's position.
func (l *Ledger) untie(b *book, i uint32) {
	p := &b.positions[i]
	l.tie(b, i, record.Buy, -p.Long.Margin, 0)
	l.tie(b, i, record.Sell, -p.Short.Margin, 0)
	p.Long.Margin, p.Short.Margin = 0, 0
}

// Regroup moves the instrument's margins to another group if its terms name a new one. The instrument must have no live
// opening orders.
func (l *Ledger) Regroup(instrument int) {
	b := &l.books[instrument]
	g := l.groupOf(b.terms)
	if g == b.group {
		return
	}
	for i := range b.positions {
		l.untie(b, uint32(i))
	}
	b.group = g
	l.dropGroups()
	l.remarginAll(b)
}

// Commits returns the fall in available funds, in minor units, if d is frozen in place of old, which may be nil.
func (l *Ledger) Commits(instrument int, d, old *order.Order) int64 {
	margin, fee := d.FrozenMargin, d.FrozenFee
	if old != nil {
		margin, fee = margin-old.FrozenMargin, fee-old.FrozenFee
	}
	if g := l.books[instrument].group; g != nil {
		margin = g.accounts[d.AccountIndex].growth(d.Side, margin)
	}
	return margin + fee
}

// groupOf returns the group of an instrument with these terms, nil for none.
func (l *Ledger) groupOf(terms *order.Instrument) *group {
	if terms.MarginGroup == (record.Symbol{}) || terms.PaidInFull() {
		return nil
	}
	for _, g := range l.groups {
		if g.name == terms.MarginGroup {
			return g
		}
	}
	g := &group{name: terms.MarginGroup, accounts: make([]sides, len(l.accounts), cap(l.accounts))}
	l.groups = append(l.groups, g)
	return g
}

// dropGroups forgets groups without an instrument.
func (l *Ledger) dropGroups() {
	l.groups = slices.DeleteFunc(l.groups, func(g *group) bool {
		return !slices.ContainsFunc(l.books, func(b book) bool { return b.group == g })
	})
}
