package recorder

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// Foreign is the Recorder of a foreign engine, whose records no start replays. It does not check or number them: engines use the
// Writer of package countinghouse, which does. Its errors and its log speak of a writer, not of an exchange.
type Foreign struct {
	*Recorder
	isJournalFull atomic.Bool
}

// OpenForeign fences earlier writers, and returns once all that the outbox holds is durable. It needs the journal's shard.
// accept is required. It is called with the cluster's first sequence mark, if there is one,
// and can refuse the start before anybody is fenced.
func OpenForeign(ctx context.Context, config Config, accept func(first *record.AccountOpened) error) (*Foreign, error) {
	config.acceptForeign, config.Client.LookAhead = accept, true
	if config.Log != nil {
		config.Log = slog.New(recorderLog{config.Log.Handler(), config.OutboxDir})
	}
	if err := config.Complete(); err != nil {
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
	r := New(config, nil, c)
	if err := r.startForeign(ctx, Takeover{from.mirror, from.spare}); err != nil {
		return nil, errors.Join(fmt.Errorf("cluster %s: %w", config.Shards.Cluster, journal.ForWriter(err, config.OutboxDir)), r.Release())
	}
	f := &Foreign{Recorder: r}
	r.Go(func() { r.KeepJournal(f.isJournalFull.Swap, nil) })
	r.Go(func() { wallclock.Watch(r.alive, config.Log) })
	return f, nil
}

func (r *Recorder) startForeign(ctx context.Context, from Takeover) error {
	if _, err := r.Start(ctx, from); err != nil {
		return err
	}
	if err := sleep.UnlessStuck(ctx, r.config.StorageWait, r.Durable, r.delivery.WaitDrained); err != nil {
		return errors.Join(fmt.Errorf("store the last run's records: %w", err), r.Delivery().LastError)
	}
	return r.BeginWriting(func() {}) // the engine's writer watches Failed
}

// drain waits until the shards have all published records, and returns the ends of their streams.
func (r *Recorder) drain(ctx context.Context) (history.Ends, error) {
	progress := func() uint64 { return r.Durable() + r.Delivery().Cursor }
	if err := sleep.UnlessStuck(ctx, r.config.StorageWait, progress, r.WaitDrained); err != nil {
		return nil, errors.Join(fmt.Errorf("this start needs all shards: %w", err), r.Delivery().LastError)
	}
	ends, err := r.writer.ReadEnds(ctx)
	if err == nil {
		err = history.Source{Shards: r.client}.AddReleased(ctx, ends)
	}
	if err == nil && ends.Records() != r.Published() {
		return nil, succession.ErrGaps(ends, r.Published())
	}
	return ends, err
}

func (c *Config) isForeign() bool { return c.acceptForeign != nil }

// Drain waits until all shards have all records, and returns the ends of their streams. Nobody may publish meanwhile.
func (f *Foreign) Drain(ctx context.Context) (history.Ends, error) {
	ends, err := f.drain(ctx)
	return ends, f.reword(err)
}

func (f *Foreign) reword(err error) error { return journal.ForWriter(err, f.config.OutboxDir) }

// JournalFull reports whether the journal has reached its limit, so that nothing may be published.
func (f *Foreign) JournalFull() bool { return f.isJournalFull.Load() }

// Admit returns an error unless shards are ready for the records of new instruments. All members follow a level, unless
// that is 0. It is for one goroutine at a time.
func (f *Foreign) Admit(instruments []record.Symbol, followed feature.Level) error {
	asked := f.claim(instruments, f.config.StorageWait, followed)
	for _, sym := range instruments {
		if err := asked.Taken(sym, nil); err != nil {
			return fmt.Errorf("instrument %s: %w", sym, err)
		}
	}
	return nil
}

// Checkpoint notes where the streams end at a durable position. The journal is trimmed no further than that.
func (f *Foreign) Checkpoint(globalSeq uint64, lastSeqs map[record.Symbol]uint64) {
	f.writer.NoteCheckpoint(succession.Head{GlobalSeq: globalSeq, Time: time.Now().UnixNano()}, lastSeqs)
}

// WaitDurable blocks until all records that are published now are durable.
func (f *Foreign) WaitDurable(ctx context.Context) error {
	return f.reword(f.delivery.WaitDrained(ctx))
}

// Delivery returns the statistics of all shard senders together.
func (f *Foreign) Delivery() subscriber.Stats {
	s := f.Recorder.Delivery()
	s.LastError = f.reword(s.LastError)
	return s
}

// Err is Recorder.Err.
func (f *Foreign) Err() error { return f.reword(f.Recorder.Err()) }

// Close waits for the delivery, as long as it advances within Config.CloseWait, and stops. If records are not durable by
// then, the error wraps ErrUndelivered. Call it once.
func (f *Foreign) Close() error {
	r := f.Recorder
	err := sleep.UnlessStuck(r.alive, r.config.CloseWait, r.Durable, f.WaitDurable)
	switch {
	case err == nil:
		ctx, cancel := context.WithTimeout(r.alive, r.config.CloseWait)
		defer cancel()
		r.leaveDurable(ctx)
	case errors.Is(errors.Join(err, r.Err()), subscriber.ErrFenced):
		err = f.reword(fmt.Errorf("%w: %w: only what that writer has found counts; the next start sets the rest aside", ErrUndelivered, subscriber.ErrFenced))
	default:
		err = fmt.Errorf("%w: records %d to %d may be only in %s, so keep it for the next start: %w", ErrUndelivered, r.Durable()+1, r.Published(), r.config.OutboxDir, err)
	}
	if err != nil && r.config.Leave != nil {
		r.end()
		r.background.Wait()
		r.config.Leave(0)
	}
	return errors.Join(err, r.Release())
}
