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

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/outbox/wakeup"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// FollowerConfig configures a Follower.
type FollowerConfig struct {
	// Outbox is the exchange's outbox, with a cursor for each shard.
	Outbox *outbox.Writer
	Shards *client.Map
	// Lost is Config.Lost.
	Lost func() uint64
	// OnStop, if set, is called with the reason why delivery has stopped for good.
	OnStop func(err error)
	// Log receives messages for operators. Default: nothing is logged.
	Log *slog.Logger
}

// Follower is the exchange's side of delivery. From the senders' memory-mapped cursors it learns which records are
// durable, and why a sender has stopped. Its methods are safe for concurrent use; call Run exactly once.
type Follower struct {
	config  FollowerConfig
	senders atomic.Pointer[[]senderView] // in the order of the shard map, then as added
	socket  *wakeup.Socket
	recheck time.Duration
	whole   watermark
	waits   chan struct{} // signalled when there is a new waiter
	delay   atomic.Pointer[delay]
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

// NewFollower opens views of the senders' cursors.
func NewFollower(c FollowerConfig) (*Follower, error) {
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	f := &Follower{config: c, recheck: recheckEvery, waits: make(chan struct{}, 1)}
	f.senders.Store(new([]senderView))
	for i := range c.Shards.Shards {
		if err := f.Add(c.Shards.Shards[i].Name); err != nil {
			return nil, err
		}
	}
	var err error
	if f.socket, err = wakeup.Open(c.Outbox.Dir(), exchangeSocket, subscriberSocket, c.Log); err != nil {
		return nil, fmt.Errorf("subscriber: %w", err)
	}
	return f, nil
}

// Add starts following a shard's sender, if it is new. The exchange must not publish records
// for that shard earlier, or they would be reported durable too soon. Add fails until the
// sender has started and caught up with the others. It is not safe for concurrent use.
func (f *Follower) Add(shard string) error {
	senders := *f.senders.Load()
	for _, sd := range senders {
		if sd.shard == shard {
			return nil
		}
	}
	v, err := outbox.ViewCursor(f.config.Outbox.Dir(), CursorName(shard))
	if err != nil {
		return fmt.Errorf("subscriber: shard %s: %w", shard, err)
	}
	if at, whole := v.GlobalSeq(), f.whole.load(); at < whole {
		return fmt.Errorf("subscriber: shard %s: its sender is at record %d, the others are at %d", shard, at, whole)
	}
	senders = append(slices.Clip(senders), senderView{shard, v})
	f.senders.Store(&senders)
	return nil
}

// poll wakes the waiters whose records have become durable.
func (f *Follower) poll() {
	senders := *f.senders.Load()
	lowest := senders[0].cursor.GlobalSeq()
	for _, sd := range senders[1:] {
		lowest = min(lowest, sd.cursor.GlobalSeq())
	}
	f.whole.raise(lowest)
}

// calmFor is how long a Follower without waiters ignores the senders after they have woken it. They move their cursors
// thousands of times a second. A report is noticed at most this much later.
const calmFor = 10 * time.Millisecond

// Run follows the cursors, and wakes the subscriber for new records, until ctx is done.
func (f *Follower) Run(ctx context.Context) {
	defer f.whole.fail(ErrStopped)
	var running sync.WaitGroup
	running.Go(func() {
		if err := f.follow(ctx); err != nil {
			f.Stopped(err)
		}
	})
	f.announce(ctx)
	f.socket.Close()
	running.Wait()
}

// announce wakes the subscriber for new records: at once after a pause, and otherwise often enough that no sender rests.
// So a busy writer pays for no wake-up.
func (f *Follower) announce(ctx context.Context) {
	for {
		published := f.config.Outbox.Published()
		f.socket.Wake()
		if !sleep.For(ctx, outbox.RestAfter/4) {
			return
		}
		for f.config.Outbox.Published() == published {
			if !sleep.Until(ctx, f.config.Outbox.Grown(published)) {
				return
			}
		}
	}
}

// follow returns why delivery has stopped for good, or nil when ctx is done.
func (f *Follower) follow(ctx context.Context) error {
	opening := f.config.Outbox.Opening()
	for woken := false; ctx.Err() == nil; woken = f.socket.Wait(f.recheck) {
		f.poll()
		for _, sd := range *f.senders.Load() {
			if report := sd.cursor.Note(opening); len(report) > 0 {
				return reportedError(report)
			}
		}
		if woken && f.whole.waiters() == 0 {
			select {
			case <-ctx.Done():
			case <-f.waits:
			case <-time.After(calmFor):
			}
		}
	}
	return nil
}

// hurry is called for each new waiter. For a lone one it wakes the senders, whose next poll may be a millisecond away.
// With more, the senders are busy anyway.
func (f *Follower) hurry() {
	if f.whole.waiters() == 1 {
		f.socket.Wake()
	}
	select {
	case f.waits <- struct{}{}:
	default:
	}
}

// Delayed records, for the statistics, why delivery cannot start yet and the time of each
// shard's oldest waiting record, in Unix nanoseconds. A nil err clears both. It is not safe
// for concurrent use.
func (f *Follower) Delayed(err error, oldest map[string]int64) {
	if err == nil {
		f.delay.Store(nil)
		return
	}
	d := &delay{err: err, at: time.Now(), errors: 1, oldest: oldest}
	if last := f.delay.Load(); last != nil {
		d.errors += last.errors
	}
	f.delay.Store(d)
}

// Stopped fails all waits because delivery has stopped for good, and calls OnStop. Waits for records that are already
// durable succeed.
func (f *Follower) Stopped(err error) {
	f.poll()
	f.whole.fail(err)
	if f.config.OnStop != nil {
		f.config.OnStop(err)
	}
}

// Durable returns the global sequence number up to which every record of every shard is
// durable on a quorum.
func (f *Follower) Durable() uint64 {
	f.poll()
	return f.whole.load()
}

// OnDurable calls done once Durable reaches global, or with an error if it will not while
// this exchange runs.
func (f *Follower) OnDurable(global uint64, done func(error)) {
	f.poll()
	f.whole.notify(global, done)
	f.hurry()
}

// WaitDurable returns when OnDurable would call, or with an error when ctx ends.
func (f *Follower) WaitDurable(ctx context.Context, global uint64) error {
	f.poll()
	if err := f.whole.waitAnd(ctx, global, f.hurry); err != nil {
		return fmt.Errorf("subscriber: record %d: %w", global, err)
	}
	return nil
}

// WaitDrained returns when everything that was published before the call is
// durable on a quorum of its shard, or with an error when ctx ends.
func (f *Follower) WaitDrained(ctx context.Context) error {
	return f.WaitDurable(ctx, f.config.Outbox.Published())
}

// Senders returns the cursor and lag of each sender.
func (f *Follower) Senders() []Stats {
	senders := *f.senders.Load()
	all := make([]Stats, len(senders))
	for i, sd := range senders {
		s := Stats{Shard: sd.shard, State: StateExternal, Cursor: sd.cursor.GlobalSeq()}
		if published := f.config.Outbox.Published(); published > s.Cursor {
			s.LagRecords = published - s.Cursor
		}
		if d := f.delay.Load(); d != nil {
			s.State, s.LastError, s.LastErrorAt, s.Errors = StateRetrying, d.err, d.at, d.errors
			if t := d.oldest[s.Shard]; t > 0 {
				s.LagAge = max(0, time.Since(time.Unix(0, t)))
			}
		}
		if err := f.whole.failure(); err != nil {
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
func (f *Follower) Stats() Stats {
	senders := f.Senders()
	sum := senders[0]
	sum.Shard = ""
	for _, sd := range senders[1:] {
		sum.Cursor, sum.LagRecords, sum.LagAge = min(sum.Cursor, sd.Cursor), max(sum.LagRecords, sd.LagRecords), max(sum.LagAge, sd.LagAge)
	}
	if f.config.Lost != nil {
		sum.Lost = f.config.Lost()
	}
	return sum
}

// Collector exports the senders' lags and the delay set by Delayed. The subscriber's process
// exports the other metrics.
func (f *Follower) Collector() prometheus.Collector { return followerCollector{f} }

type followerCollector struct{ f *Follower }

// Describe implements prometheus.Collector.
func (c followerCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{lagDesc, lostDesc, lagAgeDesc, errorsDesc, stateDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c followerCollector) Collect(ch chan<- prometheus.Metric) {
	for _, sd := range c.f.Senders() {
		ch <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, float64(sd.LagRecords), sd.Shard)
		if sd.State == StateExternal || sd.State == StateStopped {
			continue
		}
		ch <- prometheus.MustNewConstMetric(lagAgeDesc, prometheus.GaugeValue, sd.LagAge.Seconds(), sd.Shard)
		ch <- prometheus.MustNewConstMetric(errorsDesc, prometheus.CounterValue, float64(sd.Errors), sd.Shard)
		ch <- prometheus.MustNewConstMetric(stateDesc, prometheus.GaugeValue, 1, sd.Shard, sd.State.String())
	}
	if c.f.config.Lost != nil {
		ch <- prometheus.MustNewConstMetric(lostDesc, prometheus.CounterValue, float64(c.f.config.Lost()))
	}
}
