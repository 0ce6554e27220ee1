package account

import "fmt"

// Restore sets the positions in an instrument that has no live orders, by account index. It takes lots, costs, realised
// profit and fees from positions, and recalculates margins and worth. lotWorth and opened are the results of
// Ledger.LotWorth and Ledger.Opened.
func (l *Ledger) Restore(instrument int, lotWorth int64, positions []Position, opened Opened) error {
	b := &l.books[instrument]
	if lotWorth < b.terms.LotWorth() {
		return fmt.Errorf("a lot is worth %d, by the terms %d or more", lotWorth, b.terms.LotWorth())
	}
	b.lotWorth = lotWorth
	for i := range positions {
		from, a, p := &positions[i], &l.accounts[i], &b.positions[i]
		p.Realised, p.Fees = from.Realised, from.Fees
		for _, h := range []struct{ from, to *Holding }{{&from.Long, &p.Long}, {&from.Short, &p.Short}} {
			if h.from.Today.Volume < 0 || h.from.History.Volume < 0 {
				return fmt.Errorf("account %d has a negative position", a.ID)
			}
			h.to.Today = Leg{Volume: h.from.Today.Volume, Cost: h.from.Today.Cost}
			h.to.History = Leg{Volume: h.from.History.Volume, Cost: h.from.History.Cost}
			l.remargin(b, uint32(i), h.to)
		}
		a.Worth += p.lots() * lotWorth
		l.note(instrument, uint32(i))
	}
	l.Pool(instrument)
	return b.restoreOpened(opened)
}
