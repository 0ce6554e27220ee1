// Package tape follows the trades of instruments and aggregates them into bars. It shows only final trades, so no
// failure of an exchange or a leader drops or repeats one. Busted and void trades are taken out again.
//
// A Tape follows an instrument's newest trades as they come. Digests read back as far as a question needs.
package tape

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const (
	// BarNanos is how long a bar is.
	BarNanos = int64(10 * time.Second)
	// lookBack is how many past records a new tape reads.
	lookBack = 200_000
	// tradesMax and barsMax bound the trades and bars of a tape. barsMax bars cover a day.
	tradesMax = 5000
	barsMax   = 8640
	// lostAfter is how long records may take from the exchange to the shard before a tape does without them.
	lostAfter = 3 * time.Second
	// repeatEvery is the pause after a failure.
	repeatEvery = time.Second
)

// Bar is what was traded in a period. Prices are in ticks.
type Bar struct {
	Time                   int64 // start, in Unix nanoseconds
	Open, High, Low, Close int64
	Volume                 int64 // lots
	Cost                   int64 // ticks × lots
	Trades                 int64
	BuyVolume, BuyCost     int64  // the part in which the taker bought
	FirstID, LastID        uint64 // of its trades
}

// Tape has an instrument's last trades. It is safe for concurrent use.
type Tape struct {
	storage *client.Client
	name    string
	log     *slog.Logger
	last    uint64 // seq of the instrument's last record when the tape began
	ready   chan struct{}
	ended   chan struct{}
	cuts    *history.Cuts // read at the first bust; only follow uses it

	mu      sync.Mutex
	trades  []record.TradeExecuted // guarded by mu, like what follows
	busts   []record.TradeExecuted // at most tradesMax
	bars    []Bar
	read    uint64        // seq of the last record read
	forgot  uint64        // seq of the last trade that was dropped for room
	changed chan struct{} // closed by the next trade
	// trades and bars are complete from these times on, in Unix nanoseconds. Both are 0 before the first record.
	tradesFrom, barsFrom int64
}

// New returns an instrument's tape. last is the stream's latest sequence number. Run fills the tape.
func New(storage *client.Client, instrument string, last uint64, log *slog.Logger) *Tape {
	return &Tape{storage: storage, name: instrument, last: last, log: log, ready: make(chan struct{}), ended: make(chan struct{}), changed: make(chan struct{})}
}

// Ready is closed once the tape has loaded the trades from before its start.
func (t *Tape) Ready() <-chan struct{} { return t.ready }

// Abandoned is closed when a restore or an accepted loss has ended the tape. It is empty then: open another one.
func (t *Tape) Abandoned() <-chan struct{} { return t.ended }

func (t *Tape) abandoned() bool {
	select {
	case <-t.ended:
		return true
	default:
		return false
	}
}

func (t *Tape) abandon() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trades, t.bars = nil, nil
	close(t.ended)
}

// Run follows the instrument until ctx ends, or the tape is abandoned.
func (t *Tape) Run(ctx context.Context) {
	symbol, err := record.InstrumentSymbol(t.name)
	if err != nil { // the exchange lists no such name
		return
	}
	ready := sync.OnceFunc(func() { close(t.ready) })
	feed := final.Open(t.storage, t.log)
	defer feed.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lasts := context.AfterFunc(feed.Era(), cancel)
	defer func() {
		if !lasts() {
			t.abandon()
		}
	}()
	partial := false // the tape began without its shard
	for last, spare := t.last, uint64(0); ctx.Err() == nil; {
		following, stop := context.WithCancel(ctx)
		var running sync.WaitGroup
		running.Go(func() { t.follow(following, feed, final.Position{Symbol: symbol, Spare: spare}, last, ready) })
		stored, silent := t.awaitLoss(ctx, symbol, last, partial)
		stop()
		running.Wait()
		if last, spare = stored, 0; silent && t.read == 0 { // the tape begins with the journal's next records
			if spare = math.MaxUint64; !partial {
				t.log.Warn("earlier trades and bars are left out until their shard answers", "instrument", t.name)
			}
			partial = true
		} else if partial && !silent {
			partial = t.read > 0 && !t.reload(ctx, feed, symbol)
		}
	}
}

