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
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// followPause is how long a standby waits before it asks the shards for new records again.
const followPause = 20 * time.Millisecond

// longPollWait is the long-poll timeout: how long the shards may delay their answer while there are no new records.
const longPollWait = 2 * time.Second

// Standby mirrors the state of an exchange that runs elsewhere. It follows the journal, answers queries, and can take
// over. Until then it writes nothing to the shards. It is safe for concurrent use.
type Standby struct {
	config      Config
	client      *client.Client
	checkpoints checkpoint.Dir
	router      *router.Router
	gateway     *gateway.Gateway
	lag         lag
	saved       checkpoint.Newest
	spare       atomic.Pointer[outbox.Spare] // nil unless the standby is part of a pair
	faultyFile  atomic.Bool                  // see fileWatch

	doubts   atomic.Bool                     // set when the shards have lost records; cleared once recheck finds last in them
	last     record.Record                   // the last one applied, zero before the first; owned by run
	unmapped atomic.Pointer[[]record.Symbol] // streams that the shard map lacked; see Obstacle
	needed   atomic.Uint64                   // see Need
	hurry    chan struct{}                   // see Reaches
	end      context.CancelFunc
	ended    sync.WaitGroup
	rebuilt  *rebuild.Rebuilder // owned by run, then by TakeOver
	failure  error              // owned like rebuilt
	failed   chan struct{}      // closed when the standby can not follow any more
}

// lag tracks a standby's position. It is also the gateway.Sink of the standby's exchange, and never has room.
type lag struct {
	mu        sync.Mutex
	globalSeq uint64    // of the last record that was applied
	stored    uint64    // the shards' highest global sequence number when they last answered
	current   time.Time // when they last answered

	goal     uint64 // an earlier value of stored
	goalAt   time.Time
	upToDate time.Time // all that was stored at this time is applied
}

func (l *lag) set(globalSeq uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.globalSeq = globalSeq
}

// heard notes that the shards have answered.
func (l *lag) heard(stored uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stored, l.current = stored, time.Now()
	if l.globalSeq >= l.goal {
		l.upToDate, l.goal, l.goalAt = l.goalAt, stored, l.current
	}
	if l.globalSeq >= stored {
		l.upToDate, l.goal, l.goalAt = l.current, stored, l.current
	}
}

// Reserve refuses.
func (l *lag) Reserve(int) bool { return false }

// Next is not called, since Reserve refuses.
func (l *lag) Next() *record.Record { return new(record.Record) }

// Commit does nothing.
func (l *lag) Commit() {}

// Published returns the global sequence number of the last record that was applied.
func (l *lag) Published() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.globalSeq
}

// Follow starts a standby. It loads the newest checkpoint beside Config.OutboxDir, which nobody else may use, and
// returns once it has caught up with the shards. If that takes longer than Config.OfflineAfter, it returns anyway
// and catches up later.
func Follow(ctx context.Context, config Config) (*Standby, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	// Check the outbox options now, so that a takeover does not fail on them.
	if err := (outbox.Options{SegmentRecords: config.SegmentRecords, QuotaBytes: cmp.Or(config.QuotaBytes, 1<<30)}).CheckFresh(config.OutboxDir); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrConfig, err)
	}
	config.Client.LookAhead = true
	c, err := client.New(config.Shards, config.Client)
	if err != nil {
		return nil, err
	}
	if err := config.checkClock(ctx, c); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s := &Standby{
		config: config, client: c, router: router.New(config.Clock), failed: make(chan struct{}), hurry: make(chan struct{}),
		checkpoints: sparseCheckpoints(config),
	}
	s.router.Bind(new(router.Lease)) // so that it refuses everything but queries
	s.gateway = gateway.New(&s.lag, gateway.Options{HeadroomRecords: -1})
	f, err := s.begin(ctx, config.fromPartner)
	if errors.Is(err, rpcerr.ErrTrimmed) {
		if f, err = s.begin(ctx, config.fromArchives); errors.Is(err, rpcerr.ErrTrimmed) {
			err = errTrimmedStart(s.checkpoints, err)
		}
	}
	if err == nil && config.Lease != nil {
		o := config.outboxOptions()
		o.Cursors = append(o.Cursors, recoveryCursor)
		var spare *outbox.Spare
		spare, err = outbox.NewSpare(config.OutboxDir, o)
		s.spare.Store(spare)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("standby of exchange %s: %w", config.Shards.Cluster, err), c.Close())
	}
	if has, set := s.rebuilt.Money(), &s.config.Instruments; config.InstrumentFile != "" && listing.CheckCurrency(has, set) != nil {
		set.Currency, set.Decimals = has.Name.String(), int(has.Decimals) // watchFile reports it
	}
	s.router.Start(s.rebuilt.Watch(s.gateway))
	running, end := context.WithCancel(context.Background())
	s.end = end
	if config.Follow != nil {
		s.ended.Go(func() { config.Follow(running, c) })
	}
	f.Await(longPollWait, s.hurry)
	s.ended.Go(func() { s.run(running, f) })
	if config.InstrumentFile != "" {
		s.ended.Go(func() { s.watchFile(running) })
	}
	return s, nil
}

