package account

import "github.com/countinghouse/countinghouse/record"

// Update writes the account's state and its position in the instrument into the body of
// an AccountUpdate. It does not touch the header.
func (l *Ledger) Update(instrument int, i uint32, r *record.AccountUpdate) {
	b := l.books[instrument]
	a, p := l.accounts.Get(i), l.peek(b, i)
	r.Account, r.Balance, r.Frozen, r.Margin = a.ID, a.Balance, a.Frozen(), a.Margin
	r.LongToday, r.LongHistory = p.Long.Today.Volume, p.Long.History.Volume
	r.ShortToday, r.ShortHistory = p.Short.Today.Volume, p.Short.History.Volume
	r.Realised, r.Fees = p.Realised, p.Fees
	if b.base != nil {
		base := b.base.Of(i)
		r.LongToday, r.LongHistory = base.Balance, base.Locked
	}
	if b.quote != nil {
		quote := b.quote.Of(i)
		r.ShortToday, r.ShortHistory = quote.Balance, quote.Locked
	}
}
