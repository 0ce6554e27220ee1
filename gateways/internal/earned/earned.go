// Package earned finds the profit that each of an account's trades and settlements has realised.
//
// The records have running totals, in one AccountUpdate for each transaction. If a transaction has several trades of the
// account, each closed lot gets an equal share of the cost. The profits always add up to what the exchange has booked.
package earned

import (
	"cmp"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Entry is a trade, a bust or a settlement. Amounts are in minor units.
type Entry struct {
	record.Header
	Trade  uint64 // 0 for a settlement
	Bust   bool   // it takes Trade back
	Fee    int64
	Profit int64
	Known  bool // false if Profit depends on records that the book has not seen
}

// Totals are an account's lots and running totals in one instrument.
type Totals struct{ Long, Short, Realised, Fees int64 }

// Book follows one account in one instrument.
type Book struct {
	Account   uint64
	TickValue int64
	// Paired is set for an instrument that exchanges assets. Its trades realise nothing.
	Paired bool
	// Before holds the totals before the next record; nil if they are unknown.
	Before *Totals

	fills []fill // of the current transaction
}

// fill is the account's side of a trade.
type fill struct {
	Entry
	side                record.Side
	offset              record.Offset
	price, lots, closed int64
}

// Take reads the instrument's next record, and returns the entries that it completes.
func (b *Book) Take(r *record.Record) []Entry {
	if !r.HasID(record.ID{Kind: record.AccountID, Value: b.Account}) {
		return nil
	}
	switch r.Type {
	case record.TypeTradeExecuted, record.TypeTradeBusted:
		e := r.TradeExecuted()
		f := fill{Entry: Entry{Header: r.Header, Trade: e.TradeID, Fee: e.TakerFee}, side: e.TakerSide, offset: e.TakerOffset, price: e.Price, lots: e.Volume}
		if e.MakerAccount == b.Account {
			f.Fee, f.side, f.offset = e.MakerFee, e.TakerSide.Opposite(), e.MakerOffset
		}
		if f.Bust = r.Type == record.TypeTradeBusted; f.Bust {
			f.Fee = -f.Fee
		}
		b.fills = append(b.fills, f)
	case record.TypeDeposit, record.TypeWithdraw: // of lots
		if b.Before != nil {
			b.Before.Long += Signed(r, r.CashMove().Volume)
		}
	case record.TypeAccountUpdate:
		return b.update(r.AccountUpdate())
	}
	return nil
}

// Signed returns an amount as it is for a deposit or an adjustment, and negated for a withdrawal.
func Signed(r *record.Record, amount int64) int64 {
	if r.Type == record.TypeWithdraw {
		return -amount
	}
	return amount
}

func (b *Book) update(u *record.AccountUpdate) []Entry {
	before, fills := b.Before, b.fills
	after := &Totals{Long: u.LongToday + u.LongHistory, Short: u.ShortToday + u.ShortHistory, Realised: u.Realised, Fees: u.Fees}
	b.Before, b.fills = after, nil
	switch {
	case len(fills) > 0 && fills[0].Bust: // it has a transaction of its own
		e := fills[0].Entry
		if e.Known = b.Paired || before != nil; e.Known && !b.Paired {
			e.Profit = after.Realised - before.Realised
		}
		return []Entry{e}
	case len(fills) > 0:
	case b.Paired:
		return nil
	case before == nil:
		return []Entry{{Header: u.Header}}
	default:
		return []Entry{{Header: u.Header, Profit: after.Realised - before.Realised, Known: true}}
	}
	known := b.Paired || onlyOpen(fills, before) || b.split(fills, cmp.Or(before, &Totals{}), after) // these may be the account's first trades
	out := make([]Entry, len(fills))
	for i := range fills {
		out[i] = fills[i].Entry
		out[i].Known = known
	}
	return out
}

// onlyOpen reports whether the fills cannot have closed a lot, and so have realised nothing. before may be nil.
func onlyOpen(fills []fill, before *Totals) bool {
	wasFlat := before != nil && before.Long+before.Short == 0
	return wasFlat || !slices.ContainsFunc(fills, func(f fill) bool { return f.offset != record.Open })
}

// split sets the profit of each fill. It returns false if the fills do not lead from before to after. They are all on
// one side, because an account cannot trade with itself.
func (b *Book) split(fills []fill, before, after *Totals) bool {
	closed, opened, sign := before.Long-after.Long, after.Short-before.Short, int64(1)
	if fills[0].side == record.Buy {
		closed, opened, sign = -opened, -closed, -1
	}
	lots, fees, netted := int64(0), int64(0), closed
	for i := range fills {
		f := &fills[i]
		if lots, fees = lots+f.lots, fees+f.Fee; !f.offset.Opens() {
			f.closed, netted = f.lots, netted-f.lots
		}
	}
	if netted < 0 || opened < 0 || closed+opened != lots || after.Fees-before.Fees != fees {
		return false
	}
	cost := -sign * (after.Realised - before.Realised)
	for i := range fills {
		f := &fills[i]
		if f.offset == record.Net {
			f.closed = min(f.lots, netted)
			netted -= f.closed
		}
		cost += f.price * f.closed * b.TickValue
	}
	for i := range fills {
		if f := &fills[i]; f.closed > 0 {
			part := order.Part(cost, f.closed, closed)
			f.Profit, cost, closed = sign*(f.price*f.closed*b.TickValue-part), cost-part, closed-f.closed
		}
	}
	return true
}
