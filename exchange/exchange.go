package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/internal/rejections"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/phases"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/internal/system/hugepages"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Errors that callers handle, beside those of package recorder.
var (
	// ErrTerms means that an instrument's tick or tick value differs from its listing.
	ErrTerms = listing.ErrTerms
	// ErrClosed means that the exchange was closed.
	ErrClosed = errors.New("exchange is closed")
)

// Exchange is a running exchange. It is safe for concurrent use.
type Exchange struct {
	*recorder.Recorder
	config     Config
	router     *router.Router
	rejections *rejections.Log
	gateway    atomic.Pointer[gateway.Gateway]
	recovery   Recovery

	checkpoints    checkpoint.Dir
	phases         phases.Scheduler
	upkeepFailures atomic.Uint64
	reloaded       atomic.Pointer[order.Set]          // the instrument file as last read; nil before that
	unapplied      atomic.Pointer[[]order.Instrument] // the wanted instruments; nil while no change is under way or waits
	faultyFile     atomic.Bool                        // see fileWatch
	verifying      atomic.Bool
	verified       atomic.Uint64 // global sequence number of the last verified checkpoint
	mismatches     atomic.Uint64 // checkpoints that failed verification

	closing     sync.Once
	closed      Closed
	closeErr    error
	undelivered error
}

// Open recovers an exchange as the package's documentation describes. When it returns, the exchange accepts orders. ctx
// bounds only the recovery.
func Open(ctx context.Context, config Config) (*Exchange, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	hugepages.ForHeap()
	config.Client.LookAhead = true
	c, err := client.New(config.Shards, config.Client)
	if err != nil {
		return nil, err
	}
	if err := config.checkClock(ctx, c); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return start(ctx, config, c, nil)
}

// open starts accepting requests through router.
func (x *Exchange) open(ex *core.Exchange, router *router.Router) error {
	x.router, x.rejections = router, rejections.New(router, x.NeverStored)
	router.Start(ex)
	return x.BeginWriting(func() { router.Close() })
}

// Router accepts requests and queries from any number of goroutines. Callers must not use its Start and Close. Once the
// exchange stops, it answers with risk.Unavailable.
func (x *Exchange) Router() *router.Router { return x.router }

// Rejections is where the server records the requests that it has rejected.
func (x *Exchange) Rejections() *rejections.Log { return x.rejections }

// Fanout returns the fanout to local listeners. It also works during and after shutdown.
func (x *Exchange) Fanout() *gateway.Fanout { return x.gateway.Load().Fanout() }

// Config returns the configuration with its defaults filled in, and with the current calendars.
func (x *Exchange) Config() Config {
	c := x.config
	if set := x.reloaded.Load(); set != nil {
		c.Instruments.Calendars = set.Calendars
	}
	return c
}

// Recovery returns what Open found and did.
func (x *Exchange) Recovery() Recovery { return x.recovery }

// NeverStored reports whether the venue was begun without storage, which has not confirmed a record since.
func (x *Exchange) NeverStored() bool { return x.config.Init && !x.recovery.Fenced && x.Durable() == 0 }

// WaitDurable blocks until every record up to globalSeq is in the journal, on the disks of a quorum.
// It fails with ctx's error, with subscriber.ErrStopped if the exchange stops, or with ErrDropped.
func (x *Exchange) WaitDurable(ctx context.Context, globalSeq uint64) error {
	if err := x.checkWhole(); err != nil {
		return err
	}
	return cmp.Or(x.Tracker().WaitDurable(ctx, globalSeq), x.checkWhole())
}

// OnDurable calls done once, when WaitDurable would return. done must not block. Each outstanding call takes memory, so
// the caller must bound their number.
func (x *Exchange) OnDurable(globalSeq uint64, done func(error)) {
	switch err := x.checkWhole(); {
	case err != nil:
		done(err)
	case x.config.Policy == gateway.Drop:
		x.Tracker().OnDurable(globalSeq, func(err error) { done(cmp.Or(err, x.checkWhole())) })
	default:
		x.Tracker().OnDurable(globalSeq, done)
	}
}

var errNotWhole = fmt.Errorf("%w under the policy drop, so no restart can bring this state back", recorder.ErrDropped)

