package subscriber

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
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
	// Outbox is the exchange's outbox, with a cursor for each shard.
	Outbox *outbox.Writer
	Shards *client.Map
	// Lost, if set, returns how many records the exchange has dropped.
	Lost func() uint64
	// OnStop, if set, is called with the reason why delivery has stopped for good.
	OnStop func(err error)
	// Log receives messages for operators. Default: nothing is logged.
	Log *slog.Logger
}

// Tracker is the exchange's side of delivery. From the senders' memory-mapped cursors it learns which records are
// durable, and why a sender has stopped. Its methods are safe for concurrent use; call Run exactly once.
type Tracker struct {
	config  TrackerConfig
	senders atomic.Pointer[[]senderView] // in the order of the shard map, then as added
	adding  sync.Mutex
	socket  *wakeup.Socket
	local   atomic.Pointer[wakeup.Socket] // the subscriber's, if it runs in this process
	recheck time.Duration
	whole   watermark
	waits   chan struct{} // signalled when there is a new waiter
	delay   atomic.Pointer[delay]
	stall   stall
}

// senderView is a read-only view of a sender's cursor.
type senderView struct {
	shard  string
	cursor *outbox.CursorView
}

// delay is why nothing can be delivered yet.
type delay struct {
	err    error
	at     time.Time
	errors uint64           // number of errors so far
	oldest map[string]int64 // see Delayed
}

// NewTracker opens views of the senders' cursors.
func NewTracker(c TrackerConfig) (*Tracker, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	t := &Tracker{config: c, recheck: recheckEvery, waits: make(chan struct{}, 1)}
	t.senders.Store(new([]senderView))
	for i := range c.Shards.Shards {
		if err := t.Add(c.Shards.Shards[i].Name); err != nil {
			return nil, err
		}
	}
	var err error
	if t.socket, err = wakeup.Open(c.Outbox.Dir(), exchangeSocket, subscriberSocket, c.Log); err != nil {
		return nil, fmt.Errorf("subscriber: %w", err)
	}
	return t, nil
}

// Add starts following a shard's sender, if it is new. The exchange must not publish records
// for that shard earlier, or they would be reported durable too soon. Add fails until the
// sender has started and caught up with the others.
func (t *Tracker) Add(shard string) error {
	t.adding.Lock()
	defer t.adding.Unlock()
	senders := *t.senders.Load()
	for _, sd := range senders {
		if sd.shard == shard {
			return nil
		}
	}
	v, err := outbox.ViewCursor(t.config.Outbox.Dir(), CursorName(shard))
	if err != nil {
		return fmt.Errorf("subscriber: shard %s: %w", shard, err)
	}
	if at, whole := v.GlobalSeq(), t.whole.load(); at < whole {
		return fmt.Errorf("subscriber: shard %s: its sender is at record %d, the others are at %d", shard, at, whole)
	}
	senders = append(slices.Clip(senders), senderView{shard, v})
	t.senders.Store(&senders)
	return nil
}

// poll wakes the waiters whose records have become durable.
func (t *Tracker) poll() {
	for {
		senders := t.senders.Load()
		lowest := (*senders)[0].cursor.GlobalSeq()
		for _, sd := range (*senders)[1:] {
			lowest = min(lowest, sd.cursor.GlobalSeq())
		}
		if t.senders.Load() == senders { // otherwise the cursors may have passed records of a shard that was just added
			t.whole.raise(lowest)
			return
		}
	}
}

// calmFor is how long a Tracker without waiters ignores the senders after they have woken it. They move their cursors
// thousands of times a second. A report is noticed at most this much later.
const calmFor = 10 * time.Millisecond

// Run follows the cursors, and wakes the subscriber for new records, until ctx is done.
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
		for _, sd := range *t.senders.Load() {
			if report := sd.cursor.Note(openCount); len(report) > 0 {
				return reportedError(report)
			}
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

// hurry is called for each new waiter. If it is the only one, hurry wakes the senders, whose next poll may be a
// millisecond away. With more waiters, the senders are busy anyway.
func (t *Tracker) hurry() {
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

// Delayed records, for the statistics, why delivery cannot start yet and the time of each
// shard's oldest waiting record, in Unix nanoseconds. A nil err clears both. It is not safe
// for concurrent use.
func (t *Tracker) Delayed(err error, oldest map[string]int64) {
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
	t.hurry()
}

// WaitDurable is the blocking form of OnDurable. It also fails when ctx ends.
func (t *Tracker) WaitDurable(ctx context.Context, globalSeq uint64) error {
	t.poll()
	if err := t.whole.waitAnd(ctx, globalSeq, t.hurry); err != nil {
		return fmt.Errorf("subscriber: record %d: %w", globalSeq, err)
	}
	return nil
}

// WaitDrained returns when everything that was published before the call is
// durable on a quorum of its shard, or with an error when ctx ends.
func (t *Tracker) WaitDrained(ctx context.Context) error {
	return t.WaitDurable(ctx, t.config.Outbox.Published())
}

// Senders returns the cursor and lag of each sender.
func (t *Tracker) Senders() []Stats {
	senders := *t.senders.Load()
	all := make([]Stats, len(senders))
	for i, sd := range senders {
		s := Stats{Shard: sd.shard, State: StateExternal, Cursor: sd.cursor.GlobalSeq()}
		if published := t.config.Outbox.Published(); published > s.Cursor {
			s.LagRecords = published - s.Cursor
		}
		if d := t.delay.Load(); d != nil {
			s.State, s.LastError, s.LastErrorAt, s.Errors = StateRetrying, d.err, d.at, d.errors
			if at := d.oldest[s.Shard]; at > 0 {
				s.LagAge = max(0, time.Since(time.Unix(0, at)))
			}
		}
		if err := t.whole.failure(); err != nil {
			s.State, s.LastError = stateOf(err), err
			if errors.Is(err, ErrStopped) {
				s.State = StateStopped
			}
		}
		all[i] = s
	}
	return all
}

// Stats returns the lowest cursor and the largest lag of all senders.
func (t *Tracker) Stats() Stats {
	senders := t.Senders()
	sum := senders[0]
	sum.Shard = ""
	for _, sd := range senders[1:] {
		sum.Cursor, sum.LagRecords, sum.LagAge = min(sum.Cursor, sd.Cursor), max(sum.LagRecords, sd.LagRecords), max(sum.LagAge, sd.LagAge)
	}
	if t.config.Lost != nil {
		sum.Lost = t.config.Lost()
	}
	return sum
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
