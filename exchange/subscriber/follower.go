package subscriber

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/outbox/dirwatch"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// FollowerConfig configures a Follower.
type FollowerConfig struct {
	// OutboxDir is the outbox's directory; its writer has opened it and made the
	// senders' cursors.
	OutboxDir string
	// Opening is outbox.Writer.Opening. Reports for another one are ignored.
	Opening uint64
	Shards  *client.Map
	// Published returns the last published global sequence number.
	Published func() uint64
	// Lost is Config.Lost.
	Lost func() uint64
	// External means that another process delivers the records, so Run polls for its reports.
	External bool
	// OnStop, if set, is called once with what the other process reports.
	OnStop func(shard string, err error)
}

// Follower tells an exchange which records are durable, by reading the senders' memory-mapped
// cursors. Its methods are safe for concurrent use; call Run only once.
type Follower struct {
	config  FollowerConfig
	senders atomic.Pointer[[]senderView] // in the order of the shard map, then as added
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
	f := &Follower{config: c, waits: make(chan struct{}, 1)}
	f.senders.Store(new([]senderView))
	for i := range c.Shards.Shards {
		if err := f.Add(c.Shards.Shards[i].Name); err != nil {
			return nil, err
		}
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
	v, err := outbox.ViewCursor(f.config.OutboxDir, CursorName(shard))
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

// Poll wakes the waiters whose records have become durable. Run polls it while there are
// waiters; an in-process subscriber calls it whenever a cursor moves.
func (f *Follower) Poll() {
	senders := *f.senders.Load()
	lowest := senders[0].cursor.GlobalSeq()
	for _, sd := range senders[1:] {
		lowest = min(lowest, sd.cursor.GlobalSeq())
	}
	f.whole.raise(lowest)
}

// Run follows the cursors until ctx is done. Without waiters it only polls for reports.
func (f *Follower) Run(ctx context.Context) {
	defer f.whole.fail(ErrStopped)
	next := func() <-chan struct{} { return nil }
	if f.config.External {
		changes := dirwatch.New(f.config.OutboxDir, recheckEvery)
		defer changes.Close()
		next = changes.Next
	}
	for changed := next(); ; {
		select {
		case <-ctx.Done():
			return
		case <-changed:
			if changed = next(); f.reported() {
				return
			}
		case <-f.waits:
			f.follow(ctx, changed)
		}
	}
}

// follow polls the cursors until no waiter is left or it is time to check for a report.
func (f *Follower) follow(ctx context.Context, until <-chan struct{}) {
	pause, last := pollMin, f.whole.load()
	timer := time.NewTimer(pause)
	defer timer.Stop()
	for f.whole.waited() {
		select {
		case <-ctx.Done():
			return
		case <-until:
			f.wake()
			return
		case <-timer.C:
		}
		f.Poll()
		if now := f.whole.load(); now > last {
			pause, last = pollMin, now
		} else {
			pause = min(2*pause, pollMax)
		}
		timer.Reset(pause)
	}
}

func (f *Follower) wake() {
	select {
	case f.waits <- struct{}{}:
	default:
	}
}

// reported looks for a report, and ends all waits if there is one.
func (f *Follower) reported() bool {
	if f.whole.failure() != nil {
		return true
	}
	r, err := readReport(f.config.OutboxDir)
	if err != nil || r.Opening != f.config.Opening {
		return false // no report, or a stale or unreadable one; check again later
	}
	f.Stopped(r.Shard, r.cause())
	return true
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

// Stopped fails all waits because a sender has stopped for good, and calls OnStop. Waits for records that are already
// durable succeed.
func (f *Follower) Stopped(shard string, err error) {
	f.Poll()
	f.whole.fail(err)
	if f.config.OnStop != nil {
		f.config.OnStop(shard, err)
	}
}

// Durable returns the global sequence number up to which every record of every shard is
// durable on a quorum.
func (f *Follower) Durable() uint64 {
	f.Poll()
	return f.whole.load()
}

// OnDurable calls done once Durable reaches global, or with an error if it will not while
// this exchange runs. The call may come up to a millisecond after the cursors have moved.
func (f *Follower) OnDurable(global uint64, done func(error)) {
	f.Poll()
	f.whole.notify(global, done)
	f.wake()
}

// WaitDurable returns when OnDurable would call, or with an error when ctx ends.
func (f *Follower) WaitDurable(ctx context.Context, global uint64) error {
	f.Poll()
	if err := f.whole.waitAnd(ctx, global, f.wake); err != nil {
		return fmt.Errorf("subscriber: record %d: %w", global, err)
	}
	return nil
}

// WaitDrained returns when everything that was published before the call is
// durable on a quorum of its shard, or with an error when ctx ends.
func (f *Follower) WaitDrained(ctx context.Context) error {
	return f.WaitDurable(ctx, f.config.Published())
}

// Senders returns the cursor and lag of each sender.
func (f *Follower) Senders() []Stats {
	senders := *f.senders.Load()
	all := make([]Stats, len(senders))
	for i, sd := range senders {
		s := Stats{Shard: sd.shard, State: StateExternal, Cursor: sd.cursor.GlobalSeq()}
		if published := f.config.Published(); published > s.Cursor {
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