// begin loads the newest checkpoint, if there is one, and applies what the shards hold. After
// Config.OfflineAfter it returns without an error, and leaves the rest to run.
func (s *Standby) begin(ctx context.Context, fetchNewer fetcher) (*streams.Follower, error) {
	f, err := s.load(ctx, fetchNewer)
	if err != nil {
		return nil, err
	}
	s.noteUnmapped()
	reading, cancel := context.WithTimeout(ctx, s.config.OfflineAfter)
	defer cancel()
	err = s.read(reading, f)
	if err != nil && ctx.Err() == nil && !permanent(err) {
		s.config.Log.Warn("the standby has not caught up with the shards yet", "global_seq", s.lag.Published(), "error", err)
		err = nil
	}
	return f, err
}

// permanent reports whether a standby can never recover from err.
func permanent(err error) bool {
	return errors.Is(err, ErrDiverged) || errors.Is(err, rpcerr.ErrTrimmed)
}

// load starts from the newest checkpoint, local or fetched, or from an empty exchange.
func (s *Standby) load(ctx context.Context, fetchNewer fetcher) (*streams.Follower, error) {
	b, err := s.config.loadNewest(ctx, &s.saved, fetchNewer)
	if err != nil {
		return nil, err
	}
	s.rebuilt = b
	s.lag.set(b.GlobalSeq())
	return followerOf(s.client, b), nil
}

// errLost keeps a standby from taking over, which would void records that were acknowledged as durable.
var errLost = errors.New("shards lack records that they had acknowledged: this exchange does not take over before the other one has " +
	"delivered them again from its outbox; if that is lost, give both exchanges empty directories and start with --accept-loss")

// read applies what the shards hold.
func (s *Standby) read(ctx context.Context, f *streams.Follower) error {
	if s.doubts.Load() {
		if err := s.recheck(ctx); err != nil {
			return err
		}
	}
	stored, err := f.Read(ctx, func(t streams.Transactions) (err error) {
		s.router.Exclusive(func() {
			for _, r := range t.Records {
				if err = s.rebuilt.Add(r); err != nil {
					return
				}
			}
			s.last = *t.Records[len(t.Records)-1]
			s.noteNewStreams(t.Records)
			s.lag.set(s.rebuilt.GlobalSeq())
		})
		return diverged(err)
	})
	switch {
	case f.Lost():
		s.doubts.Store(s.last.Seq > 0)
		return errors.Join(errLost, err)
	case err == nil || stored > 0:
		s.lag.heard(stored)
	}
	return err
}

// recheck returns nil if the shards have the last record that was applied. After an accepted loss, another record may
// have its numbers. Any earlier loss would show as a history cut.
func (s *Standby) recheck(ctx context.Context) error {
	var stored record.Record
	ctx, cancel := context.WithTimeout(ctx, s.config.StorageWait)
	defer cancel()
	err := s.client.Scan(ctx, s.last.Instrument, client.Range{FromSeq: s.last.Seq, ToSeq: s.last.Seq}, client.Replica{}, func(rs []record.Record) error {
		stored = rs[0]
		return nil
	})
	switch {
	case err != nil:
		return err
	case stored.Seq == 0:
		return errLost
	case stored != s.last:
		return errors.Join(fmt.Errorf("%w: the shards have lost %s, and hold another record in its place: start the standby again", ErrDiverged, &s.last), s.checkpoints.Remove())
	}
	s.doubts.Store(false)
	return nil
}

