package matching

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
)

// model is an order book that is slow and obviously correct: a slice of the resting
// orders, sorted by price and time on every query.
type model struct {
	orders []modelOrder
	clock  int
}

// modelOrder is an order in the model. display is an iceberg's peak size, and visible is what remains of the peak. Without
// display, all lots are visible.
type modelOrder struct {
	id               uint64
	side             record.Side
	price, volume    int64
	display, visible int64
	time             int
}

func (o *modelOrder) iceberg() order.Iceberg {
	return order.Iceberg{Display: o.display, Visible: o.visible}
}

func (o *modelOrder) shown() int64 {
	if o.display == 0 {
		return o.volume
	}
	return o.visible
}

type modelFill struct {
	maker         uint64
	price, volume int64
	done          bool
}

// queue returns the orders of one side in priority order.
func (m *model) queue(side record.Side) []modelOrder {
	var q []modelOrder
	for _, o := range m.orders {
		if o.side == side {
			q = append(q, o)
		}
	}
	slices.SortFunc(q, func(a, b modelOrder) int {
		switch {
		case a.price == b.price:
			return a.time - b.time
		case (a.price < b.price) == (side == record.Sell):
			return -1
		}
		return 1
	})
	return q
}

func (m *model) set(o modelOrder) {
	m.orders = slices.DeleteFunc(m.orders, func(x modelOrder) bool { return x.id == o.id })
	if o.visible = min(o.visible, o.volume); o.volume > 0 {
		m.orders = append(m.orders, o)
	}
}

// rest puts an order at the end of the queue at its price, with a new peak.
func (m *model) rest(o modelOrder) {
	m.clock++
	o.time, o.visible = m.clock, o.display
	m.set(o)
}

func reaches(side record.Side, limit, price int64) bool {
	if side == record.Buy {
		return price <= limit
	}
	return price >= limit
}

// match trades with the best order, one peak at a time. A refilled peak queues like a new order.
func (m *model) match(o *modelOrder, fok bool) (fills []modelFill) {
	reachable := int64(0)
	for _, maker := range m.queue(o.side.Opposite()) {
		if reaches(o.side, o.price, maker.price) {
			reachable += maker.volume
		}
	}
	if fok && reachable < o.volume {
		return nil
	}
	for queue := m.queue(o.side.Opposite()); o.volume > 0 && len(queue) > 0 && reaches(o.side, o.price, queue[0].price); queue = m.queue(o.side.Opposite()) {
		maker := queue[0]
		n := min(o.volume, maker.shown())
		o.volume -= n
		maker.volume -= n
		switch {
		case maker.display == 0:
			m.set(maker)
		case maker.visible > n:
			maker.visible -= n
			m.set(maker)
		default:
			m.rest(maker)
		}
		i := slices.IndexFunc(fills, func(f modelFill) bool { return f.maker == maker.id })
		if i < 0 {
			i, fills = len(fills), append(fills, modelFill{maker: maker.id, price: maker.price})
		}
		fills[i].volume += n
		fills[i].done = maker.volume == 0
	}
	return fills
}

// pair drives a Book and a model with the same calls and compares them.
type pair struct {
	t      *testing.T
	book   *Book
	model  model
	live   map[uint64]*order.Order
	replay *replay
	nextID uint64
	fills  []Fill
	// icebergs says whether some of the orders are icebergs.
	icebergs bool
	// audit is the number of steps between two comparisons of the whole book.
	audit, steps int
}

func newPair(t *testing.T, audit int) *pair {
	return &pair{t: t, book: New(), live: map[uint64]*order.Order{}, replay: newReplay(), audit: audit}
}

// submit submits an order. It is an iceberg if display is above zero.
func (p *pair) submit(side record.Side, kind record.Kind, tif record.TimeInForce, price, volume, display int64) {
	p.nextID++
	o := p.book.Acquire()
	if *o != (order.Order{}) {
		p.t.Fatalf("Acquire returned a used order: %+v", *o)
	}
	*o = order.Order{ID: p.nextID, Side: side, Kind: kind, TimeInForce: tif, Price: price, Volume: volume, Remaining: volume}
	p.book.SetIceberg(o, order.Iceberg{Display: display})
	m := modelOrder{id: o.ID, side: side, price: price, volume: volume, display: display}

	can, exact, atMost := p.book.CanFill(side, price, volume), p.book.FillsExact(o), p.book.FillsMax(o)
	p.fills = p.book.Match(o, p.fills[:0])
	if len(p.fills) != exact || exact > atMost {
		p.t.Fatalf("order %d has %d fills; expected exactly %d, at most %d", o.ID, len(p.fills), exact, atMost)
	}
	want := p.model.match(&m, tif == record.FOK)
	p.compareFills(want)
	if o.Remaining != m.volume {
		p.t.Fatalf("order %d has %d lots left, the model says %d", o.ID, o.Remaining, m.volume)
	}
	if can != (m.volume == 0) {
		p.t.Fatalf("CanFill said %v of order %d, which was left with %d lots", can, o.ID, m.volume)
	}
	p.settle(o, m)
}