// reload reads the tape again from its usual beginning, and reports whether that has worked. follow must not be running.
func (t *Tape) reload(ctx context.Context, feed *final.Feed, symbol record.Symbol) bool {
	ctx, done := context.WithTimeout(ctx, lostAfter)
	defer done()
	whole := New(t.storage, t.name, t.read, t.log)
	if whole.follow(ctx, feed, final.Position{Symbol: symbol}, t.read, done); whole.read < t.read {
		return false
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.busts, t.cuts = whole.busts, whole.cuts
	t.trades, t.bars, t.read, t.forgot, t.tradesFrom, t.barsFrom = whole.trades, whole.bars, whole.read, whole.forgot, whole.tradesFrom, whole.barsFrom
	t.wake()
	return true
}

// follow reads on until ctx ends, and calls ready once it is past seq last. A tape without records begins lookBack
// before last.
func (t *Tape) follow(ctx context.Context, feed *final.Feed, p final.Position, last uint64, ready func()) {
	next := t.read + 1 // only follow writes it
	if next == 1 && last > lookBack {
		next = last - lookBack
	}
	advance := func(to uint64) {
		if next = to; next > last {
			ready()
		}
	}
	for advance(next); ctx.Err() == nil; {
		p.Next = next
		err := feed.Tail(ctx, p, history.Split(func(rs []record.Record) error {
			err := t.apply(ctx, rs)
			p.Spare = 0
			advance(max(next, t.read+1))
			return err
		}, func(first uint64, _ *record.HistoryCut) error { return t.void(ctx, p.Symbol, first) }))
		var refused *rpcerr.Error
		switch {
		case ctx.Err() != nil:
		case errors.As(err, &refused) && refused.FirstSeq > next: // the earlier records were trimmed
			if refused.FirstSeq > refused.LastSeq {
				t.takeLast(ctx, p.Symbol, refused.LastSeq)
			}
			advance(refused.FirstSeq)
		default:
			t.log.Warn("trades are not read", "instrument", t.name, "error", err)
			sleep.For(ctx, repeatEvery)
		}
	}
}

// takeLast reads the last record of a stream whose records are all trimmed, so that the tape knows since when it is quiet.
func (t *Tape) takeLast(ctx context.Context, symbol record.Symbol, seq uint64) {
	for ctx.Err() == nil {
		err := t.storage.Scan(ctx, symbol, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
			t.take(rs)
			return nil
		})
		if err == nil || errors.Is(err, rpcerr.ErrTrimmed) { // newer records have come, and serve as well
			return
		}
		sleep.For(ctx, repeatEvery)
	}
}

// awaitLoss returns the shard's last seq if, after lostAfter, the tape is not ready and the shard lacks seq last. The
// records up to there may have been lost in a takeover, and on a quiet instrument no others take their numbers for
// hours. It returns silent if the shard does not answer. A partial tape asks in any case, and gets any
// answer. Otherwise it returns when ctx ends.
func (t *Tape) awaitLoss(ctx context.Context, symbol record.Symbol, last uint64, partial bool) (stored uint64, silent bool) {
	ready := t.ready
	if partial {
		ready = nil
	}
	for sleep.For(ctx, lostAfter) {
		select {
		case <-ready:
			<-ctx.Done()
		default:
			asking, cancel := context.WithTimeout(ctx, lostAfter)
			stored, err := t.storage.LastSeq(asking, symbol, client.Replica{})
			cancel()
			if err != nil {
				return last, true
			}
			if stored < last || partial {
				return min(stored, last), false
			}
		}
	}
	return last, false
}

// take adds the trades among some records.
func (t *Tape) take(rs []record.Record) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.tradesFrom == 0 {
		t.tradesFrom = rs[0].Time
		if rs[0].Seq == 1 {
			t.tradesFrom = 1 // nothing was traded before
		}
		t.barsFrom = t.tradesFrom
	}
	t.read = rs[len(rs)-1].Seq
	before := len(t.trades)
	for i := range rs {
		if rs[i].Type == record.TypeTradeExecuted {
			e := rs[i].TradeExecuted()
			t.trades = append(t.trades, *e)
			t.draw(e)
		}
	}
	if len(t.trades) == before {
		return
	}
	if over := len(t.trades) - tradesMax; over > 0 {
		t.tradesFrom, t.forgot = t.trades[over-1].Time+1, t.trades[over-1].Seq
		t.trades = slices.Delete(t.trades, 0, over)
	}
	if over := len(t.bars) - barsMax; over > 0 {
		t.forgetBars(over)
	}
	t.wake()
}

// forgetBars drops the oldest n bars. REQUIRES: mu held.
func (t *Tape) forgetBars(n int) {
	t.barsFrom = t.bars[n-1].Time + BarNanos
	t.bars = slices.Delete(t.bars, 0, n)
}

// wake wakes the readers. REQUIRES: mu held.
func (t *Tape) wake() {
	close(t.changed)
	t.changed = make(chan struct{})
}

