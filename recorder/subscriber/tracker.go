package subscriber

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/outbox/wakeup"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// TrackerConfig configures a Tracker.
type TrackerConfig struct {
	// Outbox is the exchange's outbox, with an outbox.DeliveryCursor.
	Outbox *outbox.Writer
	// Shards returns the present map, for the statistics.
	Shards func() *client.Map
	// Lost, if set, returns how many records the exchange has dropped.
	Lost func() uint64
	// OnStop, if set, is called with the reason why delivery has stopped for good.
	OnStop func(err error)
	// Log receives messages for operators. Default: nothing is logged.
	Log *slog.Logger
}

// Tracker is the exchange's side of delivery. From the memory-mapped cursor it learns which records are
// durable, and why a sender has stopped. Its methods are safe for concurrent use; call Run exactly once.
type Tracker struct {
	config  TrackerConfig
	cursor  *outbox.CursorView
	socket  *wakeup.Socket
	local   atomic.Pointer[wakeup.Socket] // the subscriber's, if it runs in this process
	recheck time.Duration
	whole   watermark
	waits   chan struct{} // signalled when there is a new waiter
	delay   atomic.Pointer[delay]
	stall   stall
}

// delay is why nothing can be delivered yet.
type delay struct {
	err    error
	at     time.Time
	errors uint64 // number of errors so far
	oldest int64  // see Delayed
}

// NewTracker opens a view of the subscriber's cursor.
func NewTracker(c TrackerConfig) (*Tracker, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	t := &Tracker{config: c, recheck: recheckEvery, waits: make(chan struct{}, 1)}
	var err error
	if t.cursor, err = outbox.ViewCursor(c.Outbox.Dir(), outbox.DeliveryCursor); err != nil {
		return nil, fmt.Errorf("subscriber: %w", err)
	}
	if t.socket, err = wakeup.Open(c.Outbox.Dir(), exchangeSocket, subscriberSocket, c.Log); err != nil {
		return nil, fmt.Errorf("subscriber: %w", err)
	}
	return t, nil
}

// poll wakes the waiters whose records have become durable.
func (t *Tracker) poll() { t.whole.raise(t.cursor.GlobalSeq()) }

// calmFor is how long a Tracker without waiters ignores the subscriber after that has woken it. The cursor moves
// thousands of times a second. A report is noticed at most this much later.
const calmFor = 10 * time.Millisecond

// Run follows the cursor, and wakes the subscriber for new records, until ctx is done.
func (t *Tracker) Run(ctx context.Context) {
	defer t.whole.fail(ErrStopped)
	var running sync.WaitGroup
	running.Go(func() {
		if err := t.follow(ctx); err != nil {
			t.Stopped(err)
		}
	})
	t.announce(ctx)
	t.socket.Close()
	running.Wait()
}

// announce wakes the subscriber for new records: at once after an idle period, and otherwise often enough that the
// senders keep polling. Under load a timer paces the wake-ups, so Commit wakes nobody.
func (t *Tracker) announce(ctx context.Context) {
	for {
		published := t.config.Outbox.Published()
		t.socket.Wake()
		if !sleep.For(ctx, outbox.RestAfter/4) {
			return
		}
		for t.config.Outbox.Published() == published {
			if !sleep.Until(ctx, t.config.Outbox.Grown(published)) {
				return
			}
		}
	}
}

// follow returns why delivery has stopped for good, or nil when ctx is done.
func (t *Tracker) follow(ctx context.Context) error {
	openCount := t.config.Outbox.OpenCount()
	for woken := false; ctx.Err() == nil; woken = t.socket.Wait(t.recheck) {
		t.poll()
		t.stall.observe(t.config.Outbox.Published(), t.whole.load())
		if report := t.cursor.Note(openCount); len(report) > 0 {
			return reportedError(report)
		}
		if woken && t.whole.waiters() == 0 {
			select {
			case <-ctx.Done():
			case <-t.waits:
			case <-time.After(calmFor):
			}
		}
	}
	return nil
}

// hurry is called for each new waiter. If it is the only one, hurry wakes the journal's writer, which may be gathering or
// between two polls. With more waiters, that writer is busy anyway.
func (t *Tracker) hurry(globalSeq uint64) {
	t.config.Outbox.NoteAwaited(globalSeq)
	if local := t.local.Load(); local != nil { // it calls poll itself
		if t.whole.waiters() == 1 {
			local.Ring()
		}
		return
	}
	if t.whole.waiters() == 1 {
		t.socket.Wake()
	}
	select {
	case t.waits <- struct{}{}:
	default:
	}
}

