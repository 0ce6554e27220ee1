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

	"github.com/countinghouse/countinghouse/exchange/books"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/lease"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/census"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Standby mirrors the state of an exchange that runs elsewhere. It follows the journal, answers queries, and can take
// over. Until then it writes nothing to the shards. It is safe for concurrent use.
type Standby struct {
	config     Config
	client     *client.Client
	mirror     *succession.Mirror
	router     *router.Router
	gateway    *gateway.Gateway
	spare      atomic.Pointer[outbox.Spare] // nil unless the standby is part of a pair
	faultyFile atomic.Bool                  // see fileWatch

	end     context.CancelFunc
	ended   sync.WaitGroup
	failure error         // set before failed is closed
	failed  chan struct{} // closed when the standby can not follow any more
}

// standbyView shows the mirrored state to the router. It is also that exchange's gateway.Sink, and never has room.
type standbyView struct {
	*Standby
	shown *rebuild.Rebuilder
}

func (v *standbyView) Show(b succession.Books) {
	v.shown = books.RebuilderOf(b)
	v.router.Start(v.shown.Watch(v.gateway))
}

func (v *standbyView) Exclusive(change func()) { v.router.Exclusive(change) }
func (*standbyView) Reserve(int) bool          { return false }
func (*standbyView) Next() *record.Record      { return new(record.Record) }
func (*standbyView) Commit()                   {}

// Follow starts a standby. It loads the newest checkpoint beside Config.OutboxDir, which nobody else may use, and
// returns once it has caught up with the shards. If that takes longer than Config.OfflineAfter, it returns anyway
// and catches up later.
func Follow(ctx context.Context, config Config) (*Standby, error) {
	if err := config.complete(); err != nil {
		return nil, err
	}
	// Check the outbox options now, so that a takeover does not fail on them.
	if err := (outbox.Options{SegmentRecords: config.SegmentRecords, QuotaBytes: cmp.Or(config.QuotaBytes, 1<<30)}).CheckFresh(config.OutboxDir); err != nil {
		return nil, fmt.Errorf("%w: %w", recorder.ErrConfig, err)
	}
	config.Client.LookAhead = true
	c, err := client.New(config.Shards, config.Client)
	if err != nil {
		return nil, err
	}
	if err := config.checkClock(ctx, c); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	s := &Standby{config: config, client: c, router: router.New(config.Clock), failed: make(chan struct{})}
	s.router.Bind(new(lease.Lease)) // so that it refuses everything but queries
	given, err := config.Succession(c, config.books())
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	view := &standbyView{Standby: s}
	s.mirror, s.gateway = succession.NewMirror(given, view), gateway.New(view, gateway.Options{HeadroomRecords: -1})
	err = s.mirror.Begin(ctx)
	if err == nil && config.Lease != nil {
		var spare *outbox.Spare
		spare, err = config.NewSpare()
		s.spare.Store(spare)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("standby of exchange %s: %w", config.Shards.Cluster, err), c.Close())
	}
	if has, set := view.shown.Money(), &s.config.Instruments; config.InstrumentFile != "" && listing.CheckCurrency(has, set) != nil {
		set.Currency, set.Decimals = has.Name.String(), int(has.Decimals) // watchFile reports it
	}
	running, end := context.WithCancel(context.Background())
	s.end = end
	census.ConsultClocks(running, c)
	if config.Follow != nil {
		s.ended.Go(func() { config.Follow(running, c) })
	}
	s.ended.Go(func() {
		if s.failure = s.mirror.Run(running); s.failure != nil {
			close(s.failed)
		}
	})
	if config.InstrumentFile != "" {
		s.ended.Go(func() { s.watchFile(running) })
	}
	return s, nil
}

// stop stops following the shards. The rebuilder then belongs to the caller.
func (s *Standby) stop() {
	s.end()
	s.ended.Wait()
	s.router.Close()
}

// Client returns the client of the storage nodes, for reading.
func (s *Standby) Client() *client.Client { return s.client }

// Close ends the standby.
func (s *Standby) Close() error {
	s.stop()
	if spare := s.spare.Swap(nil); spare != nil {
		return errors.Join(spare.Discard(), s.client.Close())
	}
	return s.client.Close()
}

// TakeOver turns the standby into the active exchange. It fences the old one, applies its last stored records, and
// accepts orders when it returns. There must be no outbox. The standby is unusable afterwards; after an error, call Follow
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
	return start(ctx, config, s.client, s)
}

// Router answers queries. It refuses everything else.
func (s *Standby) Router() *router.Router { return s.router }

// Published returns the global sequence number of the last record applied. It does not wait for the router's lock.
func (s *Standby) Published() uint64 { return s.mirror.Lag().Applied }

// History returns the name of the history that the standby follows. It is empty until storage has named one.
func (s *Standby) History() lineage.Name { return s.mirror.Lag().History }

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
	lag := s.mirror.Lag()
	globalSeq, stored := lag.Applied, lag.Stored
	out := Stats{Core: s.router.Totals(), Checkpoint: Checkpoints{Newest: s.mirror.Saved.GlobalSeq(), Time: s.mirror.Saved.Time()}}
	out.ClockOffset, out.FaultyFile = s.router.ClockOffset(), s.faultyFile.Load()
	out.Outbox.Published, out.Subscriber.Cursor = globalSeq, globalSeq
	out.Subscriber.LagRecords = max(stored, globalSeq) - globalSeq
	return out
}

// Silence returns the time since the shards last answered.
func (s *Standby) Silence() time.Duration {
	return time.Since(s.mirror.Lag().Heard)
}

// Age returns the time since the standby was last known to be up to date. It grows while storage does not answer, and
// while the standby is stuck.
func (s *Standby) Age() time.Duration {
	return time.Since(s.mirror.Lag().UpToDate)
}

// Reaches reports whether storage has answered within the last d. An idle standby polls rarely, so Reaches triggers
// a poll if needed, and waits for it until ctx ends.
func (s *Standby) Reaches(ctx context.Context, d time.Duration) bool {
	return s.mirror.Reaches(ctx, d)
}

// Need tells the standby that a takeover waits for the records up to globalSeq, which are durable. If it is stuck at a
// missing record, it looks for a history cut at once instead of after its pause.
func (s *Standby) Need(globalSeq uint64) { s.mirror.Need(globalSeq) }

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

// Collector returns the standby's Prometheus metrics.
func (s *Standby) Collector() prometheus.Collector {
	return succession.LagCollector(func() (succession.Lag, bool) { return s.mirror.Lag(), true })
}

// Writable is client.Client.Writable for the shards that a takeover needs.
func (s *Standby) Writable(ctx context.Context) error {
	_, err := s.mirror.Writable(ctx)
	return err
}

// Probe returns the journal's end. It fails if Obstacle or Writable does.
func (s *Standby) Probe(ctx context.Context) (recorder.JournalEnd, error) {
	return s.mirror.Probe(ctx)
}

// Obstacle returns an error if the standby's shard map lacks a stream with records. A takeover would fence the other
// exchange, and then fail. Obstacle does not block.
func (s *Standby) Obstacle() error {
	return s.mirror.Obstacle()
}

// Ends returns where the streams end in the standby's state.
func (s *Standby) Ends() journal.Known { return s.mirror.Ends() }
