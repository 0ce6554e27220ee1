package sim

import (
	"cmp"
	"context"

	"github.com/countinghouse/countinghouse/exchange/books"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/statefile"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

// active is pairing.Active: a real core.Exchange that writes to the modelled outbox.
type active struct {
	role
	*succession.Writer
	outbox    *outbox
	known     *statefile.State
	engine    *core.Exchange
	inherited uint64
	epoch     uint32 // of its answers
	answered  uint64

	restartSubscriber context.CancelFunc
	holdsOrders       bool
	undelivered       error
}

func (x *exchange) start(ctx context.Context, c *caller, yield pairing.Yield, from *succession.Mirror) (pairing.Active, error) {
	if x.publisher != nil {
		return x.startWriter(ctx, c, yield, from)
	}
	x.awaitOwnJournal(ctx, from)
	a, config := &active{role: x.newRole(c), known: x.disk.loadState(), restartSubscriber: func() {}}, x.config(c)
	if config.Yield, config.Grant, config.Displaced = yield, a.grant, a.stopped; from != nil {
		config.Saved = from.Saved
	} else if x.disk.outbox != nil {
		a.inherited = x.disk.outbox.Published()
	}
	x.epochs++
	a.epoch = x.epochs
	a.Writer = succession.NewWriter(a.alive, config)
	started, err := a.Start(ctx, a.known, from)
	if a.outbox, x.blind = x.disk.outbox, false; err == nil {
		err = a.enter(books.RebuilderOf(started.Rebuilt))
	}
	if err != nil {
		a.end()
		a.Close(true)
		return nil, err
	}
	a.spawn(a.subscribe)
	a.spawn(a.keepJournal)
	a.spawn(a.keepState)
	return a, nil
}

// awaitOwnJournal keeps an exchange away from a foreign journal if nothing that it has names the venue. It would
// rightly continue the journal's history.
func (x *exchange) awaitOwnJournal(ctx context.Context, from *succession.Mirror) {
	knows := cmp.Or(x.disk.outbox, new(outbox)).label.History
	if from != nil {
		knows = from.Lag().History
	}
	x.blind = knows.Root() != x.root
	x.Park(ctx, forever, func() bool { return !x.blind || x.owners[accounts].own == nil })
}

func (a *active) enter(b *rebuild.Rebuilder) (err error) {
	x := a.x
	x.note(x.name, "opened", b.GlobalSeq())
	a.outbox.last, x.acceptLoss = x.checkState(x.name, b, a.Fenced()), false
	if a.engine, err = b.Exchange(gateway.New(a.outbox, gateway.Options{Latest: b.Latest()})); err != nil {
		return err
	}
	if x.checkSuccession(a); a.known.IDs > 0 {
		a.engine.BeginIDs(a.known.IDs)
	}
	if a.Fenced() {
		return a.Admit()
	}
	a.spawn(func(ctx context.Context) error { return a.FenceLater(ctx, func(error) {}) })
	return nil
}

func (a *active) grant(p succession.Permit) error {
	if before := a.Permit(); p.Label != before.Label {
		a.restartSubscriber()
	}
	a.x.require(a.outbox.last != nil, "foreign", "%s may deliver on top of another venue's state", a.x.name)
	a.outbox.granted, a.known.Incarnation = p.Incarnation, p.Incarnation
	return a.x.disk.StoreState(a.known)
}

// subscribe runs the real delivery under each permit.
func (a *active) subscribe(ctx context.Context) (err error) {
	x, o := a.x, a.outbox
	for err == nil && x.await(ctx, forever, func() bool { return a.Permit().Incarnation > 0 }) && ctx.Err() == nil {
		p, j := a.Permit(), x.journalConfig(a.client, checkEvery)
		j.Incarnation, j.History = p.Incarnation, p.History
		running, cancel := context.WithCancel(ctx)
		a.restartSubscriber = cancel
		err = (&journal.Pipeline{
			Config: j, Shards: shardNames, Outbox: cursor{o}, Known: func() journal.Known { return a.Permit().Known }, Observer: observer{a},
		}).Run(running)
		if cancel(); ctx.Err() == nil && err == nil {
			x.forgotten = o.Durable()
		}
	}
	return err
}

type observer struct{ *active }

func (observer) Moved(string, journal.Progress) {}
func (observer) InFlight(string, int)           {}

func (o observer) Report(shard string, err error) {
	if err != nil {
		o.x.noteError(o.x.name+" delivers to "+cmp.Or(shard, "the journal"), err)
		o.x.checkAlarm(err)
	}
}

func (o observer) Stopped(err error) {
	o.x.checkAlarm(err)
	o.stopped(err)
}

func (a *active) keepJournal(ctx context.Context) error {
	k := succession.Keeper{Writer: a.Writer, HoldOrders: func(hold bool) (was bool) {
		was, a.holdsOrders = a.holdsOrders, hold
		return was
	}}
	for a.x.sleep(ctx, checkEvery) {
		k.Turn(ctx)
	}
	return nil
}

func (a *active) keepState(ctx context.Context) (err error) {
	for x := a.x; err == nil && x.sleep(ctx, x.checkpointEvery); {
		if a.Published() == a.Saved.GlobalSeq() || a.outbox.last == nil {
			continue
		}
		x.copies = append(x.copies, x.disk.clone())
		s := a.snapshot()
		if x.notesEarly {
			a.noteState(s)
		}
		if a.WaitDurable(ctx, s.GlobalSeq) == nil {
			a.noteState(s)
			err = a.SaveCheckpoint(books.Checkpoint{Snapshot: s})
		}
	}
	return err
}

func (a *active) snapshot() *core.Snapshot {
	s := a.engine.Snapshot()
	s.Time = a.engine.Gateway().Latest()
	return s
}

// noteState writes the state file.
func (a *active) noteState(s *core.Snapshot) {
	a.known.GlobalSeq, a.known.Hash = s.GlobalSeq, s.Hash()
	a.known.Durable = a.Durable() >= s.GlobalSeq && !a.x.notesEarly
	a.x.disk.state = new(*a.known)
}

func (a *active) History() lineage.Name { return a.Permit().History }
func (a *active) Inherited() uint64     { return a.inherited }
func (a *active) Published() uint64     { return a.outbox.Published() }
func (a *active) Durable() uint64       { return a.outbox.Durable() }
func (a *active) Answered() uint64      { return a.answered }
func (a *active) Undelivered() error    { return a.undelivered }

func (a *active) noteAnswer(globalSeq uint64) { a.answered = max(a.answered, globalSeq) }

func (a *active) Grown(uint64) <-chan struct{} {
	a.outbox.grown = make(chan struct{})
	return a.outbox.grown
}

func (a *active) WaitDurable(ctx context.Context, globalSeq uint64) error {
	a.outbox.awaited = max(a.outbox.awaited, globalSeq)
	if a.x.Park(ctx, forever, func() bool { return a.Durable() >= globalSeq || a.cause != nil }); a.Durable() >= globalSeq {
		return nil
	}
	return cmp.Or(a.cause, ctx.Err())
}

func (a *active) Stoppable(ctx context.Context, published uint64) error {
	return a.WaitDurable(ctx, published)
}

func (a *active) Serve() error {
	a.x.trading = a
	a.x.checkLeases()
	a.spawn(a.trade)
	return nil
}

func (a *active) Stop() (globalSeq uint64, drained bool, err error) {
	a.x.trading = nil
	ctx, cancel := a.x.WithTimeout(a.alive, closeWait)
	defer cancel()
	sound := a.cause == nil && a.engine != nil // an engine's writer has no books to save
	if a.undelivered = a.WaitDurable(ctx, a.Published()); a.undelivered != nil {
		a.end()
	} else {
		a.x.drained()
	}
	a.x.driver.Leave()
	if a.end(); sound {
		s := a.snapshot()
		a.noteState(s)
		if a.undelivered == nil {
			err = a.SaveCheckpoint(books.Checkpoint{Snapshot: s})
		}
	}
	a.Close(false)
	return a.Published(), a.undelivered == nil, err
}
