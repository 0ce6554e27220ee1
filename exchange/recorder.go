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
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/recovery/history"
	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/shards/census"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// ErrOtherEngine means that an exchange was started on the cluster of a foreign engine, or the reverse.
var ErrOtherEngine = succession.ErrOtherEngine

// Recorder is an exchange without a matching engine. It fences, delivers and keeps the journal for the records of a
// foreign engine. It does not check or number them: engines use the Writer of package countinghouse, which does.
type Recorder struct {
	x      *Exchange
	levels *census.Levels
}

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
	from, err := config.takeSuccessor()
	if err != nil {
		return nil, err
	}
	c := from.client
	if config.MayRecord != nil {
		config.acceptForeign = func(first *record.AccountOpened) error {
			if err := config.MayRecord(ctx, c); err != nil {
				return err
			}
			return accept(first)
		}
	}
	x := newExchange(config, c)
	x.files.spare = from.spare
	if _, err = x.succeed(ctx, from.mirror); err == nil {
		if err = sleep.UnlessStuck(ctx, config.StorageWait, x.Durable, x.delivery.WaitDrained); err != nil {
			err = errors.Join(fmt.Errorf("store the last run's records: %w", err), x.stats().LastError)
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("cluster %s: %w", config.Shards.Cluster, journal.ForWriter(err, config.OutboxDir)), x.release())
	}
	x.gateway.Store(gateway.New(x.outbox, gateway.Options{})) // keepJournal tells it when the journal is full
	x.background.Go(x.keepJournal)
	levels := census.NewLevels(c)
	x.background.Go(func() { levels.Watch(x.alive) })
	x.background.Go(func() { wallclock.Watch(x.alive, config.Log) })
	return &Recorder{x, levels}, nil
}

// drain waits until the shards have all published records, and returns the ends of their streams.
func (x *Exchange) drain(ctx context.Context) (history.Ends, error) {
	progress := func() uint64 { return x.Durable() + x.stats().Cursor }
	if err := sleep.UnlessStuck(ctx, x.config.StorageWait, progress, x.WaitDrained); err != nil {
		return nil, errors.Join(fmt.Errorf("this start needs all shards: %w", err), x.stats().LastError)
	}
	ends, err := x.writer.ReadEnds(ctx)
	if err == nil {
		err = history.Source{Shards: x.client}.AddReleased(ctx, ends)
	}
	if err == nil && ends.Records() != x.Published() {
		return nil, succession.ErrGaps(ends, x.Published())
	}
	return ends, err
}

func (c *Config) isForeign() bool { return c.acceptForeign != nil }

// Drain waits until all shards have all records, and returns the ends of their streams. Nobody may publish meanwhile.
func (r *Recorder) Drain(ctx context.Context) (history.Ends, error) {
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
	r.x.writer.NoteCheckpoint(&core.Snapshot{GlobalSeq: globalSeq, Time: time.Now().UnixNano()}, lastSeqs)
}

// Levels returns what the members have said of their feature levels.
func (r *Recorder) Levels() *census.Levels { return r.levels }

// Client is Exchange.Client.
func (r *Recorder) Client() *client.Client { return r.x.client }

// Durable is Exchange.Durable.
func (r *Recorder) Durable() uint64 { return r.x.Durable() }

// Stall is Exchange.Stall.
func (r *Recorder) Stall() time.Duration { return r.x.Stall() }

// WaitDurable blocks until all records that are published now are durable.
func (r *Recorder) WaitDurable(ctx context.Context) error {
	return r.reword(r.x.delivery.WaitDrained(ctx))
}

// Stoppable is Exchange.Stoppable.
func (r *Recorder) Stoppable(ctx context.Context, published uint64) error {
	return r.x.Stoppable(ctx, published)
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
		err = r.reword(fmt.Errorf("%w: %w: only what that writer has found counts; the next start sets the rest aside", ErrUndelivered, subscriber.ErrFenced))
	default:
		err = fmt.Errorf("%w: records %d to %d may be only in %s, so keep it for the next start: %w", ErrUndelivered, x.Durable()+1, x.Published(), x.config.OutboxDir, err)
	}
	if err != nil && x.config.Leave != nil {
		x.end()
		x.background.Wait()
		x.config.Leave(0)
	}
	return errors.Join(err, x.release())
}
