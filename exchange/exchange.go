package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/internal/rejections"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/phases"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/exchange/statefile"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/recovery/presence"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/system/hugepages"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Errors that callers handle; test with errors.Is. They say what differs and what to do. An outbox in use gives
// outbox.ErrLocked, and one of another cluster outbox.ErrWrongCluster.
var (
	// ErrDiverged means that outbox, shards and state file disagree about the history. Nothing was written to the
	// shards beyond the point where they agree.
	ErrDiverged = subscriber.ErrDiverged
	// ErrShards means that shards which the start needs did not answer.
	ErrShards = succession.ErrShards
	// ErrTerms means that an instrument's tick or tick value differs from its listing.
	ErrTerms = listing.ErrTerms
	// ErrDropped means that records were dropped under the policy Drop, so that
	// nothing can be rebuilt from what is left.
	ErrDropped = succession.ErrDropped
	// ErrNoCheckpoint means that records were trimmed from the shards, and no checkpoint covers them.
	ErrNoCheckpoint = succession.ErrNoCheckpoint
	// ErrOccupied means that a start would have fenced a live exchange or engine; see Config.MayDisplace.
	ErrOccupied = presence.ErrOccupied
	// ErrClosed means that the exchange was closed.
	ErrClosed = errors.New("exchange is closed")
)

// Exchange is a running exchange. It is safe for concurrent use.
type Exchange struct {
	config     Config
	client     *client.Client
	outbox     *outbox.Writer
	delivery   *subscriber.Tracker // knows what is durable
	subscriber *subscriber.Process // nil with an external subscriber
	router     *router.Router
	rejections *rejections.Log
	gateway    atomic.Pointer[gateway.Gateway]
	recovery   Recovery
	files      *files
	writer     *succession.Writer
	promotion  *storagepb.Promotion // that the start has completed, or nil
	leaving    atomic.Bool          // all is durable, and a successor may fence this exchange

	known          *statefile.State
	noting         sync.Mutex // held to change or store known after the start
	checkpoints    checkpoint.Dir
	saved          *checkpoint.Newest
	phases         phases.Scheduler
	upkeepFailures atomic.Uint64
	reloaded       atomic.Pointer[order.Set]          // the instrument file as last read; nil before that
	unapplied      atomic.Pointer[[]order.Instrument] // the wanted instruments; nil while no change is under way or waits
	faultyFile     atomic.Bool                        // see fileWatch
	verifying      atomic.Bool
	verified       atomic.Uint64 // global sequence number of the last verified checkpoint
	mismatches     atomic.Uint64 // checkpoints that failed verification

	alive      context.Context // for the background goroutines
	end        context.CancelFunc
	background sync.WaitGroup

	mu     sync.Mutex
	cause  error         // why failed was closed
	failed chan struct{} // closed when the exchange can not go on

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
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.cause != nil {
		return x.cause
	}
	x.router, x.rejections = router, rejections.New(router, x.NeverStored)
	router.Start(ex)
	return nil
}

// release ends everything that was started.
func (x *Exchange) release() error {
	x.end()
	x.background.Wait()
	hasOpened := x.router != nil
	if x.config.isForeign() {
		hasOpened = x.gateway.Load() != nil
	}
	x.writer.Close(x.config.Lease == nil || !hasOpened) // one of a pair that has written keeps the place for its partner
	return errors.Join(x.files.Close(), x.client.Close())
}

// Router accepts requests and queries from any number of goroutines. Callers must not use its Start and Close. Once the
// exchange stops, it answers with risk.Unavailable.
func (x *Exchange) Router() *router.Router { return x.router }

// Rejections is where the server records the requests that it has rejected.
func (x *Exchange) Rejections() *rejections.Log { return x.rejections }

// Fanout returns the fanout to local listeners. It also works during and after shutdown.
func (x *Exchange) Fanout() *gateway.Fanout { return x.gateway.Load().Fanout() }

// Client returns the client of the storage nodes, for reading.
func (x *Exchange) Client() *client.Client { return x.client }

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