func (p *pair) compareFills(want []modelFill) {
	var got []modelFill
	for _, f := range p.fills {
		got = append(got, modelFill{f.Maker.ID, f.Price, f.Volume, f.MakerDone})
		p.replay.fill(f.Maker.ID, f.Volume)
	}
	if len(p.book.icebergs) > 0 { // icebergs trade peak by peak, but get one fill each
		for _, fills := range [][]modelFill{got, want} {
			slices.SortFunc(fills, func(a, b modelFill) int { return cmp.Compare(a.maker, b.maker) })
		}
	}
	if !slices.Equal(got, want) {
		p.t.Fatalf("fills\n  %v\nthe model says\n  %v", got, want)
	}
	for _, f := range p.fills {
		if f.MakerDone {
			delete(p.live, f.Maker.ID)
			p.book.Release(f.Maker)
		}
	}
}

func (p *pair) settle(o *order.Order, m modelOrder) {
	if o.Remaining == 0 || o.TimeInForce != record.GFD || o.Kind == record.Market {
		p.book.Release(o)
		return
	}
	p.book.Rest(o)
	p.replay.rest(o, p.book.Iceberg(o).Display)
	p.model.rest(m)
	p.live[o.ID] = o
}

func (p *pair) cancel(id uint64) {
	o := p.live[id]
	p.book.Remove(o)
	p.replay.cancel(id)
	p.model.set(modelOrder{id: id})
	delete(p.live, id)
	p.book.Release(o)
}

// amend skips amends that would cross, which the contract of Book.Amend forbids.
func (p *pair) amend(id uint64, price, remaining int64) {
	o := p.live[id]
	if best, _, ok := p.book.Best(o.Side.Opposite()); ok && reaches(o.Side, price, best) {
		return
	}
	old := p.model.orders[slices.IndexFunc(p.model.orders, func(x modelOrder) bool { return x.id == id })]
	keeps := old.price == price && remaining <= old.volume
	changed := old
	changed.price, changed.volume = price, remaining
	if keeps {
		p.model.set(changed)
	} else {
		p.model.rest(changed)
	}
	if got := p.book.Amend(o, price, remaining); got != keeps {
		p.t.Fatalf("Amend of order %d from %d@%d to %d@%d returned %v", id, old.volume, old.price, remaining, price, got)
	}
	p.replay.book.Amend(p.replay.live[id], price, remaining)
}

func (p *pair) compareBooks() {
	if p.steps++; p.steps%p.audit != 0 {
		return
	}
	if err := p.book.check(); err != nil {
		p.t.Fatal(err)
	}
	for _, side := range []record.Side{record.Buy, record.Sell} {
		p.compareSide(side)
		if got, want := p.replay.queue(side), queue(p.book, side); !slices.Equal(got, want) {
			p.t.Fatalf("%v orders after a replay\n  %v\nthey are\n  %v", side, got, want)
		}
	}
}

func (p *pair) compareSide(side record.Side) {
	want := p.model.queue(side)
	var levels []Level
	i := 0
	p.book.Each(side, func(o *order.Order) bool {
		if i >= len(want) || o.ID != want[i].id || o.Remaining != want[i].volume || o.Price != want[i].price || p.book.Iceberg(o) != want[i].iceberg() {
			p.t.Fatalf("%v order %d in priority is %+v, the model has %v", side, i, *o, want)
		}
		if n := len(levels); n == 0 || levels[n-1].Price != o.Price {
			levels = append(levels, Level{Price: o.Price})
		}
		levels[len(levels)-1].Volume += want[i].shown()
		levels[len(levels)-1].Orders++
		i++
		return true
	})
	if i != len(want) || p.book.Orders(side) != len(want) {
		p.t.Fatalf("%v: %d orders yielded, %d counted, the model has %d", side, i, p.book.Orders(side), len(want))
	}
	if got := p.book.Depth(side, math.MaxInt, nil); !slices.Equal(got, levels) {
		p.t.Fatalf("%v depth\n  %v\nits orders say\n  %v", side, got, levels)
	}
	price, volume, ok := p.book.Best(side)
	if ok != (len(levels) > 0) || ok && (price != levels[0].Price || volume != levels[0].Volume) {
		p.t.Fatalf("%v best is %d, %d, %v; depth %v", side, price, volume, ok, levels)
	}
}

