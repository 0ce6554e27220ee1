// Package watch collects what the page of a gateway shows: exchanges, shards, instruments,
// books, trades and bars.
//
// A Hub polls exchanges and storage nodes once, however many pages are open. Each page gets only the latest state of
// whatever has changed, so a slow page costs no memory and blocks nobody.
package watch

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Config says whom a Hub asks.
type Config struct {
	// Exchange answers queries. It may be the active exchange or the standby.
	Exchange grpc.ClientConnInterface
	// Exchanges lists the active exchange and the standby, each with its own connection.
	Exchanges []Exchange
	// Storage reads the shards.
	Storage *client.Client
	// Tapes have the trades.
	Tapes *tape.Set
	Log   *slog.Logger
}

// Exchange is one exchange of the cluster.
type Exchange struct {
	Address string
	Conn    grpc.ClientConnInterface
}

const (
	// newsEvery is the polling interval while a page is open, idleEvery while none is.
	newsEvery = 100 * time.Millisecond
	idleEvery = time.Second
	// instrumentsEvery is newsEvery for the list of instruments, which may be long.
	instrumentsEvery = 500 * time.Millisecond
	// memberPause is added per storage node, so that large clusters are polled less often.
	memberPause = 2 * time.Millisecond
	// answerMax is the timeout of a status call.
	answerMax = 300 * time.Millisecond
	// aliveEvery is the interval between keep-alive events.
	aliveEvery = time.Second
)

// Hub is safe for concurrent use.
type Hub struct {
	config   Config
	watchers atomic.Int64

	exchanges, shards, instruments, opens, journal, backup topic

	openings map[string]opening // by instrument; for lookAtOpenings

	listed *listed.List
	board  atomic.Pointer[board] // nil until the exchange has answered

	answers answers
	past    past // earlier states, to detect changes

	mu    sync.Mutex
	terms map[string]*terms // of the instruments; guarded by mu
	feeds map[string]*feed  // of the instruments that are watched; guarded by mu
}

// New returns a hub. Call Run to start polling.
func New(c Config) *Hub {
	return &Hub{
		config: c, listed: listed.New(exchangepb.NewMarketDataClient(c.Exchange), c.Log, func(name string) string { return name }),
		terms: map[string]*terms{}, feeds: map[string]*feed{}, past: newPast(), answers: answers{last: map[string]answered{}},
	}
}

// Watchers returns how many pages are open.
func (h *Hub) Watchers() int { return int(h.watchers.Load()) }

// Run asks exchanges and shards until ctx ends.
func (h *Hub) Run(ctx context.Context) {
	var all sync.WaitGroup
	for _, look := range []struct {
		at    func(context.Context)
		every time.Duration // while somebody watches
	}{
		{h.lookAtExchanges, newsEvery}, {h.lookAtShards, newsEvery}, {h.lookAtInstruments, instrumentsEvery}, {h.lookAtOpenings, instrumentsEvery},
		{h.lookAtBackup, idleEvery},
	} {
		all.Go(func() {
			for ctx.Err() == nil {
				began := time.Now()
				look.at(ctx)
				h.rest(ctx, began, look.every)
			}
		})
	}
	all.Wait()
}

// rest waits until the next poll is due.
func (h *Hub) rest(ctx context.Context, began time.Time, watched time.Duration) {
	for ctx.Err() == nil {
		pause := idleEvery
		if h.watchers.Load() > 0 {
			pause = watched
		}
		if time.Since(began) >= pause {
			return
		}
		sleep.For(ctx, min(newsEvery, pause-time.Since(began)))
	}
}

// topic is the newest content of one kind.
type topic struct {
	mu      sync.Mutex
	text    []byte
	version uint64
	at      time.Time // when it was last confirmed
}