// Published returns the global sequence number of the last published record. It does not wait for a running request.
func (x *Exchange) Published() uint64 { return x.outbox.Published() }

// Grown returns a channel that is closed when a record after globalSeq is published, or a little earlier.
func (x *Exchange) Grown(globalSeq uint64) <-chan struct{} { return x.outbox.Grown(globalSeq) }

// Durable returns the global sequence number up to which all records are durable.
func (x *Exchange) Durable() uint64 { return x.delivery.Durable() }

// Stall returns for how long records have waited while none has become durable.
func (x *Exchange) Stall() time.Duration { return x.delivery.Stall() }

// NeverStored reports whether the venue was begun without storage, which has not confirmed a record since.
func (x *Exchange) NeverStored() bool { return x.config.Init && !x.recovery.Fenced && x.Durable() == 0 }

// Backlog returns Published if an external subscriber has not yet delivered up to global sequence number due, and
// otherwise 0. Such a subscriber can still deliver after this exchange has stopped.
func (x *Exchange) Backlog(due uint64) uint64 {
	if x.config.ExternalSubscriber && x.delivery.Stats().Cursor < due {
		return x.Published()
	}
	return 0
}

// WaitDurable blocks until every record up to globalSeq is in the journal, on the disks of a quorum.
// It fails with ctx's error, with subscriber.ErrStopped if the exchange stops, or with ErrDropped.
func (x *Exchange) WaitDurable(ctx context.Context, globalSeq uint64) error {
	if err := x.checkWhole(); err != nil {
		return err
	}
	return cmp.Or(x.delivery.WaitDurable(ctx, globalSeq), x.checkWhole())
}

// OnDurable calls done once, when WaitDurable would return. done must not block. Each outstanding call takes memory, so
// the caller must bound their number.
func (x *Exchange) OnDurable(globalSeq uint64, done func(error)) {
	switch err := x.checkWhole(); {
	case err != nil:
		done(err)
	case x.config.Policy == gateway.Drop:
		x.delivery.OnDurable(globalSeq, func(err error) { done(cmp.Or(err, x.checkWhole())) })
	default:
		x.delivery.OnDurable(globalSeq, done)
	}
}

var errNotWhole = fmt.Errorf("%w under the policy drop, so no restart can bring this state back", ErrDropped)

// checkWhole returns an error once a record was dropped. From then on nothing is durable, even if it is stored.
func (x *Exchange) checkWhole() error {
	if x.lost() > 0 {
		return errNotWhole
	}
	return nil
}

