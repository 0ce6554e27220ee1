package account

const (
	// widePositions is the number of positions from which an account's floating losses are worth keeping.
	widePositions = 256
	// changesMax bounds wideLosses.changed. At the bound all is forgotten, and added up again when it is needed.
	changesMax = 1 << 16
)

// wideLosses keeps the floating losses of accounts with many positions, so that an order of a market maker visits only
// the instruments that have changed since its last one. No decision depends on whether they are kept.
type wideLosses struct {
	on        bool
	visited   int                // positions, by the last call of free
	byAccount map[uint32]*losses // nil while changes are not noted
	changed   []*book
}

// losses are an account's floating losses without netting and without profits, so they are never understated.
type losses struct {
	sum       int64 // of byBook, at most 0
	byBook    map[*book]int64
	positions int
	seen      int // of wideLosses.changed
}

// KeepLosses makes Affords quick for accounts with many positions. From then on, an instrument's price may change only
// together with a position in it, as in a fill or a settlement.
func (l *Ledger) KeepLosses() { l.wide.on = true }

func (w *wideLosses) note(b *book) {
	if w.byAccount == nil {
		return
	}
	if w.changed = append(w.changed, b); len(w.changed) == changesMax {
		w.forget()
	}
}

func (w *wideLosses) forget() { w.byAccount, w.changed = nil, nil }

// Affords reports whether amount is at most Spendable.
func (l *Ledger) Affords(instrument int, i uint32, prices []int64, amount int64) bool {
	w := &l.wide
	kept := w.byAccount[i]
	if kept != nil && l.books[instrument].quote == nil && amount <= l.accounts.Get(i).Available()+l.renew(kept, i, prices) {
		return true
	}
	w.visited = 0
	spendable := l.Spendable(instrument, i, prices)
	if kept == nil && w.on && w.visited >= widePositions {
		if w.byAccount == nil {
			w.byAccount = make(map[uint32]*losses)
		}
		w.byAccount[i] = new(losses)
	}
	return amount <= spendable
}

// renew brings an account's losses up to date, and returns their sum.
func (l *Ledger) renew(kept *losses, i uint32, prices []int64) int64 {
	if news := l.wide.changed[kept.seen:]; len(news) < kept.positions {
		for _, b := range news {
			kept.set(b, l.peek(b, i), prices[l.indexOf[b.id]])
		}
	} else {
		*kept = losses{byBook: make(map[*book]int64)}
		for n, p := range l.held(i) {
			kept.set(l.books[n], p, prices[n])
			kept.positions++
		}
	}
	kept.seen = len(l.wide.changed)
	return kept.sum
}

func (k *losses) set(b *book, p *Position, price int64) {
	if loss, before := min(0, b.floating(p, b.terms.Turnover(price))), k.byBook[b]; loss != before {
		k.sum, k.byBook[b] = k.sum+loss-before, loss
	}
}
