package account

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/internal/cow"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// MaxAssets bounds the assets of one ledger. Assets are never removed, because accounts may still own them.
const MaxAssets = 2048

// Amount is what an account owns of an asset, in the asset's minor units.
//
// Invariant: 0 ≤ Locked ≤ Balance.
type Amount struct {
	Balance int64
	Locked  int64 // for live orders
}

// Free returns what the account can sell, spend or withdraw.
func (a Amount) Free() int64 { return a.Balance - a.Locked }

// Asset is what all accounts own of an asset other than the exchange's currency.
//
// Invariant: between two transactions, the sum of all balances is at most order.MaxAmount.
type Asset struct {
	order.Asset
	// Amounts are those of a copy, ascending by account.
	Amounts []Row[Amount]

	// A ledger's own asset has them here. Row 0 stays zero.
	amounts cow.Array[Row[Amount]]
	rows    rowIndex
	total   int64 // sum of all balances
}

// Of returns what account i owns.
func (x *Asset) Of(i uint32) (a Amount) {
	if row := x.rows.get(i); row != 0 {
		return x.amounts.Get(row).Value
	}
	if n, ok := slices.BinarySearchFunc(x.Amounts, i, func(r Row[Amount], i uint32) int { return cmp.Compare(r.Account, i) }); ok {
		a = x.Amounts[n].Value
	}
	return a
}

// All yields the amounts of a copy, ascending by account index. It may leave out accounts that own nothing.
func (x *Asset) All() iter.Seq2[uint32, *Amount] {
	return Rows(x.Amounts)
}

// Room returns how much can still be deposited.
func (x *Asset) Room() int64 { return order.MaxAmount - x.total }

// add changes the balance of account i, and returns it.
func (x *Asset) add(i uint32, amount int64) int64 {
	x.total += amount
	a := x.at(i)
	a.Balance += amount
	return a.Balance
}

// Move books a deposit or a withdrawal, depending on typ, and returns the new balance. The caller must have checked the
// amount.
func (x *Asset) Move(typ record.Type, i uint32, amount int64) int64 {
	if typ == record.TypeWithdraw {
		amount = -amount
	}
	return x.add(i, amount)
}

func (x *Asset) lock(i uint32, amount int64) { x.at(i).Locked += amount }

func (x *Asset) at(i uint32) *Amount {
	row := x.rows.get(i)
	if row == 0 {
		x.amounts.Extend(1)
		row = x.amounts.Append(Row[Amount]{i, x.Of(i)})
		x.rows.put(i, row)
	}
	return &x.amounts.Edit(row).Value
}

// Asset returns a base or quote asset by name, or nil.
func (l *Ledger) Asset(name record.Symbol) *Asset {
	for _, x := range l.assets {
		if x.Name == name {
			return x
		}
	}
	return nil
}

// Owned is what an account owns of one asset.
type Owned struct {
	order.Asset
	Amount
}

// Owned returns account i's balances in all assets other than the exchange's currency.
func (l *Ledger) Owned(i uint32) (owned []Owned) {
	for _, x := range l.assets {
		if a := x.Of(i); a != (Amount{}) {
			owned = append(owned, Owned{x.Asset, a})
		}
	}
	return owned
}

// RestoreAssets sets the asset balances of a ledger that has accounts and nothing else. Locked amounts are not
// restored: they follow from the live orders.
func (l *Ledger) RestoreAssets(all []Asset) error {
	for n := range all {
		if err := all[n].Name.Check(); err != nil {
			return fmt.Errorf("an asset: %w", err)
		}
		if l.Asset(all[n].Name) != nil { // perhaps with other decimals
			return fmt.Errorf("asset %s is there twice", all[n].Name)
		}
		x := l.asset(all[n].Asset)
		for i, a := range all[n].All() {
			if a.Balance < 0 || a.Balance > x.Room() || i >= l.accounts.Len() {
				return fmt.Errorf("account %d of %d can not have a balance of %d minor units of %s", i, l.Len(), a.Balance, x.Name)
			}
			if a.Balance > 0 {
				x.add(i, a.Balance)
			}
		}
	}
	return nil
}

// CheckLocked reports an account whose live orders lock more of an asset than it has.
func (l *Ledger) CheckLocked() error {
	for _, x := range l.assets {
		for row := range x.amounts.Len() {
			r := x.amounts.Get(row)
			if i, a := r.Account, r.Value; a.Free() < 0 {
				return fmt.Errorf("orders of account %d lock %d minor units of %s, of which it has %d", l.accounts.Get(i).ID, a.Locked, x.Name, a.Balance)
			}
		}
	}
	return nil
}

// CheckPair returns an error if the ledger cannot keep the assets of p.
func (l *Ledger) CheckPair(p *order.Pair) error {
	more := 0
	for _, a := range []order.Asset{p.Base, p.Quote} {
		switch known := l.Asset(a.Name); {
		case a == order.Asset{}:
		case known == nil:
			more++
		case known.Asset != a:
			return fmt.Errorf("asset %s has %d decimals, in which balances are kept, and can not have %d", a.Name, known.Decimals, a.Decimals)
		}
	}
	if len(l.assets)+more > MaxAssets {
		return fmt.Errorf("at most %d assets are kept", MaxAssets)
	}
	return nil
}

// Pair sets an instrument's base and quote assets from its terms. The instrument must have no positions or orders.
func (l *Ledger) Pair(instrument int) { l.pair(l.books[instrument]) }

func (l *Ledger) pair(b *book) {
	b.base, b.quote, b.lotWorth = l.asset(b.terms.Base), l.asset(b.terms.Quote), b.terms.LotWorth()
}

// asset returns the ledger's entry for a, adding it if it is new. It returns nil for the exchange's currency.
func (l *Ledger) asset(a order.Asset) *Asset {
	if a == (order.Asset{}) {
		return nil
	}
	x := l.Asset(a.Name)
	if x == nil {
		x = &Asset{Asset: a}
		l.assets = append(l.assets, x)
	}
	return x
}

// Spendable returns what account i may still commit to orders in an instrument: minor units of its quote asset. For the
// exchange's currency it is Free.
func (l *Ledger) Spendable(instrument int, i uint32, prices []int64) int64 {
	if quote := l.books[instrument].quote; quote != nil {
		return quote.Of(i).Free()
	}
	return l.Free(i, prices)
}

// ToClose returns how much an order needs to close or sell volume lots, and how much its account has free. Both are in
// lots, or in minor units if the instrument has a base asset.
func (l *Ledger) ToClose(instrument int, o *order.Order, volume int64) (needed, free int64) {
	b := l.books[instrument]
	if b.base != nil {
		return volume * b.terms.BaseLot, b.base.Of(o.AccountIndex).Free()
	}
	return volume, l.peek(b, o.AccountIndex).Holding(o.Side, o.Offset).Free(b.terms.Closing, o.Offset)
}

// exchange books a fill in an instrument with a base asset: one asset is credited and the other debited.
func (l *Ledger) exchange(b *book, o *order.Order, price, volume, fee int64) {
	bought, paid := volume*b.terms.BaseLot, b.terms.Turnover(price*volume)
	if o.Side == record.Sell {
		bought, paid = -bought, -paid
	}
	b.base.add(o.AccountIndex, bought)
	if b.quote != nil {
		b.quote.add(o.AccountIndex, -paid-fee)
		return
	}
	l.accounts.Edit(o.AccountIndex).Balance -= paid + fee
	p := l.edit(b, o.AccountIndex)
	p.Realised, p.Fees = tally(p.Realised, -paid), tally(p.Fees, fee)
}