// run follows until ctx ends, or until the records can not be applied.
func (s *Standby) run(ctx context.Context, f *streams.Follower) {
	saved, at := s.lag.Published(), time.Now()
	loggedAt, needed := time.Time{}, uint64(0)
	for ctx.Err() == nil {
		if now := s.needed.Load(); now != needed {
			needed = now
			f.LookAgain()
		}
		err := s.read(ctx, f)
		switch {
		case permanent(err):
			s.config.Log.Error("the standby can not follow", "error", err)
			s.failure = err
			close(s.failed)
			return
		case err != nil && ctx.Err() == nil && time.Since(loggedAt) > s.config.StorageWait:
			loggedAt = time.Now()
			s.config.Log.Warn("the standby cannot read from the shards", "error", err)
		}
		if errors.Is(err, streams.ErrNoAnswer) {
			f = s.leap(ctx, f)
		}
		if now := s.lag.Published(); s.config.CheckpointEvery > 0 && now > saved && (now-saved >= checkpointRecords || time.Since(at) >= s.config.CheckpointEvery) {
			saved, at = now, time.Now()
			state := s.rebuilt.SparseSnapshot()
			if err := s.checkpoints.Save(state); err != nil {
				s.config.Log.Warn("writing a checkpoint failed", "error", err)
			} else {
				s.saved.Note(state)
			}
		}
		sleep.For(ctx, followPause)
	}
}

// leap continues from the partner's checkpoint if the standby has fallen behind the journal's start, where it would need
// every shard. It returns the follower to go on with.
func (s *Standby) leap(ctx context.Context, f *streams.Follower) *streams.Follower {
	state, err := journalOf(s.client, 0, s.config.OfflineAfter).Storage.State(ctx)
	if err != nil || !state.IsOpen() || state.Start <= f.Through() {
		return f
	}
	b, err := s.config.loadNewest(ctx, &s.saved, s.config.fromPartner)
	if err != nil || b.GlobalSeq() < state.Start {
		return f
	}
	s.rebuilt, s.last = b, record.Record{}
	s.noteUnmapped()
	s.router.Start(b.Watch(s.gateway))
	s.lag.set(b.GlobalSeq())
	f = followerOf(s.client, b)
	f.Await(longPollWait, s.hurry)
	return f
}

// stop stops following the shards. The rebuilder then belongs to the caller.
func (s *Standby) stop() {
	s.end()
	s.ended.Wait()
	s.router.Close()
}

// Close ends the standby.
func (s *Standby) Close() error {
	s.stop()
	return errors.Join(s.discardSpare(), s.client.Close())
}

// takeSpare returns the spare outbox the first time, nil afterwards or if there is none.
func (s *Standby) takeSpare() *outbox.Spare {
	if s == nil {
		return nil
	}
	return s.spare.Swap(nil)
}

func (s *Standby) discardSpare() error {
	if spare := s.takeSpare(); spare != nil {
		return spare.Discard()
	}
	return nil
}

// TakeOver turns the standby into the active exchange. It fences the old one, applies its last stored records, and
// accepts orders when it returns. Only before the journal has begun can stored records follow a gap. They are voided; none
// of them was acknowledged as durable. There must be no outbox. The standby is unusable afterwards; after an error, call Follow
// again.
func (s *Standby) TakeOver(ctx context.Context, config Config) (*Exchange, error) {
	s.stop()
	config.Shards, config.parsed = s.Shards(), s.config.parsed
	err := config.complete()
	if err == nil {
		err = s.failure
	}
	if err != nil {
		return nil, errors.Join(err, s.Close())
	}
	x, err := start(ctx, config, s.client, s)
	if err != nil {
		return nil, errors.Join(err, s.discardSpare())
	}
	return x, nil
}

// Router answers queries. It refuses everything else.
func (s *Standby) Router() *router.Router { return s.router }

// Published returns the global sequence number of the last record applied. It does not wait for the router's lock.
func (s *Standby) Published() uint64 { return s.lag.Published() }

