package account

import (
	"fmt"
	"iter"
)

// RestorePositions sets the positions in a new instrument, which must come ascending by account index. It takes lots,
// costs, realised profit and fees from positions, and recalculates margins and worth. lotWorth and opened are the
// results of Ledger.LotWorth and Ledger.Opened.
func (l *Ledger) RestorePositions(instrument int, lotWorth int64, positions iter.Seq2[uint32, *Position], opened Opened) error {
	b := l.books[instrument]
	if lotWorth < b.terms.LotWorth() {
		return fmt.Errorf("a lot is worth %d, by the terms %d or more", lotWorth, b.terms.LotWorth())
	}
	b.lotWorth = lotWorth
	next := uint32(0)
	for i, from := range positions {
		if i < next || i >= l.accounts.Len() {
			return fmt.Errorf("the position of account number %d of %d is out of order", i, l.Len())
		}
		if next = i + 1; from.Unused() {
			continue
		}
		a, p := l.accounts.Edit(i), l.edit(b, i)
		p.Realised, p.Fees = from.Realised, from.Fees
		for _, h := range []struct{ from, to *Holding }{{&from.Long, &p.Long}, {&from.Short, &p.Short}} {
			if h.from.Today.Volume < 0 || h.from.History.Volume < 0 {
				return fmt.Errorf("account %d has a negative position", a.ID)
			}
			h.to.Today = Leg{Volume: h.from.Today.Volume, Cost: h.from.Today.Cost}
			h.to.History = Leg{Volume: h.from.History.Volume, Cost: h.from.History.Cost}
			l.remargin(b, i, p, h.to)
		}
		a.Worth += p.lots() * lotWorth
		l.note(b, i)
	}
	l.Pool(instrument)
	return l.restoreOpened(b, opened)
}
