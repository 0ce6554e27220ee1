package account

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Settle marks every position in the instrument to price. It realises the floating
// profit, turns today's positions into history, and sets the cost of all lots to price.
// No order may be live in the instrument, and its terms must already have the next
// day's limits.
func (l *Ledger) Settle(instrument int, price int64) {
	b := l.books[instrument]
	more, kept := b.terms.LotWorth()-b.lotWorth, b.entries[:0]
	for e, p := range l.scan(b) {
		if p.Unused() {
			l.freeRow(b, e)
			continue
		}
		kept = append(kept, e)
		l.accounts.Edit(e.account).Worth += p.lots() * more
		if !p.Empty() {
			l.settle(b, e, price)
		}
	}
	b.entries, b.lotWorth = kept, b.lotWorth+more
	b.forgetOpened()
}

// CloseAll closes every position in the instrument at a value of lot minor units per lot. The instrument must have no
// live orders.
func (l *Ledger) CloseAll(instrument int, lot int64) {
	b := l.books[instrument]
	for _, e := range b.entries {
		i, p := e.account, l.positions.Edit(e.row)
		if p.Empty() {
			continue
		}
		a, profit := l.accounts.Edit(i), b.profit(p, lot)
		p.Realised = tally(p.Realised, profit)
		a.Balance += profit
		l.untie(b, i)
		a.Worth -= p.lots() * b.lotWorth
		p.Long, p.Short = Holding{}, Holding{}
		l.note(b, i)
	}
	l.wide.note(b)
	clear(b.pool)
	b.forgetOpened()
}

// profit returns the position's gain if one lot is worth lot minor units.
func (b *book) profit(p *Position, lot int64) int64 {
	return p.Floating(lot)
}

// CheckSettle reports whether all balances would stay within BalanceBound after a settlement. If not, it returns the
// first account beyond the bound and its balance. lots has one lot's value in minor units, by instrument index.
func (l *Ledger) CheckSettle(lots []int64) (id uint64, balance int64, ok bool) {
	for i := range l.accounts.Len() {
		balance = l.accounts.Get(i).Balance
		for n, p := range l.held(i) {
			balance += p.Floating(lots[n])
		}
		if balance > BalanceBound || balance < -BalanceBound {
			return l.accounts.Get(i).ID, balance, false
		}
	}
	return 0, 0, true
}

// PriceMax returns the largest absolute price, in ticks, at which no account's Worth exceeds order.MaxAmount. The last
// settlement price is always within it.
func (l *Ledger) PriceMax(instrument int) int64 {
	t := l.books[instrument].terms
	return l.WorthLimit(instrument) / t.TickValue / t.Sides()
}

// WorthLimit returns the highest LotWorth of the instrument at which no
// account's Worth exceeds order.MaxAmount.
func (l *Ledger) WorthLimit(instrument int) int64 {
	b := l.books[instrument]
	limit := int64(order.MaxAmount)
	if b.quote != nil { // its lots are not part of any Worth
		return limit
	}
	for e, p := range l.scan(b) {
		if lots := p.lots(); lots > 0 {
			limit = min(limit, (order.MaxAmount-l.accounts.Get(e.account).Worth+lots*b.lotWorth)/lots)
		}
	}
	return limit
}

// Strained returns the first account with lots in the instrument whose balance
// is beyond BalanceBound, 0 for none.
func (l *Ledger) Strained(instrument int) (id uint64) {
	b := l.books[instrument]
	for e, p := range l.scan(b) {
		a := l.accounts.Get(e.account)
		if p.lots() > 0 && (a.Balance > BalanceBound || a.Balance < -BalanceBound) {
			return a.ID
		}
	}
	return 0
}

// revalue sets what one lot adds to Account.Worth.
func (l *Ledger) revalue(b *book, lotWorth int64) {
	more := lotWorth - b.lotWorth
	if more == 0 {
		return
	}
	b.lotWorth = lotWorth
	for e, p := range l.scan(b) {
		l.accounts.Edit(e.account).Worth += p.lots() * more
	}
}

func (l *Ledger) settle(b *book, e entry, price int64) {
	a, p := l.accounts.Edit(e.account), l.positions.Edit(e.row)
	lot := b.terms.Turnover(price)
	profit := p.Floating(lot)
	p.Realised = tally(p.Realised, profit)
	a.Balance += profit
	for _, h := range []*Holding{&p.Long, &p.Short} {
		h.History = Leg{Volume: h.Volume(), Cost: lot * h.Volume()}
		h.Today = Leg{}
		l.remargin(b, e.account, p, h)
	}
}