// put replaces the content.
func (t *topic) put(v any) {
	text, err := json.Marshal(v)
	if err != nil { // cannot happen for the types used here
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.at = time.Now()
	if !bytes.Equal(t.text, text) {
		t.text = text
		t.version++
	}
}

// after returns the content if it is newer than a version.
func (t *topic) after(version uint64) ([]byte, uint64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.version == version {
		return nil, version
	}
	return t.text, t.version
}

// age returns for how long the content has not been confirmed, in milliseconds; -1 for never.
func (t *topic) age() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.at.IsZero() {
		return -1
	}
	return time.Since(t.at).Milliseconds()
}

// Send sends one update to a page.
type Send func(kind string, text []byte) error

// Follow sends a page all updates, including one instrument's market data, until ctx ends or send fails.
func (h *Hub) Follow(ctx context.Context, instrument string, send Send) error {
	return h.follow(ctx, instrument, view{send: send, all: true})
}

// FollowMarket is Follow for a trader. It leaves out the cluster's state, and the order ids of trades.
func (h *Hub) FollowMarket(ctx context.Context, instrument string, send Send) error {
	return h.follow(ctx, instrument, view{send: send})
}

func (h *Hub) follow(ctx context.Context, instrument string, v view) error {
	h.watchers.Add(1)
	defer h.watchers.Add(-1)
	f := h.open(instrument)
	defer h.leave(f)
	v.hub, v.feed, v.seen = h, f, map[string]uint64{}
	tick := time.NewTicker(newsEvery)
	defer tick.Stop()
	for {
		if err := v.sendUpdates(); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// view is what one page has seen.
type view struct {
	hub   *Hub
	feed  *feed
	send  Send
	all   bool              // it may see more than the market
	seen  map[string]uint64 // versions by kind
	tape  *tape.Tape
	trade uint64 // seq of the last trade
	bust  uint64 // seq of the last bust
	bar   int64  // time of the last bar
	alive time.Time
	board *board
}

// sendUpdates sends what the page has not seen.
func (v *view) sendUpdates() error {
	h, f := v.hub, v.feed
	for _, of := range []struct {
		kind  string
		from  *topic
		shown bool
	}{
		{"listed", &h.instruments, true}, {"opens", &h.opens, true}, {"book", &f.book, true},
		{"exchanges", &h.exchanges, v.all}, {"shards", &h.shards, v.all}, {"journal", &h.journal, v.all}, {"delay", &f.delay, v.all},
		{"backup", &h.backup, v.all},
	} {
		text, version := of.from.after(v.seen[of.kind])
		if text == nil || !of.shown {
			continue
		}
		if err := v.send(of.kind, text); err != nil {
			return err
		}
		v.seen[of.kind] = version
	}
	if b := h.board.Load(); b != v.board {
		if err := v.json("instruments", b.viewsWith(f.name)); err != nil {
			return err
		}
		v.board = b
	}
	if err := v.market(); err != nil {
		return err
	}
	if time.Since(v.alive) < aliveEvery {
		return nil
	}
	v.alive = time.Now()
	return v.json("alive", map[string]int64{
		"exchanges": h.instruments.age(), "shards": h.shards.age(), "book": f.book.age(),
	})
}

// market sends new trades and bars. A bar that grows is sent again.
func (v *view) market() error {
	trades, bars, anew := v.unseen()
	if anew {
		if err := v.json("abandoned", true); err != nil {
			return err
		}
	}
	if !v.all {
		for i := range trades {
			trades[i].Maker, trades[i].Taker = 0, 0
		}
	}
	if len(trades) > 0 {
		if err := v.json("trades", trades); err != nil {
			return err
		}
		v.trade = trades[len(trades)-1].Seq
	}
	if len(bars) > 0 && (len(trades) > 0 || v.bar == 0) {
		if err := v.json("bars", bars); err != nil {
			return err
		}
		v.bar = bars[len(bars)-1].Time
	}
	return nil
}

func (v *view) json(kind string, content any) error {
	text, err := json.Marshal(content)
	if err != nil {
		return err
	}
	return v.send(kind, text)
}
