package account

// BelowZero returns the ids of the accounts whose available money is negative.
//
// Deprecated: Use [Ledger.CloseOuts].
func (l *Ledger) BelowZero() (ids []uint64) {
	for i := range l.accounts {
		if a := &l.accounts[i]; a.Available() < 0 {
			ids = append(ids, a.ID)
		}
	}
	return ids
}
