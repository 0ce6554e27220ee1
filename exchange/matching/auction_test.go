package matching

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// auction finds the auction price by brute force. It tries the reference and every price at which the result can change.
func (m *model) auction(reference int64) (best Auction) {
	prices := []int64{reference}
	for _, o := range m.orders {
		prices = append(prices, o.price-1, o.price, o.price+1)
	}
	found := false
	for _, p := range prices {
		var better, at [3]int64 // lots by side
		for _, o := range m.orders {
			switch {
			case o.price == p:
				at[o.side] += o.volume
			case (o.side == record.Buy) == (o.price > p):
				better[o.side] += o.volume
			}
		}
		bids, asks := better[record.Buy]+at[record.Buy], better[record.Sell]+at[record.Sell]
		now := Auction{Price: p, Volume: min(bids, asks), Surplus: bids - asks}
		if now.Volume == 0 || better[record.Buy] > now.Volume || better[record.Sell] > now.Volume {
			continue // an order with a better price would not be filled completely
		}
		if by := cmp.Compare(distance(now.Surplus, 0), distance(best.Surplus, 0)); !found || by < 0 || by == 0 && distance(p, reference) < distance(best.Price, reference) {
			best, found = now, true
		}
	}
	return best
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

// cross matches the best orders of both sides, until one of them can not trade at the price.
func (m *model) cross(price int64) (trades []string) {
	for {
		bids, asks := m.queue(record.Buy), m.queue(record.Sell)
		if len(bids) == 0 || len(asks) == 0 || bids[0].price < price || asks[0].price > price {
			return trades
		}
		bid, ask := bids[0], asks[0]
		volume := min(bid.volume, ask.volume)
		bid.volume -= volume
		ask.volume -= volume
		m.set(bid)
		m.set(ask)
		trades = append(trades, fmt.Sprint(bid.id, ask.id, volume))
	}
}

// collect rests an order without matching, even if it crosses the book.
func (p *pair) collect(side record.Side, price, volume, display int64) {
	p.nextID++
	o := p.book.Acquire()
	*o = order.Order{ID: p.nextID, Side: side, Kind: record.Limit, TimeInForce: record.GFD, Price: price, Volume: volume, Remaining: volume}
	p.book.SetIceberg(o, order.Iceberg{Display: display})
	if p.fills = p.book.Match(o, p.fills[:0]); len(p.fills) > 0 || p.book.FillsMax(o) > 0 || p.book.FillsExact(o) > 0 {
		p.t.Fatalf("order %d trades while orders are collected", o.ID)
	}
	p.settle(o, modelOrder{id: o.ID, side: side, price: price, volume: volume, display: display})
}

// An auction makes the same trades as the model, and leaves an uncrossed book on which continuous trading resumes.
func TestAuctionIsItsModel(t *testing.T) {
	for seed := range uint64(60) {
		r := rand.New(rand.NewPCG(seed, 3))
		p := newPair(t, 1)
		p.icebergs = seed%2 == 1
		price := func(r *rand.Rand) int64 { return r.Int64N(4+int64(seed)) - 5 }
		for range 8 {
			p.book.Collect(true)
			p.replay.book.Collect(true)
			for range r.IntN(40) {
				if id, ok := p.pick(r); ok && r.IntN(4) == 0 {
					p.cancel(id)
				}
				display := int64(0)
				if p.icebergs {
					display = r.Int64N(4)
				}
				p.collect(record.Side(1+r.IntN(2)), price(r), max(display, 1+r.Int64N(9)), display)
			}
			reference := price(r)
			want := p.model.auction(reference)
			got := p.book.Auction(reference)
			if got != want || p.book.Crossed() != (want.Volume > 0) {
				t.Fatalf("seed %d: the auction is %+v near %d, the model says %+v of %v", seed, got, reference, want, p.model.orders)
			}
			if want.Volume > 0 {
				p.match(r, got, want)
			}
			p.book.Collect(false)
			p.replay.book.Collect(false)
			p.compareBooks()
			for range 20 {
				p.step(r, price)
			}
		}
	}
}

func (p *pair) match(r *rand.Rand, got, want Auction) {
	var trades []string
	for lots := int64(0); ; {
		if left := p.book.Auction(got.Price); lots < got.Volume && r.IntN(3) == 0 && (left.Price != got.Price || left.Volume != got.Volume-lots) {
			p.t.Fatalf("after %d lots the auction %+v is %+v", lots, got, left) // another exchange may resume it
		}
		c, ok := p.book.Cross(got.Price)
		if !ok {
			if lots != got.Volume {
				p.t.Fatalf("%d lots traded of %+v", lots, got)
			}
			break
		}
		lots += c.Volume
		trades = append(trades, fmt.Sprint(c.Buy.ID, c.Sell.ID, c.Volume))
		for _, o := range []*order.Order{c.Buy, c.Sell} {
			p.replay.fill(o.ID, c.Volume)
			if o.Remaining == 0 {
				delete(p.live, o.ID)
				p.book.Release(o)
			}
		}
	}
	if model := p.model.cross(want.Price); fmt.Sprint(trades) != fmt.Sprint(model) {
		p.t.Fatalf("the auction traded\n  %v\nthe model says\n  %v", trades, model)
	}
}
