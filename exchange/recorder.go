package exchange

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/statefile"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/journal"
	"github.com/countinghouse/countinghouse/internal/presence"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// ErrOtherEngine means that an exchange was started on the cluster of a foreign engine, or the reverse.
var ErrOtherEngine = errors.New("the cluster belongs to another engine")

// Recorder is an exchange without a matching engine. It fences, delivers and keeps the journal for the records of a
// foreign engine. It does not check or number them: engines use the Writer of package countinghouse, which does.
type Recorder struct{ x *Exchange }

// OpenRecorder fences earlier writers, and returns once all that the outbox holds is durable. It needs the journal's shard.
// Of config it uses the fields about outbox, delivery and journal. accept is required. It is called with the cluster's first sequence
// mark, if there is one, and can refuse the start before anybody is fenced.
func OpenRecorder(ctx context.Context, config Config, accept func(first *record.AccountOpened) error) (*Recorder, error) {
	config.acceptForeign, config.Client.LookAhead = accept, true
	if config.Log != nil {
		config.Log = slog.New(recorderLog{config.Log.Handler(), config.OutboxDir})
	}
	if err := config.complete(); err != nil {
		return nil, err
	}
	known, err := statefile.Load(config.OutboxDir, config.Shards.Cluster)
	if err != nil {
		return nil, err
	}
	c, err := client.New(config.Shards, config.Client)
	if err != nil {
		return nil, err
	}
	x := &Exchange{config: config, client: c, known: known, failed: make(chan struct{})}
	x.seat.self = presence.Writer{Incarnation: known.IDs, Name: presence.Name(config.OutboxDir)}
	x.alive, x.end = context.WithCancel(context.Background())
	if config.Follow != nil {
		x.background.Go(func() { config.Follow(x.alive, c) })
	}
	if err := (&recovery{Exchange: x}).runForeign(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("cluster %s: %w", config.Shards.Cluster, journal.ForWriter(err, config.OutboxDir)), x.release())
	}
	x.newestKnown.Store(&x.checkpointed)
	x.gateway.Store(gateway.New(x.outbox, gateway.Options{})) // keepJournal tells it when the journal is full
	x.background.Go(x.keepJournal)
	return &Recorder{x}, nil
}

// runForeign is run without a replay.
func (r *recovery) runForeign(ctx context.Context) (err error) {
	if err := r.openOutbox(0); err != nil {
		return err
	}
	defer func() {
		if r.history != nil {
			err = errors.Join(err, r.history.Close())
		}
	}()
	for _, step := range []func(context.Context) error{r.askShards, r.sealIfLost, r.takeOver} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	if !r.plan.begins {
		return fmt.Errorf("%w: a foreign engine needs it: upgrade all storage nodes", ErrNotUpgraded)
	}
	if err := r.startDelivery(); err != nil {
		return err
	}
	if r.plan.route != byJournal { // the journal must not begin after a gap
		_, err = r.drain(ctx)
	} else if err = sleep.UnlessStuck(ctx, r.config.StorageWait, r.Durable, r.delivery.WaitDrained); err != nil {
		err = errors.Join(fmt.Errorf("store the last run's records: %w", err), r.stats().LastError)
	}
	if err != nil {
		return err
	}
	r.known.NeedsShards = false
	return errors.Join(r.known.Store(), r.regrant((*subscriber.Grant).RequireJournal))
}

// drain waits until the shards have all published records, and returns the ends of their streams.
func (x *Exchange) drain(ctx context.Context) (streams.Ends, error) {
	progress := func() uint64 { return x.Durable() + x.stats().Cursor }
	if err := sleep.UnlessStuck(ctx, x.config.StorageWait, progress, x.WaitDrained); err != nil {
		return nil, errors.Join(fmt.Errorf("this start needs all shards: %w", err), x.stats().LastError)
	}
	ends, err := readEnds(ctx, x.client, x.config.StorageWait)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrShards, err)
	}
	if published := x.Published(); ends.Records() != published {
		return nil, fmt.Errorf("%w: the shards hold %d of %d records: correct the shard map, or restore the shards from the lake", ErrDiverged, ends.Records(), published)
	}
	return ends, nil
}