// WaitDrained returns when everything that is published at the time of the call
// is on disk on a quorum of its shard.
func (x *Exchange) WaitDrained(ctx context.Context) error {
	published := x.Published()
	if err := x.delivery.WaitDurable(ctx, published); err != nil {
		return err
	}
	return x.awaitShards(ctx, published, func(s *storagepb.JournalState) bool { return s.Epoch == 0 && x.config.ExternalSubscriber })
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

// Collector returns the Prometheus metrics of subscriber and journal.
func (x *Exchange) Collector() prometheus.Collector {
	if x.subscriber != nil {
		return journalCollector{x.subscriber.Collector(), x}
	}
	return journalCollector{x.delivery.Collector(), x}
}

// Failed is closed when the exchange cannot continue, for example because it was fenced or a shard diverges. It then
// rejects all requests. Err says why, and the caller must call Close.
func (x *Exchange) Failed() <-chan struct{} { return x.failed }

// Err returns why Failed was closed, nil if it was not.
func (x *Exchange) Err() error {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.cause
}

// deliveryStopped stops the exchange because delivery has stopped for good. Further trading would fill the outbox
// with records that can never be delivered.
func (x *Exchange) deliveryStopped(err error) {
	err = succession.Diverged(err)
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.cause != nil || x.leaving.Load() {
		return
	}
	x.cause = err
	x.config.Log.Error("the exchange stops", "error", err)
	if x.router != nil {
		x.router.Close()
	}
	close(x.failed)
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

// ErrUndelivered means that an exchange has stopped before all its records were durable.
var ErrUndelivered = errors.New("the exchange stopped with undelivered records")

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
	ctx, cancel := context.WithTimeout(x.alive, x.config.CloseWait)
	defer cancel()
	stop := x.config.report(ctx, func() Progress {
		return Progress{Phase: PhaseDrain, Done: x.stats().Cursor, Total: x.outbox.Published()}
	})
	out.Drained = x.delivery.WaitDrained(ctx) == nil
	if out.Drained {
		x.leaveDurable(ctx)
	}
	stop()
	x.end()
	x.background.Wait()
	if durable, published := x.delivery.Durable(), x.outbox.Published(); !out.Drained && durable < published {
		x.undelivered = fmt.Errorf("%w: records %d to %d may be only in %s; bring the shards back, and start this exchange again on that outbox",
			ErrUndelivered, durable+1, published, x.config.OutboxDir)
	}
	if x.config.Leave != nil && !x.leaving.Load() {
		x.config.Leave(x.Backlog(x.Published()))
	}
	switch {
	case ex != nil:
		s := ex.SparseSnapshot()
		s.Time = ex.Gateway().Latest()
		s.AnswersHash = s.HashAnswers()
		out.State = s.StateWith(s.AnswersHash)
		err = x.noteState(out.State.GlobalSeq, out.State.Hash()) // release syncs the records that are not durable
		if out.Drained {
			err = errors.Join(err, x.saveCheckpoint(s))
		}
	case x.lost() > x.known.Dropped:
		x.noteDrops()
	}
	return out, errors.Join(err, x.release())
}

// leaveDurable lets a successor take over at once. Until one does, the shards may still get their last records.
func (x *Exchange) leaveDurable(ctx context.Context) {
	if x.leaving.Store(true); x.config.Drained != nil {
		x.config.Drained()
	}
	if x.config.Leave != nil {
		x.config.Leave(0)
	}
	if x.config.ExternalSubscriber { // it goes on without this process, or is not there
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, pollEvery)
		defer cancel()
	}
	succeeded := func(s *storagepb.JournalState) bool {
		return subscriber.IncarnationOf(s.Epoch) > x.writer.Permit().Incarnation
	}
	if err := x.awaitShards(ctx, x.Published(), succeeded); err != nil && x.Err() == nil {
		x.config.Log.Warn("all records are durable; the next exchange delivers the rest", "because", err)
	}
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
		Subscriber: x.stats(), Senders: x.senders(), FaultyFile: x.faultyFile.Load(),
		SettlementMissed: x.phases.Missed(x.router.Day(), x.router.Now()) && x.router.Running(),
	}
}

func (x *Exchange) outboxStats() outbox.Stats {
	s := x.outbox.Stats()
	x.router.Query(func(_ int64, e *core.Exchange) {
		s.FreeRecords -= min(s.FreeRecords, uint64(e.Gateway().KeptForEnds()))
	})
	return s
}

func (x *Exchange) checkpointStats() Checkpoints {
	c := Checkpoints{Newest: x.saved.GlobalSeq(), Time: x.saved.Time()}
	c.Verified, c.Mismatches, c.Failures = x.verified.Load(), x.mismatches.Load(), x.upkeepFailures.Load()
	return c
}

// stats returns the subscriber's statistics, or only the tracker's view of them.
func (x *Exchange) stats() subscriber.Stats {
	if x.subscriber != nil {
		if s, ok := x.subscriber.Stats(); ok {
			return s
		}
	}
	return x.delivery.Stats()
}

func (x *Exchange) senders() []subscriber.Stats {
	if x.subscriber != nil {
		if senders := x.subscriber.Senders(); senders != nil {
			return senders
		}
	}
	return x.delivery.Senders()
}

const progressEvery = 100 * time.Millisecond

// report periodically passes now() to Config.Progress, until stop is called or ctx ends.
func (c *Config) report(ctx context.Context, now func() Progress) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(progressEvery)
		defer tick.Stop()
		for {
			c.Progress(now())
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
