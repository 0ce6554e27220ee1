package sim

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/internal/recovery/history"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/recovery/succession/pairing"
	"github.com/countinghouse/countinghouse/internal/writer/engine"
	"github.com/countinghouse/countinghouse/record"
)

// publisher is a user's engine. In a world that has one, the pair are its writers instead of exchanges.
type publisher struct {
	numbers []uint64 // of its transactions so far, with gaps; each has one trade, whose id is the number
	durable uint64   // the highest one that a writer has called durable
}

func (w *world) addPublisher() {
	w.publisher, w.retention.BytesMax = new(publisher), math.MaxInt64
}

// numberAfter returns the engine's next number after the last one that a writer has.
func (w *world) numberAfter(last uint64) uint64 {
	e := w.publisher
	if i := slices.Index(e.numbers, last) + 1; i < len(e.numbers) {
		w.note("the engine", "sends again", e.numbers[i])
		return e.numbers[i]
	}
	next := last + 1
	if w.oneIn(8) {
		next += w.rand.Uint64N(5)
	}
	e.numbers = append(e.numbers, next)
	return next
}

func forEngine(c *succession.Config) {
	c.Engine = func(*record.AccountOpened) error { return nil }
	c.Track = func(context.Context) (succession.Tracked, error) { return engine.NewTracker(), nil }
}

// writer is pairing.Active for an engine. It opens and numbers as package internal/writer does.
type writer struct {
	*active
	sequence uint64
	seqs     map[record.Symbol]uint64
}

func (x *exchange) startWriter(ctx context.Context, c *caller, yield pairing.Yield, from *succession.Mirror) (pairing.Active, error) {
	w := &writer{active: &active{role: x.newRole(c), known: x.disk.loadState(), restartSubscriber: func() {}}}
	config := x.config(w.client)
	config.Yield, config.Grant, config.Displaced = yield, w.grant, w.stopped
	w.Writer = succession.NewWriter(w.alive, config)
	tracker := engine.NewTracker()
	if from != nil {
		tracker = from.Tracked().(*engine.Tracker)
		tracker.History = from.Lag().History
	}
	_, err := w.Start(ctx, w.known, from)
	if err == nil {
		err = w.resume(ctx, tracker.State)
	}
	if err != nil {
		w.end()
		w.Close(true)
		return nil, err
	}
	w.spawn(w.keepJournal)
	return w, nil
}

// resume delivers the last run's records, and reads the engine's number back.
func (w *writer) resume(ctx context.Context, state *engine.State) (err error) {
	x, o := w.x, w.x.disk.outbox
	w.outbox, o.last = o, x.lastEndingAt(o.Published())
	if r, has := o.At(o.Published()); has {
		o.last = x.byTime[r.Time]
	}
	if err := w.Admit(); err != nil {
		return err
	}
	w.spawn(w.subscribe)
	ctx, cancel := x.WithTimeout(ctx, storageWait)
	defer cancel()
	if err := w.WaitDurable(ctx, o.Published()); err != nil {
		return fmt.Errorf("store the last run's records: %w", err)
	}
	w.sequence, err = state.Advance(ctx, history.Source{Shards: w.client, Host: x.host}, o.Published(), func() {})
	w.seqs = state.LastSeqs()
	return cmp.Or(w.cause, err)
}

func (w *writer) Serve() error {
	w.x.trading = w.active
	w.x.checkLeases()
	w.spawn(w.publish)
	return nil
}

// publish takes the engine's transactions while the lease holds.
func (w *writer) publish(ctx context.Context) error {
	x, e := w.x, w.x.publisher
	for x.sleep(ctx, orderEvery) {
		if !x.leased() || x.closed {
			continue
		}
		x.require(w.sequence >= e.durable, "once", "%s continues after sequence %d, but %d was durable", x.name, w.sequence, e.durable)
		if w.Durable() == w.Published() {
			e.durable = w.sequence
		}
		if w.Published() == 0 {
			w.list()
		}
		w.store(x.numberAfter(w.sequence))
		x.traded = w.outbox.last
	}
	return nil
}

func (w *writer) list() {
	now := w.x.recordTime()
	for _, sym := range symbols[1:] {
		w.stage(sym, record.TypeInstrumentListed, now).InstrumentListed().TickSize = 1
	}
	w.mark(now)
	w.outbox.Commit()
}

func (w *writer) store(sequence uint64) {
	now, hasGap := w.x.recordTime(), sequence != w.sequence+1
	w.sequence = sequence
	w.stage(pick(w.x.world, symbols[1:]), record.TypeTradeExecuted, now).TradeExecuted().TradeID = sequence
	if hasGap || w.x.oneIn(40) {
		w.mark(now)
	}
	w.outbox.Commit()
}

func (w *writer) mark(now int64) {
	b := w.stage(engine.Accounts, record.TypeAccountOpened, now).AccountOpened()
	b.Foreign, b.Sequence = 1, w.sequence
}

func (w *writer) stage(sym record.Symbol, kind record.Type, now int64) *record.Record {
	w.seqs[sym]++
	r := w.outbox.Next()
	r.Type, r.Instrument, r.Seq, r.Time = kind, sym, w.seqs[sym], now
	return r
}

// checkTrades runs at the end. The lake has each of the engine's trades once, in order.
func (w *world) checkTrades() {
	var ids []uint64
	for _, t := range w.lake.read {
		if r := t.rows[0]; r.Type == record.TypeTradeExecuted {
			ids = append(ids, r.TradeExecuted().TradeID)
		}
	}
	e := w.publisher
	sent := e.numbers[:min(len(ids), len(e.numbers))]
	w.require(slices.Equal(ids, sent), "once", "the lake has the trades %v, not %v", ids, sent)
	w.require(e.durable == 0 || slices.Contains(ids, e.durable), "once", "the lake lacks trade %d, which was durable", e.durable)
}

// writerFaults destroy no stored record.
var writerFaults = slices.DeleteFunc(slices.Concat(shardFaults, otherFaults), func(f fault) bool {
	return slices.Contains([]string{"foreign shard", "foreign outbox", "foreign checkpoints", "stale checkpoints", "stale outbox"}, f.name)
})

// harass is a storm for an engine's writers.
func (p *person) harass(ctx context.Context) {
	p.awaitTrading(ctx)
	for p.sleep(ctx, p.upTo(outageMax/2)) && p.now < faultsFor {
		p.injectSome(writerFaults, append(p.shards[:], p.owners[accounts])...)
	}
}