// Delayed records, for the statistics, why delivery cannot start yet and the time of the
// oldest waiting record, in Unix nanoseconds. A nil err clears both. It is not safe
// for concurrent use.
func (t *Tracker) Delayed(err error, oldest int64) {
	if err == nil {
		t.delay.Store(nil)
		return
	}
	d := &delay{err: err, at: time.Now(), errors: 1, oldest: oldest}
	if last := t.delay.Load(); last != nil {
		d.errors += last.errors
	}
	t.delay.Store(d)
}

// Stopped fails all waits because delivery has stopped for good, and calls OnStop. Waits for records that are already
// durable succeed.
func (t *Tracker) Stopped(err error) {
	t.poll()
	t.whole.fail(err)
	if t.config.OnStop != nil {
		t.config.OnStop(err)
	}
}

// Durable returns the global sequence number up to which every record of every shard is
// durable on a quorum.
func (t *Tracker) Durable() uint64 {
	t.poll()
	return t.whole.load()
}

// OnDurable calls done once Durable reaches globalSeq, or with an error if it will not while
// this exchange runs.
func (t *Tracker) OnDurable(globalSeq uint64, done func(error)) {
	t.poll()
	t.whole.notify(globalSeq, done)
	t.hurry(globalSeq)
}

// WaitDurable is the blocking form of OnDurable. It also fails when ctx ends.
func (t *Tracker) WaitDurable(ctx context.Context, globalSeq uint64) error {
	t.poll()
	if err := t.whole.waitAnd(ctx, globalSeq, func() { t.hurry(globalSeq) }); err != nil {
		return fmt.Errorf("subscriber: record %d: %w", globalSeq, err)
	}
	return nil
}

// WaitDrained returns when everything that was published before the call is
// durable on a quorum of its shard, or with an error when ctx ends.
func (t *Tracker) WaitDrained(ctx context.Context) error {
	return t.WaitDurable(ctx, t.config.Outbox.Published())
}

// Senders returns Stats for each shard. They all wait for the journal, and the Tracker sees no further.
func (t *Tracker) Senders() []Stats {
	s, shards := t.Stats(), t.config.Shards().Shards
	s.Lost = 0
	all := make([]Stats, len(shards))
	for i := range shards {
		s.Shard = shards[i].Name
		all[i] = s
	}
	return all
}

// Stats returns the cursor and its lag.
func (t *Tracker) Stats() Stats {
	s := Stats{State: StateExternal, Cursor: t.cursor.GlobalSeq()}
	if published := t.config.Outbox.Published(); published > s.Cursor {
		s.LagRecords = published - s.Cursor
	}
	if d := t.delay.Load(); d != nil {
		s.State, s.LastError, s.LastErrorAt, s.Errors = StateRetrying, d.err, d.at, d.errors
		if d.oldest > 0 {
			s.LagAge = max(0, time.Since(time.Unix(0, d.oldest)))
		}
	}
	if err := t.whole.failure(); err != nil {
		s.State, s.LastError = stateOf(err), err
		if errors.Is(err, ErrStopped) {
			s.State = StateStopped
		}
	}
	if t.config.Lost != nil {
		s.Lost = t.config.Lost()
	}
	return s
}

// Collector exports the senders' lags and the delay set by Delayed. The subscriber's process
// exports the other metrics.
func (t *Tracker) Collector() prometheus.Collector { return trackerCollector{t} }

type trackerCollector struct{ t *Tracker }

// Describe implements prometheus.Collector.
func (c trackerCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagDesc, lostDesc, lagAgeDesc, errorsDesc, stateDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c trackerCollector) Collect(ch chan<- prometheus.Metric) {
	for _, sd := range c.t.Senders() {
		ch <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, float64(sd.LagRecords), sd.Shard)
		if sd.State == StateExternal || sd.State == StateStopped {
			continue
		}
		ch <- prometheus.MustNewConstMetric(lagAgeDesc, prometheus.GaugeValue, sd.LagAge.Seconds(), sd.Shard)
		ch <- prometheus.MustNewConstMetric(errorsDesc, prometheus.CounterValue, float64(sd.Errors), sd.Shard)
		ch <- prometheus.MustNewConstMetric(stateDesc, prometheus.GaugeValue, 1, sd.Shard, sd.State.String())
	}
	if c.t.config.Lost != nil {
		ch <- prometheus.MustNewConstMetric(lostDesc, prometheus.CounterValue, float64(c.t.config.Lost()))
	}
}
