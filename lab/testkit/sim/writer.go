package sim

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
	"github.com/countinghouse/countinghouse/writer/engine"
)

func forEngine(c *succession.Config) {
	c.Engine = func(*record.AccountOpened) error { return nil }
	c.Checkpoints, c.Partner = nil, nil
	c.Track = func(context.Context) (succession.Tracked, error) { return engine.NewTracker(), nil }
}

// writer is pairing.Active for an engine. It opens and numbers as package writer does.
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
	w.x.writing = w
	return nil
}

// reply follows the sidecar's Status.
type reply struct {
	sequence, durable uint64
	isOutOfOrder      bool
}

// serve follows the sidecar's Publish and List. It returns false if the request gets no answer.
func (w *writer) serve(in input) (r reply, isAnswered bool) {
	x := w.x
	x.require(w.sequence >= x.publisher.durable, "once", "%s continues after sequence %d, but %d was durable", x.name, w.sequence, x.publisher.durable)
	if w.Published() == 0 {
		w.list()
	}
	isNew := in.sequence > w.sequence
	if in.isListing() {
		isNew = in.tick != w.tick()
	}
	if w.Durable() == w.Published() {
		r.durable = w.sequence
	}
	place := engine.Place{After: in.after, IsGiven: true}
	switch {
	case !place.Admits(w.sequence, isNew):
		return reply{sequence: w.sequence, isOutOfOrder: true}, true
	case isNew && x.closed:
		return r, false
	case isNew && in.isListing():
		w.changeTick(in.tick)
	case isNew:
		w.store(in)
	}
	x.traded, r.sequence = w.outbox.last, w.sequence
	if in.isListing() || x.allWait {
		r.durable = r.sequence
		return r, w.WaitDurable(w.alive, w.Published()) == nil
	}
	w.noteAnswer(w.Published())
	return r, true
}

// tick returns the tick that was listed last. The checks' tree of transactions stands in for the writer's catalog.
func (w *writer) tick() uint32 {
	for t := w.outbox.last; ; t = t.parent {
		if r := &t.records[0]; r.Type == record.TypeInstrumentListed {
			return r.InstrumentListed().TickSize
		}
	}
}

func (w *writer) changeTick(tick uint32) {
	now := w.x.recordTime()
	w.stage(symbols[1], record.TypeInstrumentListed, now).InstrumentListed().TickSize = tick
	w.mark(now)
	w.outbox.Commit()
}

func (w *writer) list() {
	now := w.x.recordTime()
	for _, sym := range symbols[1:] {
		w.stage(sym, record.TypeInstrumentListed, now).InstrumentListed().TickSize = 1
	}
	w.mark(now)
	w.outbox.Commit()
}

func (w *writer) store(in input) {
	now, hasGap := w.x.recordTime(), in.sequence != w.sequence+1
	w.sequence = in.sequence
	trade := w.stage(pick(w.x.world, symbols[1:]), record.TypeTradeExecuted, now).TradeExecuted()
	trade.TradeID, trade.Price = in.sequence, int64(in.tick)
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
