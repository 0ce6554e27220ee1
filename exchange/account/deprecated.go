package account

// BelowZero returns the ids of the accounts whose available money is negative.
//
// Deprecated: Use [Ledger.CloseOuts].
func (l *Ledger) BelowZero() (ids []uint64) {
	for i := range l.accounts.Len() {
		if a := l.accounts.Get(i); a.Available() < 0 {
			ids = append(ids, a.ID)
		}
	}
	return ids
}

// Positions returns a copy of all positions in an instrument, by account index.
//
// Deprecated: Use [View.Positions], which takes no memory for accounts without a position.
func (l *Ledger) Positions(instrument int) []Position {
	all := make([]Position, l.Len())
	for e, p := range l.scan(l.books[instrument]) {
		all[e.account] = *p
	}
	return all
}

// Assets returns a copy of all assets, with their amounts by account index.
//
// Deprecated: Use [View.Assets], which takes no memory for accounts that own nothing.
func (l *Ledger) Assets() []Asset {
	v := l.View()
	all := v.Assets()
	for n := range all {
		all[n].Amounts, all[n].Sparse = Dense(all[n].Sparse, l.Len()), nil
	}
	return all
}

// Restore is RestorePositions for positions by account index.
//
// Deprecated: Use [Ledger.RestorePositions].
func (l *Ledger) Restore(instrument int, lotWorth int64, positions []Position, opened Opened) error {
	return l.RestorePositions(instrument, lotWorth, Rows(positions, nil), opened)
}
