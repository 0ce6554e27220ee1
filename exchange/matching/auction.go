package matching

import (
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// Collect starts or stops collecting orders for an auction, and reports whether that is a change. While the book
// collects, orders rest at any price and do not match.
func (b *Book) Collect(on bool) (changed bool) {
	changed, b.collects = b.collects != on, on
	return changed
}

// Auction is the result of uncrossing the book. Price is meaningless if Volume is 0.
type Auction struct {
	Price   int64 // ticks
	Volume  int64 // lots
	Surplus int64 // unfilled lots at Price or better: positive for buyers, negative for sellers
}

// Auction returns the price of a call auction. The price maximises volume, and fills all bids above it and all asks
// below it completely. Ties go to the smallest surplus, then to the price nearest to reference. This follows the
// Trading Rules of the Shenzhen Stock Exchange (2016, chapter III, section 5), where the reference is the previous
// close in the morning and the last price later. Auction visits only the price levels that trade.
func (b *Book) Auction(reference int64) (a Auction) {
	if !b.Crossed() {
		return a
	}
	buy, sell := b.half(record.Buy), b.half(record.Sell)
	bid, ask := buy.best, sell.best
	bids, asks := bid.volume, ask.volume // what the two levels have left
	var low, high int64
	for {
		low, high = sell.priceOf(ask), buy.priceOf(bid) // the last two levels to trade accept any price in this range
		lots := min(bids, asks)
		a.Volume, bids, asks = a.Volume+lots, bids-lots, asks-lots
		if bids == 0 && bid.worse != nil {
			bid = bid.worse
			bids = bid.volume
		}
		if asks == 0 && ask.worse != nil {
			ask = ask.worse
			asks = ask.volume
		}
		if bids == 0 || asks == 0 || buy.priceOf(bid) < sell.priceOf(ask) {
			break
		}
	}
	// No order with a better price than the auction's may be left unfilled.
	var buyers, sellers int64 // left over at low and at high
	if bids > 0 && buy.priceOf(bid) >= low {
		low, buyers = buy.priceOf(bid), bids
	}
	if asks > 0 && sell.priceOf(ask) <= high {
		high, sellers = sell.priceOf(ask), asks
	}
	if from, to := low+min(buyers, 1), high-min(sellers, 1); from <= to { // prices without a surplus
		a.Price = min(max(reference, from), to)
		return a
	}
	if sellers == 0 || buyers > 0 && (buyers < sellers || buyers == sellers && reference <= low) {
		a.Price, a.Surplus = low, buyers
	} else {
		a.Price, a.Surplus = high, -sellers
	}
	return a
}

// Crossed reports whether resting orders could trade with each other, as during an auction.
func (b *Book) Crossed() bool {
	buy, sell := b.half(record.Buy), b.half(record.Sell)
	return buy.best != nil && sell.best != nil && buy.priceOf(buy.best) >= sell.priceOf(sell.best)
}

// Cross is a trade between two resting orders. Their Remaining is already reduced. A filled order is off the book, and
// valid until Release.
type Cross struct {
	Buy, Sell *order.Order
	Volume    int64 // lots
}

// Cross trades the first order of each side with the other at price. ok is false if either limit excludes that price.
func (b *Book) Cross(price int64) (c Cross, ok bool) {
	buy, sell := b.half(record.Buy).best, b.half(record.Sell).best
	if buy == nil || sell == nil || buy.head.Price < price || sell.head.Price > price {
		return c, false
	}
	c = Cross{Buy: &buy.head.Order, Sell: &sell.head.Order}
	c.Volume = min(c.Buy.Remaining, c.Sell.Remaining)
	b.Fill(c.Buy, c.Volume)
	b.Fill(c.Sell, c.Volume)
	return c, true
}

// Fill takes traded lots off a resting order. The order keeps its place, unless it is an iceberg whose visible part is
// used up. A filled order leaves the book.
func (b *Book) Fill(o *order.Order, volume int64) {
	b.Touch(o)
	n := nodeOf(o)
	if n.level.icebergs > 0 {
		visible := volume
		if b.collects { // in an auction the whole order takes part, and hidden lots trade first
			visible = 0
		}
		b.resizePart(n, n.Remaining-volume, visible)
	}
	n.level.volume -= volume
	if n.Remaining -= volume; n.Remaining == 0 {
		b.Remove(o)
	}
}