// void drops the trades from seq first on, which a history cut has voided.
func (t *Tape) void(ctx context.Context, symbol record.Symbol, first uint64) error {
	// The tape may have forgotten valid trades of the bar in which the void records begin, so that bar is read again.
	began, valid, busted := int64(0), Tape{}, t.busted()
	cuts, err := history.ReadCuts(ctx, t.storage, symbol)
	if err != nil {
		return err
	}
	err = t.storage.Scan(ctx, symbol, client.Range{FromSeq: first, Limit: 1}, client.Replica{}, func(rs []record.Record) error {
		began = rs[0].Time / BarNanos * BarNanos
		return nil
	})
	if err == nil && first > 1 {
		err = t.storage.Scan(ctx, symbol, client.Range{FromTime: began, ToSeq: first - 1}, client.Replica{}, cuts.Valid(func(r *record.Record) {
			if r.Type == record.TypeTradeExecuted && !busted[r.TradeExecuted().TradeID] {
				valid.draw(r.TradeExecuted())
			}
		}))
	}
	trimmed := errors.Is(err, rpcerr.ErrTrimmed)
	if err != nil && !trimmed {
		return err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.trades = slices.DeleteFunc(t.trades, func(e record.TradeExecuted) bool { return e.Seq >= first })
	if n := len(t.bars); trimmed && n > 0 { // the bars can not be mended
		t.forgetBars(n)
	} else {
		t.bars = append(slices.DeleteFunc(t.bars, func(b Bar) bool { return b.Time >= began }), valid.bars...)
	}
	t.wake()
	return nil
}

// draw adds a trade to its bar. REQUIRES: mu held.
func (t *Tape) draw(e *record.TradeExecuted) {
	began := e.Time / BarNanos * BarNanos
	if n := len(t.bars); n == 0 || t.bars[n-1].Time < began {
		t.bars = append(t.bars, Bar{})
	}
	t.bars[len(t.bars)-1].add(barOf(e, began))
}

// barOf returns the bar of one trade.
func barOf(e *record.TradeExecuted, began int64) *Bar {
	b := &Bar{Time: began, Open: e.Price, High: e.Price, Low: e.Price, Close: e.Price, Volume: e.Volume, Cost: e.Price * e.Volume, Trades: 1, FirstID: e.TradeID, LastID: e.TradeID}
	if e.TakerSide == record.Buy {
		b.BuyVolume, b.BuyCost = b.Volume, b.Cost
	}
	return b
}

func (b *Bar) add(next *Bar) {
	if b.Trades == 0 {
		*b = *next
		return
	}
	b.BuyVolume, b.BuyCost, b.LastID = b.BuyVolume+next.BuyVolume, b.BuyCost+next.BuyCost, next.LastID
	b.High, b.Low, b.Close = max(b.High, next.High), min(b.Low, next.Low), next.Close
	b.Volume += next.Volume
	b.Cost += next.Cost
	b.Trades += next.Trades
}

// After returns the newest trades after seq, at most last of them, and a channel that the next trade or bust closes.
func (t *Tape) After(seq uint64, last int) ([]record.TradeExecuted, <-chan struct{}) {
	t.mu.Lock()
	defer t.mu.Unlock()
	i, _ := slices.BinarySearchFunc(t.trades, seq+1, func(e record.TradeExecuted, seq uint64) int { return cmp.Compare(e.Seq, seq) })
	return slices.Clone(t.trades[max(i, len(t.trades)-last):]), t.changed
}

// Forgot reports whether a trade after seq was dropped to make room for newer ones.
func (t *Tape) Forgot(seq uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.forgot > seq
}

// reachEvery is the polling interval of Reach.
const reachEvery = 5 * time.Millisecond

// Reach waits until the tape has read the records up to seq. It returns false if ctx ends first.
func (t *Tape) Reach(ctx context.Context, seq uint64) bool {
	for {
		t.mu.Lock()
		read := t.read
		t.mu.Unlock()
		if read >= seq {
			return true
		}
		if !sleep.For(ctx, reachEvery) {
			return false
		}
	}
}

// TradesFrom returns the time from which the tape has all trades, in Unix nanoseconds: 1 if it has every trade, and 0 before
// its first record.
func (t *Tape) TradesFrom() int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.tradesFrom
}

// Bars returns the bars of the given length that begin at or after from. length must be a multiple of BarNanos. A
// period has no bar if it had no trade, or if the tape does not reach back to its start.
func (t *Tape) Bars(length, from int64) []Bar {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []Bar
	from = max(from, t.barsFrom)
	first, _ := slices.BinarySearchFunc(t.bars, from, func(b Bar, from int64) int { return cmp.Compare(b.Time, from) })
	for _, b := range t.bars[first:] {
		began := b.Time / length * length
		if began < from {
			continue
		}
		if n := len(out); n > 0 && out[n-1].Time == began {
			out[n-1].add(&b)
			continue
		}
		b.Time = began
		out = append(out, b)
	}
	return out
}

// Select returns up to limit trades for which wanted holds, oldest first: the newest of them, or else the oldest. wanted
// must not call the tape.
func (t *Tape) Select(limit int, newest bool, wanted func(*record.TradeExecuted) bool) (found []record.TradeExecuted) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for n := 0; n < len(t.trades) && len(found) < limit; n++ {
		e := &t.trades[n]
		if newest {
			e = &t.trades[len(t.trades)-1-n]
		}
		if wanted(e) {
			found = append(found, *e)
		}
	}
	if newest {
		slices.Reverse(found)
	}
	return found
}