// Config returns the configuration with its defaults filled in.
func (s *Standby) Config() Config { return s.config }

// Shards returns the current shard map, including instruments and members added since the start.
func (s *Standby) Shards() *client.Map { return s.client.CurrentMap() }

// Fanout returns a fanout that never has events.
func (s *Standby) Fanout() *gateway.Fanout { return s.gateway.Fanout() }

// OnDurable calls done with an error: a standby has no records of its own.
func (s *Standby) OnDurable(_ uint64, done func(error)) { done(ErrClosed) }

// State returns the state after the last record that was applied.
func (s *Standby) State() (core.State, error) {
	state, ok := s.router.State()
	if !ok {
		return core.State{}, ErrClosed
	}
	return state, nil
}

// Stats returns the statistics that apply to a standby. Outbox.Published is the last record applied, and
// Subscriber.LagRecords how far the shards were ahead when they last answered.
func (s *Standby) Stats() Stats {
	s.lag.mu.Lock()
	globalSeq, stored := s.lag.globalSeq, s.lag.stored
	s.lag.mu.Unlock()
	out := Stats{Core: s.router.Totals(), Checkpoint: Checkpoints{Newest: s.saved.GlobalSeq(), Time: s.saved.Time()}}
	out.ClockOffset, out.FaultyFile = s.router.ClockOffset(), s.faultyFile.Load()
	out.Outbox.Published, out.Subscriber.Cursor = globalSeq, globalSeq
	out.Subscriber.LagRecords = max(stored, globalSeq) - globalSeq
	return out
}

// Silence returns the time since the shards last answered.
func (s *Standby) Silence() time.Duration {
	s.lag.mu.Lock()
	defer s.lag.mu.Unlock()
	return time.Since(s.lag.current)
}

// Age returns the time since the standby was last known to be up to date. It grows while storage does not answer, and
// while the standby is stuck.
func (s *Standby) Age() time.Duration {
	s.lag.mu.Lock()
	defer s.lag.mu.Unlock()
	return time.Since(s.lag.upToDate)
}

// Reaches reports whether storage has answered within the last d. An idle standby polls rarely, so Reaches triggers
// a poll if needed, and waits for it until ctx ends.
func (s *Standby) Reaches(ctx context.Context, d time.Duration) bool {
	for s.Silence() > d {
		select {
		case s.hurry <- struct{}{}:
		default:
		}
		if !sleep.For(ctx, time.Millisecond) {
			return false
		}
	}
	return true
}

// Need tells the standby that a takeover waits for the records up to globalSeq, which are durable. If it is stuck at a
// missing record, it looks for a history cut at once instead of after its pause.
func (s *Standby) Need(globalSeq uint64) { s.needed.Store(globalSeq) }

// Failed is closed when the standby can not follow any more. Err then says why.
func (s *Standby) Failed() <-chan struct{} { return s.failed }

// Err returns why Failed was closed, nil if it was not.
func (s *Standby) Err() error {
	select {
	case <-s.failed:
		return s.failure
	default:
		return nil
	}
}

var (
	standbyLagDesc = prometheus.NewDesc("countinghouse_standby_lag_records", "Records that the shards have and the standby has not applied.", nil, nil)
	standbyAgeDesc = prometheus.NewDesc("countinghouse_standby_silence_seconds", "Time since the shards last answered the standby.", nil, nil)
)

// Collector returns the standby's Prometheus metrics.
func (s *Standby) Collector() prometheus.Collector { return standbyCollector{s} }

type standbyCollector struct{ s *Standby }

func (c standbyCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- standbyLagDesc
	ch <- standbyAgeDesc
}

func (c standbyCollector) Collect(ch chan<- prometheus.Metric) {
	c.s.lag.mu.Lock()
	behind := max(c.s.lag.stored, c.s.lag.globalSeq) - c.s.lag.globalSeq
	c.s.lag.mu.Unlock()
	ch <- prometheus.MustNewConstMetric(standbyLagDesc, prometheus.GaugeValue, float64(behind))
	ch <- prometheus.MustNewConstMetric(standbyAgeDesc, prometheus.GaugeValue, c.s.Silence().Seconds())
}
