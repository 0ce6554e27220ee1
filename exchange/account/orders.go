package account

import (
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Freeze freezes what the Remaining lots of o may need: the margin and fee stated in
// the order, and the position that it will close. The caller must have checked that
// there is enough.
func (l *Ledger) Freeze(instrument int, o *order.Order) {
	l.reserve(instrument, o, o.Remaining, o.FrozenMargin, o.FrozenFee)
}

// Release undoes Freeze for volume of the order's Remaining lots. It changes the
// order's frozen amounts but not Remaining, which belongs to matching. Call it before
// lowering Remaining.
func (l *Ledger) Release(instrument int, o *order.Order, volume int64) (margin, fee int64) {
	if margin, fee = o.FrozenMargin, o.FrozenFee; volume != o.Remaining {
		margin, fee = margin/o.Remaining*volume, fee/o.Remaining*volume
	}
	l.release(instrument, o, volume, margin, fee)
	return margin, fee
}

// Refreeze changes the amounts that are frozen for o.
func (l *Ledger) Refreeze(instrument int, o *order.Order, margin, fee int64) {
	l.reserve(instrument, o, 0, margin-o.FrozenMargin, fee-o.FrozenFee)
	o.FrozenMargin, o.FrozenFee = margin, fee
}

// reserve freezes more lots, margin and fee in o's account. Negative amounts release.
func (l *Ledger) reserve(instrument int, o *order.Order, lots, margin, fee int64) {
	b, i, side := l.books[instrument], o.AccountIndex, o.Side
	if b.base != nil {
		b.lock(o, lots, margin+fee)
	}
	a := l.accounts.Edit(i)
	if b.quote == nil {
		if b.group != nil {
			margin = b.group.of(i).all.add(side, margin)
		}
		a.FrozenMargin += margin
		a.FrozenFee += fee
		l.owners.add(i, margin)
	}
	row := b.rows.get(i) // edit, which is too large to be inlined
	if row == 0 {
		row = l.addRow(b, i)
	}
	h := l.positions.Edit(row).Holding(side, o.Offset)
	switch {
	case o.Offset.Opens() || b.base != nil: // of a base asset, all lots on order count as opening
		h.Opening += lots
		a.Worth += lots * b.lotWorth
		l.pool(b, i, side, lots)
	case o.Offset.Reduces(): // it reserves no lots
	case b.terms.Closing != record.CloseAsAsked || o.Offset == record.CloseAny:
		h.Closing += lots
	default:
		h.Leg(o.Offset).Frozen += lots
	}
}

// lock is the part of reserve that concerns the assets of a pair. amount is in minor units of the quote asset.
func (b *book) lock(o *order.Order, lots, amount int64) {
	if b.quote != nil {
		b.quote.lock(o.AccountIndex, amount)
	}
	if o.Side == record.Sell {
		b.base.lock(o.AccountIndex, lots*b.terms.BaseLot)
	}
}

func (l *Ledger) release(instrument int, o *order.Order, volume, margin, fee int64) {
	o.FrozenMargin -= margin
	o.FrozenFee -= fee
	l.reserve(instrument, o, -volume, -margin, -fee)
}

// Fee returns the fee for a fill of volume lots of o at price. Call it before Fill.
func (l *Ledger) Fee(instrument int, o *order.Order, maker bool, price, volume int64) int64 {
	b := l.books[instrument]
	if b.terms.Options.Has(record.MakerTaker) {
		if maker {
			return b.terms.Fee(record.Close, price, volume)
		}
		return b.terms.Fee(record.Open, price, volume)
	}
	if o.Offset == record.Open || b.terms.Closing == record.CloseAsAsked && (o.Offset == record.Close || o.Offset == record.CloseToday) || b.base != nil {
		return b.terms.Fee(o.Offset, price, volume)
	}
	closes, offset, h := b.closes(l.peek(b, o.AccountIndex), o, volume)
	today, history := h.split(b.terms.Closing, offset, closes)
	fee := b.terms.Fee(record.CloseToday, price, today) + b.terms.Fee(record.Close, price, history)
	if closes < volume {
		fee += b.terms.Fee(record.Open, price, volume-closes)
	}
	return fee
}

// closes returns how many lots a fill of o closes, the offset it closes them with, and the holding they are in.
func (b *book) closes(p *Position, o *order.Order, volume int64) (lots int64, offset record.Offset, h *Holding) {
	switch o.Offset {
	case record.Open:
		return 0, o.Offset, nil
	case record.Reduce, record.ClosePosition:
		return volume, record.CloseAny, p.Holding(o.Side, record.CloseAny)
	case record.Net:
		h = p.Holding(o.Side, record.CloseAny)
		return min(volume, h.Free(b.terms.Closing, record.CloseAny)), record.CloseAny, h
	}
	return volume, o.Offset, p.Holding(o.Side, o.Offset)
}

// Fill books a fill of volume lots of o at price. open is the number of lots that were
// open before the fill. Fill releases what was frozen for the filled lots, charges the
// fee, and opens or closes the position, or exchanges the assets. It returns how many lots were closed.
func (l *Ledger) Fill(instrument int, o *order.Order, open, price, volume, fee int64) (closed int64) {
	l.release(instrument, o, volume, o.FrozenMargin/open*volume, o.FrozenFee/open*volume)
	b := l.books[instrument]
	if b.base != nil {
		if l.exchange(b, o, price, volume, fee); o.Side == record.Sell {
			return volume
		}
		return 0
	}
	a, p := l.accounts.Edit(o.AccountIndex), l.edit(b, o.AccountIndex)
	p.Fees = tally(p.Fees, fee)
	a.Balance -= fee
	wasEmpty := p.Empty()
	closed, offset, h := b.closes(p, o, volume)
	if closed > 0 {
		today, history := h.split(b.terms.Closing, offset, closed)
		of := Holder{o.AccountIndex, o.Side.Opposite()}
		b.touch(of)
		cost := h.take(b.opened, of, today, history)
		if l.costsInTicks { // the fraction of a tick stays with the remaining lots
			h.Leg(offset).Cost += cost % b.terms.TickValue
			cost -= cost % b.terms.TickValue
		}
		profit := b.terms.Turnover(price*closed) - cost
		if o.Side == record.Buy { // it closes a short position
			profit = -profit
		}
		p.Realised = tally(p.Realised, profit)
		a.Balance += profit
		a.Worth -= closed * b.lotWorth
		l.pool(b, o.AccountIndex, o.Side.Opposite(), -closed)
		l.remargin(b, o.AccountIndex, p, h)
	}
	if opened := volume - closed; opened > 0 {
		h := p.Holding(o.Side, record.Open)
		h.Today.Volume += opened
		h.Today.Cost += b.terms.Turnover(price * opened)
		if b.terms.CostByLot {
			b.open(Holder{o.AccountIndex, o.Side}, opened, b.terms.Turnover(price))
		}
		a.Worth += opened * b.lotWorth
		l.pool(b, o.AccountIndex, o.Side, opened)
		l.remargin(b, o.AccountIndex, p, h)
	}
	if p.Empty() != wasEmpty {
		l.note(b, o.AccountIndex)
	}
	return closed
}

// AddLots adds long lots as history, and raises the balance by their cost, worth. worth is in minor units and a
// multiple of volume.
func (l *Ledger) AddLots(instrument int, i uint32, volume, worth int64) {
	b := l.books[instrument]
	a, p := l.accounts.Edit(i), l.edit(b, i)
	p.Long.History.Volume += volume
	l.pool(b, i, record.Buy, volume)
	p.Long.History.Cost += worth
	a.Balance += worth
	a.Worth += volume * b.lotWorth
	l.remargin(b, i, p, &p.Long)
	l.note(b, i)
}

// CostOf returns the cost, in minor units, of the volume long lots that a closing order would take.
func (l *Ledger) CostOf(instrument int, i uint32, volume int64) int64 {
	b := l.books[instrument]
	h := l.peek(b, i).Long
	today, history := h.split(b.terms.Closing, record.Close, volume)
	of, opened := Holder{i, record.Buy}, Opened(nil)
	if b.opened != nil {
		opened = Opened{of: slices.Clone(b.opened[of])}
	}
	return h.take(opened, of, today, history)
}

// TakeLots removes long lots, and lowers the balance by their cost; see CostOf.
func (l *Ledger) TakeLots(instrument int, i uint32, volume int64) {
	b := l.books[instrument]
	a, p := l.accounts.Edit(i), l.edit(b, i)
	today, history := p.Long.split(b.terms.Closing, record.Close, volume)
	b.touch(Holder{i, record.Buy})
	a.Balance -= p.Long.take(b.opened, Holder{i, record.Buy}, today, history)
	a.Worth -= volume * b.lotWorth
	l.pool(b, i, record.Buy, -volume)
	l.remargin(b, i, p, &p.Long)
	l.note(b, i)
}

// tally is a saturating addition, for totals that are unbounded and only reported.
func tally(sum, amount int64) int64 {
	switch {
	case amount > 0 && sum > math.MaxInt64-amount:
		return math.MaxInt64
	case amount < 0 && sum < math.MinInt64-amount:
		return math.MinInt64
	}
	return sum + amount
}

// take removes lots from both legs, and returns their cost in minor units. opened lists today's lots, or is nil for
// average costing.
func (h *Holding) take(opened Opened, of Holder, today, history int64) (cost int64) {
	if today > 0 {
		if opened != nil {
			cost = opened.take(of, today)
		} else {
			cost = order.Part(h.Today.Cost, today, h.Today.Volume)
		}
		h.Today.Volume, h.Today.Cost = h.Today.Volume-today, h.Today.Cost-cost
	}
	if history > 0 {
		part := order.Part(h.History.Cost, history, h.History.Volume)
		h.History.Volume, h.History.Cost = h.History.Volume-history, h.History.Cost-part
		cost += part
	}
	return cost
}

// remargin recalculates the margin of one side of an account's position.
func (l *Ledger) remargin(b *book, i uint32, p *Position, h *Holding) {
	side := record.Buy
	if h == &p.Short {
		side = record.Sell
	}
	margin := b.terms.MarginOf(side, h.Volume(), h.Cost())
	l.tie(b, i, side, margin-h.Margin)
	h.Margin = margin
	l.wide.note(b)
}