// checkWhole returns an error once a record was dropped. From then on nothing is durable, even if it is stored.
func (x *Exchange) checkWhole() error {
	if x.lost() > 0 {
		return errNotWhole
	}
	return nil
}

// State returns books, accounts, positions and numbering. Orders wait while they
// are copied.
// It returns ErrClosed once the exchange has ended.
func (x *Exchange) State() (core.State, error) {
	s, ok := x.router.State()
	if !ok {
		return core.State{}, ErrClosed
	}
	return s, nil
}

// lost returns the number of records dropped under the policy Drop.
func (x *Exchange) lost() uint64 {
	if gw := x.gateway.Load(); gw != nil {
		return gw.Dropped()
	}
	return 0
}

// Closed says how an exchange ended.
type Closed struct {
	State   core.State // the last one, empty when Failed was closed
	Drained bool       // everything is on disk on a quorum; otherwise the rest waits in the outbox
}

// Undelivered returns an error that wraps ErrUndelivered if Close has left records that are not durable. Call it after
// Close.
func (x *Exchange) Undelivered() error { return x.undelivered }

// Close stops accepting requests, waits up to Config.CloseWait for the outbox to drain, saves the state, and stops.
func (x *Exchange) Close() (Closed, error) {
	x.closing.Do(func() { x.closed, x.closeErr = x.close() })
	return x.closed, x.closeErr
}

func (x *Exchange) close() (out Closed, err error) {
	x.rejections.Flush()
	ex := x.router.Close()
	out.Drained, x.undelivered = x.Stop()
	switch {
	case ex != nil:
		s := ex.Snapshot()
		s.Time = ex.Gateway().Latest()
		s.AnswersHash = s.HashAnswers()
		out.State = s.StateWith(s.AnswersHash)
		err = x.NoteState(out.State.GlobalSeq, out.State.Hash()) // release syncs the records that are not durable
		if out.Drained {
			err = errors.Join(err, x.saveCheckpoint(s))
		}
	case x.lost() > x.NotedDrops():
		x.NoteDrops()
	}
	return out, errors.Join(err, x.Release())
}

// Stats is a snapshot of the exchange's statistics.
type Stats struct {
	Core        core.Totals
	Outbox      outbox.Stats  // FreeRecords leaves out the room that is kept for cancels
	ClockOffset time.Duration // see router.Router.ClockOffset
	Checkpoint  Checkpoints
	Subscriber  subscriber.Stats   // of all senders together
	Senders     []subscriber.Stats // by shard, in the order of the shard map
	FaultyFile  bool               // Config.InstrumentFile cannot be used as it is; the log says why

	SettlementMissed bool // see phases.Scheduler.Missed
}

// Checkpoints identifies checkpoints by their global sequence numbers; 0 means none.
type Checkpoints struct {
	Newest     uint64 // the next start replays what follows
	Time       int64  // of the newest one, Unix nanoseconds
	Verified   uint64 // the last one verified by a replay from its predecessor
	Mismatches uint64 // how many failed that verification
	// Failures counts the checkpoints that could not be written or verified, and the journal's trims that failed.
	Failures uint64
}

// Stats returns the current statistics; it is meant for a metrics scrape or a progress line.
func (x *Exchange) Stats() Stats {
	return Stats{
		Core: x.router.Totals(), Outbox: x.outboxStats(),
		Checkpoint: x.checkpointStats(), ClockOffset: x.router.ClockOffset(),
		Subscriber: x.Delivery(), Senders: x.Senders(), FaultyFile: x.faultyFile.Load(),
		SettlementMissed: x.phases.Missed(x.router.Day(), x.router.Now()) && x.router.Running(),
	}
}

func (x *Exchange) outboxStats() outbox.Stats {
	s := x.Outbox().Stats()
	x.router.Query(func(_ int64, e *core.Exchange) {
		s.FreeRecords -= min(s.FreeRecords, uint64(e.Gateway().KeptForEnds()))
	})
	return s
}

func (x *Exchange) checkpointStats() Checkpoints {
	c := Checkpoints{Newest: x.Succession().Saved.GlobalSeq(), Time: x.Succession().Saved.Time()}
	c.Verified, c.Mismatches, c.Failures = x.verified.Load(), x.mismatches.Load(), x.upkeepFailures.Load()
	return c
}
