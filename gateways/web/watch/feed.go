package watch

import (
	"context"
	"slices"
	"sync"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// tapeTrades and barsMax are how many trades and bars a page gets.
	tapeTrades = 60
	barsMax    = 1440
	// bookDepth is how many levels of each side are shown.
	bookDepth = 60
	// lingering is how long an instrument is followed after its last page has closed, in case that was a reload.
	lingering = 20 * time.Second
	// repeatEvery is the pause after a failure.
	repeatEvery = time.Second
)

// trade is a trade as the page shows it.
type trade struct {
	Seq    uint64 `json:"seq"`
	ID     uint64 `json:"id"`
	Time   int64  `json:"time"` // Unix milliseconds
	Price  string `json:"price"`
	Volume int64  `json:"volume"`
	Side   string `json:"side"` // of the taker
	Maker  uint64 `json:"maker"`
	Taker  uint64 `json:"taker"` // order ids
}

// bar is what was traded in tape.BarNanos.
type bar struct {
	Time   int64  `json:"time"` // start, in Unix milliseconds
	Open   string `json:"open"`
	High   string `json:"high"`
	Low    string `json:"low"`
	Close  string `json:"close"`
	Volume int64  `json:"volume"`
}

// feed is an instrument that is watched.
type feed struct {
	name  string
	since time.Time
	users int // guarded by the hub's mu
	end   context.CancelFunc

	book, delay topic

	delays []time.Duration // from a trade to its arrival here; for followTrades

	mu    sync.Mutex
	tape  *tape.Tape // guarded by mu, like terms; nil before they are known
	terms *terms
}

// open returns the feed of an instrument, which the caller must leave.
func (h *Hub) open(name string) *feed {
	h.mu.Lock()
	defer h.mu.Unlock()
	f := h.feeds[name]
	if f == nil {
		ctx, cancel := context.WithCancel(context.Background())
		f = &feed{name: name, since: time.Now(), end: cancel}
		h.feeds[name] = f
		if name != "" { // empty if the page has not chosen an instrument yet
			go h.followBook(ctx, f)
			go h.followTrades(ctx, f)
		}
	}
	f.users++
	return f
}

func (h *Hub) leave(f *feed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f.users--; f.users == 0 {
		time.AfterFunc(lingering, func() { h.close(f) })
	}
}

func (h *Hub) close(f *feed) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if f.users == 0 && h.feeds[f.name] == f {
		f.end()
		delete(h.feeds, f.name)
	}
}

// termsOf waits for an instrument's terms. It returns nil if ctx ends first.
func (h *Hub) termsOf(ctx context.Context, name string) *terms {
	for ctx.Err() == nil {
		h.mu.Lock()
		t := h.terms[name]
		h.mu.Unlock()
		if t != nil {
			return t
		}
		sleep.For(ctx, newsEvery)
	}
	return nil
}

// level is a price level: price, lots and orders.
type level struct {
	Price  string `json:"price"`
	Volume int64  `json:"volume"`
	Orders int32  `json:"orders"`
}

type book struct {
	Instrument string  `json:"instrument"`
	Seq        uint64  `json:"seq"`
	Bids       []level `json:"bids"`
	Asks       []level `json:"asks"`
}

func (h *Hub) followBook(ctx context.Context, f *feed) {
	t := h.termsOf(ctx, f.name)
	levels := func(in []*pb.Level) []level {
		out := make([]level, len(in))
		for i, l := range in {
			out[i] = level{t.price(l.Price), l.Volume, l.Orders}
		}
		return out
	}
	for ctx.Err() == nil {
		call, cancel := context.WithTimeout(ctx, repeatEvery)
		b, err := pb.NewMarketDataClient(h.config.Exchange).Book(call, &pb.BookRequest{Instrument: f.name, Depth: bookDepth, NumbersOnly: true})
		cancel()
		if err == nil {
			f.book.put(book{b.Instrument, b.Seq, levels(b.Bids), levels(b.Asks)})
		}
		sleep.For(ctx, newsEvery)
	}
}

// followTrades opens the feed's tape, and measures the delay of its trades.
func (h *Hub) followTrades(ctx context.Context, f *feed) {
	t := h.termsOf(ctx, f.name)
	if t == nil {
		return
	}
	from, done := h.config.Tapes.Open(f.name, t.last)
	if from == nil {
		h.config.Log.Warn("trades are not shown: too many instruments are followed", "instrument", f.name)
		return
	}
	defer done()
	f.mu.Lock()
	f.tape, f.terms = from, t
	f.mu.Unlock()
	for seq := uint64(0); ; {
		trades, changed := from.After(seq, delaysKept)
		for i := range trades {
			if made := time.Unix(0, trades[i].Time); made.After(f.since) {
				f.delays = append(f.delays, time.Since(made))
			}
			seq = trades[i].Seq
		}
		f.measure()
		select {
		case <-changed:
		case <-from.Abandoned():
			go h.followTrades(ctx, f)
			return
		case <-ctx.Done():
			return
		}
	}
}

// delaysKept is how many trades the delay statistics cover.
const delaysKept = 200

// measure publishes how long recent trades took from the exchange through a quorum to the gateway.
func (f *feed) measure() {
	f.delays = slices.Delete(f.delays, 0, max(0, len(f.delays)-delaysKept))
	if len(f.delays) == 0 {
		return
	}
	sorted := slices.Sorted(slices.Values(f.delays))
	ms := func(of time.Duration) float64 { return float64(of.Microseconds()) / 1000 }
	f.delay.put(map[string]float64{"p50": ms(sorted[len(sorted)/2]), "max": ms(sorted[len(sorted)-1])})
}

// unseen returns the trades and bars that a page lacks. anew says that it must drop those that it has.
func (v *view) unseen() (trades []trade, bars []bar, anew bool) {
	v.feed.mu.Lock()
	of, t := v.feed.tape, v.feed.terms
	v.feed.mu.Unlock()
	if of != v.tape {
		anew, v.tape, v.trade, v.bar, v.bust = v.tape != nil, of, 0, 0, 0
	}
	if of == nil {
		return nil, nil, false
	}
	if busts := of.Busts(v.bust); len(busts) > 0 { // a page that has reconnected may have their trades too
		anew, v.trade, v.bar, v.bust = true, 0, 0, busts[len(busts)-1].Seq
	}
	last, _ := of.After(v.trade, tapeTrades)
	for i := range last {
		e := &last[i]
		trades = append(trades, trade{
			Seq: e.Seq, ID: e.TradeID, Time: e.Time / 1e6, Price: t.price(e.Price), Volume: e.Volume, Side: e.TakerSide.String(), Maker: e.MakerOrderID, Taker: e.TakerOrderID,
		})
	}
	drawn := of.Bars(tape.BarNanos, v.bar*1e6)
	for _, b := range drawn[max(0, len(drawn)-barsMax):] {
		bars = append(bars, bar{Time: b.Time / 1e6, Open: t.price(b.Open), High: t.price(b.High), Low: t.price(b.Low), Close: t.price(b.Close), Volume: b.Volume})
	}
	return trades, bars, anew
}