// checkEngine returns ErrOtherEngine if the stored records are of the other kind of engine. The first record of the
// account stream tells, and shards keep it when they are trimmed.
func (r *recovery) checkEngine(ctx context.Context) error {
	if r.stored.globalSeq() == 0 || r.isTakeover() && r.after() > 0 { // a standby has replayed these records
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, r.config.StorageWait)
	defer cancel()
	var first record.Record
	err := r.client.Scan(ctx, record.MustSymbol(record.AccountStream), client.Range{FromSeq: 1, ToSeq: 1}, client.Replica{}, func(rs []record.Record) error {
		first = rs[0]
		return nil
	})
	switch foreign := r.config.isForeign(); {
	case err != nil:
		return fmt.Errorf("%w: %w", ErrShards, err)
	case first.IsSequenceMark() && foreign:
		return r.config.acceptForeign(first.AccountOpened())
	case first.IsSequenceMark():
		return fmt.Errorf("%w: a foreign engine has written its records; give this exchange a cluster of its own", ErrOtherEngine)
	case foreign && (first.Seq > 0 || r.empty()): // otherwise the shard may have lost the mark, and the outbox is compared
		return fmt.Errorf("%w: its records are not from a Writer or a sidecar; give this engine a cluster of its own", ErrOtherEngine)
	}
	return nil
}

func (c *Config) isForeign() bool { return c.acceptForeign != nil }

// Drain waits until all shards have all records, and returns the ends of their streams. Nobody may publish meanwhile.
func (r *Recorder) Drain(ctx context.Context) (streams.Ends, error) {
	ends, err := r.x.drain(ctx)
	return ends, r.reword(err)
}

func (r *Recorder) reword(err error) error { return journal.ForWriter(err, r.x.config.OutboxDir) }

// Outbox returns the outbox, to which one goroutine at a time may publish.
func (r *Recorder) Outbox() *outbox.Writer { return r.x.outbox }

// JournalFull reports whether the journal has reached its limit, so that nothing may be published.
func (r *Recorder) JournalFull() bool { return r.x.gateway.Load().OrdersHeld() }

// Admit returns an error unless shards are ready for the records of new instruments. It is for one goroutine at a time.
func (r *Recorder) Admit(instruments []record.Symbol) error {
	asked := r.x.claim(instruments, r.x.config.StorageWait)
	for _, sym := range instruments {
		if err := r.x.taken(sym, asked); err != nil {
			return fmt.Errorf("instrument %s: %w", sym, err)
		}
	}
	return nil
}

// Checkpoint notes where the streams end at a durable position. The journal is trimmed no further than that.
func (r *Recorder) Checkpoint(globalSeq uint64, lastSeqs map[record.Symbol]uint64) {
	r.x.newestKnown.Store(new(subscriber.NewKnown(globalSeq, lastSeqs)))
	r.x.saved.Note(&core.Snapshot{GlobalSeq: globalSeq, Time: time.Now().UnixNano()})
}

// Client is Exchange.Client.
func (r *Recorder) Client() *client.Client { return r.x.client }

// Durable is Exchange.Durable.
func (r *Recorder) Durable() uint64 { return r.x.Durable() }

// WaitDurable blocks until all records that are published now are durable.
func (r *Recorder) WaitDurable(ctx context.Context) error {
	return r.reword(r.x.delivery.WaitDrained(ctx))
}

// Delivery returns the statistics of all shard senders together.
func (r *Recorder) Delivery() subscriber.Stats {
	s := r.x.stats()
	s.LastError = r.reword(s.LastError)
	return s
}

// Collector is Exchange.Collector.
func (r *Recorder) Collector() prometheus.Collector { return r.x.Collector() }

// Failed is Exchange.Failed.
func (r *Recorder) Failed() <-chan struct{} { return r.x.failed }

// Err is Exchange.Err.
func (r *Recorder) Err() error { return r.reword(r.x.Err()) }

// Close waits for the delivery, as long as it advances within Config.CloseWait, and stops. If records are not durable by
// then, the error wraps ErrUndelivered. Call it once.
func (r *Recorder) Close() error {
	x := r.x
	err := sleep.UnlessStuck(x.alive, x.config.CloseWait, x.Durable, r.WaitDurable)
	switch {
	case err == nil:
		ctx, cancel := context.WithTimeout(x.alive, x.config.CloseWait)
		defer cancel()
		x.leaveDurable(ctx)
	case errors.Is(errors.Join(err, x.Err()), subscriber.ErrFenced):
		err = r.reword(fmt.Errorf("%w: %w: only what that writer has found counts; to write from here again, "+journal.AdviceMoveOutbox, ErrUndelivered, subscriber.ErrFenced))
	default:
		err = fmt.Errorf("%w: records %d to %d may be only in %s, so keep it for the next start: %w", ErrUndelivered, x.Durable()+1, x.Published(), x.config.OutboxDir, err)
	}
	return errors.Join(err, x.release())
}