// Reworth returns what one lot will add to Account.Worth if the instrument's terms change.
func (l *Ledger) Reworth(instrument int, terms *order.Instrument) int64 {
	b := l.books[instrument]
	return max(b.lotWorth/b.sides*max(b.sides, terms.Sides()), terms.LotWorth())
}

// Remargin recalculates all margins in the instrument, and the worth of its lots, after its terms have changed.
func (l *Ledger) Remargin(instrument int) {
	b := l.books[instrument]
	l.revalue(b, l.Reworth(instrument, b.terms))
	b.sides = b.terms.Sides()
	l.Regroup(instrument)
	l.remarginAll(b)
}

func (l *Ledger) remarginAll(b *book) {
	for _, e := range b.entries {
		p := l.positions.Edit(e.row)
		l.remargin(b, e.account, p, &p.Long)
		l.remargin(b, e.account, p, &p.Short)
	}
}

// CloseOut is an account whose free funds are negative: it must be closed out.
type CloseOut struct {
	ID   uint64
	Free int64 // minor units, below zero
}

// CloseOuts returns up to limit accounts with negative free funds at the given prices, in the order of their opening,
// and whether there are more. The list starts after the account with the id after, or at the first account if after is
// 0. ok is false if that account is not open. It may scan all accounts.
func (l *Ledger) CloseOuts(prices []int64, after uint64, limit int) (list []CloseOut, more, ok bool) {
	return l.CloseOutsAt(func(int) []int64 { return prices }, after, limit)
}

// CloseOutsAt is CloseOuts that asks for the prices before each account. prices gets the number of positions of the
// account before, and may change the ledger.
func (l *Ledger) CloseOutsAt(prices func(visited int) []int64, after uint64, limit int) (list []CloseOut, more, ok bool) {
	from, ok := l.Find(after)
	if ok {
		from++
	} else if after != 0 {
		return nil, false, false
	}
	for i, visited := from, 0; i < l.accounts.Len(); i++ {
		now := prices(visited)
		l.wide.visited = 0
		free := l.Free(i, now)
		visited = l.wide.visited
		switch {
		case free >= 0:
		case len(list) == limit:
			return list, true, true
		default:
			list = append(list, CloseOut{l.accounts.Get(i).ID, free})
		}
	}
	return list, false, true
}

// Free returns how much account i may still commit: its available funds less floating losses at the given prices
// (ticks, by instrument index). Losses are taken per instrument, or netted within a margin group. An instrument's terms
// can say that losses do not count, or that profits count too.
func (l *Ledger) Free(i uint32, prices []int64) int64 { return l.free(i, prices, true) }

// Withdrawable is Free without floating profits, which cannot be withdrawn until they are realised.
func (l *Ledger) Withdrawable(i uint32, prices []int64) int64 { return l.free(i, prices, false) }

func (l *Ledger) free(i uint32, prices []int64, profits bool) int64 {
	free := l.accounts.Get(i).Available()
	for instrument, p := range l.held(i) {
		l.wide.visited++
		b := l.books[instrument]
		floating := b.floating(p, b.terms.Turnover(prices[instrument]))
		switch {
		case b.terms.Floating == record.FloatingNone:
		case b.terms.Floating == record.FloatingBoth && profits:
			free += floating
		case b.group != nil:
			b.group.floating += floating
			l.netted = append(l.netted, b.group)
		default:
			free += min(0, floating)
		}
	}
	for _, g := range l.netted { // a group that is listed again adds nothing
		free += min(0, g.floating)
		g.floating = 0
	}
	l.netted = l.netted[:0]
	return free
}

// floating is Position.Floating, except for long lots that were paid in full. Their margin already covers a fall to
// zero, so only a price below zero counts as a loss.
func (b *book) floating(p *Position, lot int64) int64 {
	if !b.terms.PaidInFull() {
		return p.Floating(lot)
	}
	long := lot*p.Long.Volume() - p.Long.Cost()
	if long < 0 {
		long = min(0, lot*p.Long.Volume())
	}
	return long + p.Short.Cost() - lot*p.Short.Volume()
}