func (p *pair) step(r *rand.Rand, price func(*rand.Rand) int64) {
	side := record.Side(1 + r.IntN(2))
	volume := 1 + r.Int64N(9)
	switch x := r.IntN(100); {
	case x < 15 && p.icebergs:
		volume *= 1 + r.Int64N(4)
		p.submit(side, record.Limit, record.GFD, price(r), volume, 1+r.Int64N(min(volume, 7)))
	case x < 45:
		p.submit(side, record.Limit, record.GFD, price(r), volume, 0)
	case x < 52:
		p.submit(side, record.Limit, record.IOC, price(r), volume*(1+r.Int64N(5)), 0)
	case x < 60:
		p.submit(side, record.Limit, record.FOK, price(r), 2*volume, 0)
	case x < 65:
		p.submit(side, record.Market, record.IOC, price(r), volume, 0)
	default:
		if id, ok := p.pick(r); !ok {
			return
		} else if x < 85 {
			p.cancel(id)
		} else if old := p.live[id]; x < 92 {
			p.amend(id, old.Price, 1+r.Int64N(old.Remaining+2))
		} else {
			p.amend(id, price(r), volume)
		}
	}
	p.compareBooks()
}

func (p *pair) pick(r *rand.Rand) (id uint64, ok bool) {
	if len(p.model.orders) == 0 {
		return 0, false
	}
	return p.model.orders[r.IntN(len(p.model.orders))].id, true
}

func TestBookEqualsModel(t *testing.T) {
	prices := map[string]func(*rand.Rand) int64{
		"few prices": func(r *rand.Rand) int64 { return 100 + r.Int64N(8) },
		"a band":     func(r *rand.Rand) int64 { return r.Int64N(3000) - 1500 },
		"any price":  func(r *rand.Rand) int64 { return int64(r.Uint64()) },
		"mixed widths": func(r *rand.Rand) int64 {
			return int64(r.Uint64()) >> r.IntN(64)
		},
		"the ends": func(r *rand.Rand) int64 {
			return []int64{math.MinInt64, math.MinInt64 + 1, -1, 0, 1, math.MaxInt64 - 1, math.MaxInt64}[r.IntN(7)]
		},
	}
	for name, price := range prices {
		for seed := range uint64(4) {
			t.Run(fmt.Sprintf("%s/seed %d", name, seed), func(t *testing.T) {
				r := rand.New(rand.NewPCG(seed, 7))
				p := newPair(t, 1)
				p.icebergs = seed%2 == 1
				for range 1500 {
					p.step(r, price)
				}
			})
		}
	}
}

// FuzzBook lets the fuzzer choose the calls.
func FuzzBook(f *testing.F) {
	f.Add([]byte{0, 0, 1, 2, 3, 4, 1, 1, 2, 2, 3, 1})
	f.Add([]byte{0, 1, 255, 9, 0, 0, 254, 9, 3, 0, 0, 0})
	f.Fuzz(func(t *testing.T, calls []byte) {
		p := newPair(t, 1)
		for ; len(calls) >= 4; calls = calls[4:] {
			p.call(calls[0], calls[1], calls[2], calls[3])
			p.compareBooks()
		}
	})
}

func (p *pair) call(op, a, b, c byte) {
	side := record.Side(1 + a&1)
	price := int64(b-128) << (a >> 3 & 31 * 2 % 57) // near and far prices
	volume := 1 + int64(c)
	switch op % 5 {
	case 0, 1:
		display := int64(0)
		if tif := record.TimeInForce(1 + op/5%3); tif == record.GFD && op&128 != 0 {
			display = 1 + volume/8
		}
		p.submit(side, record.Limit, record.TimeInForce(1+op/5%3), price, volume, display)
	case 2:
		p.submit(side, record.Market, record.IOC, price, volume, 0)
	default:
		if len(p.model.orders) == 0 {
			return
		}
		id := p.model.orders[int(b)%len(p.model.orders)].id
		if op%5 == 3 {
			p.cancel(id)
		} else {
			p.amend(id, price, volume)
		}
	}
}
