package account

import (
	"cmp"
	"iter"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/internal/cow"
	"github.com/countinghouse/countinghouse/exchange/order"
)

// Row is the position or amount of the account with an index.
type Row[T any] struct {
	Account uint32
	Value   T
}

// Rows yields the values of rows with their accounts.
func Rows[T any](rows []Row[T]) iter.Seq2[uint32, *T] {
	return func(yield func(uint32, *T) bool) {
		for n := range rows {
			if !yield(rows[n].Account, &rows[n].Value) {
				return
			}
		}
	}
}

// View reads the accounts, positions and assets of a ledger, to copy them.
type View struct {
	accounts    cow.View[Account]
	positions   cow.View[Position]
	links       cow.View[link]
	first       cow.View[uint32]
	indexOf     []uint32
	instruments int
	assets      []assetView
}

type assetView struct {
	order.Asset
	amounts cow.View[Row[Amount]]
}

// View returns a view that is valid until the ledger changes.
func (l *Ledger) View() View {
	v := View{accounts: l.accounts.View, positions: l.positions.View, links: l.links.View, first: l.first.View, indexOf: l.indexOf, instruments: len(l.books)}
	for _, x := range l.assets {
		v.assets = append(v.assets, assetView{x.Asset, x.amounts.View})
	}
	return v
}

// Share returns a view that later changes do not reach, so another goroutine may read it. It copies no account and no
// position. Changes cost more until Unshare.
func (l *Ledger) Share() View {
	v := View{accounts: l.accounts.Share(), positions: l.positions.Share(), links: l.links.Share(), first: l.first.Share(), indexOf: slices.Clone(l.indexOf), instruments: len(l.books)}
	for _, x := range l.assets {
		v.assets = append(v.assets, assetView{x.Asset, x.amounts.Share()})
	}
	return v
}

// Unshare says that v, a result of Share, is no longer read.
func (l *Ledger) Unshare(v *View) {
	l.accounts.Unshare()
	l.positions.Unshare()
	l.links.Unshare()
	l.first.Unshare()
	for _, x := range l.assets[:len(v.assets)] {
		x.amounts.Unshare()
	}
}

// Accounts returns a copy of all accounts, by their indexes.
func (v *View) Accounts() []Account { return v.accounts.Slice() }

// Positions copies each instrument's positions, ascending by account, into the empty list that of returns for it.
func (v *View) Positions(of func(instrument int) *[]Row[Position]) {
	counts := make([]uint32, v.instruments)
	v.each(func(instrument int, _ entry) { counts[instrument]++ })
	v.each(func(instrument int, e entry) {
		to := of(instrument)
		if *to == nil {
			*to = make([]Row[Position], 0, counts[instrument])
		}
		*to = append(*to, Row[Position]{e.account, *v.positions.Get(e.row)})
	})
}

// each visits all rows, account by account.
func (v *View) each(visit func(instrument int, e entry)) {
	for i := range v.first.Len() {
		first := *v.first.Get(i)
		for row, more := first, first != 0; more; more = row != first {
			k := v.links.Get(row)
			visit(int(v.indexOf[k.book]), entry{i, row})
			row = k.next
		}
	}
}

// Assets returns a copy of all assets.
func (v *View) Assets() []Asset {
	all := make([]Asset, len(v.assets))
	for n := range v.assets {
		rows := slices.DeleteFunc(v.assets[n].amounts.Slice(), func(r Row[Amount]) bool { return r.Value == Amount{} })
		slices.SortFunc(rows, func(a, b Row[Amount]) int { return cmp.Compare(a.Account, b.Account) })
		all[n] = Asset{Asset: v.assets[n].Asset, Amounts: rows}
	}
	return all
}
