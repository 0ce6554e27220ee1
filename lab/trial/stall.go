package trial

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/recorder/subscriber"
)

const (
	// stallMax is how long a trial continues while a lagging shard accepts no records. It
	// is ten times the duration of a failover.
	stallMax = 20 * time.Second
	// stopWait is how long closing the exchange waits for delivery. If the trial got that
	// far, settle has already waited.
	stopWait = 200 * time.Millisecond
)

// stall detects a shard that accepts no records. It is for one goroutine.
type stall struct {
	max     time.Duration
	cursors []uint64    // by shard
	since   []time.Time // when the shard's cursor last moved or had no lag
}

// check returns an error with the reason if a shard has lagged for too long without
// progress.
func (s *stall) check(senders []subscriber.Stats, now time.Time) error {
	if s.since == nil {
		s.cursors, s.since = make([]uint64, len(senders)), make([]time.Time, len(senders))
	}
	for i, sd := range senders {
		if s.since[i].IsZero() || sd.Cursor != s.cursors[i] || sd.LagRecords == 0 {
			s.cursors[i], s.since[i] = sd.Cursor, now
			continue
		}
		if waited := now.Sub(s.since[i]); waited > s.max {
			return fmt.Errorf("shard %s has taken no records for %.0f s: %w", sd.Shard, waited.Seconds(), reasonOf(sd))
		}
	}
	return nil
}

func reasonOf(l subscriber.Stats) error {
	if l.LastError == nil {
		return errors.New("it does not answer")
	}
	return l.LastError
}

// trouble returns the errors of the shards that accept no records right now, for a progress line, or "".
func trouble(senders []subscriber.Stats) string {
	var b strings.Builder
	for _, sd := range senders {
		if sd.State != subscriber.StateRunning && sd.LastError != nil {
			fmt.Fprintf(&b, "  %s: %v", sd.Shard, sd.LastError)
		}
	}
	return b.String()
}

// watchStall waits until ctx ends. If a shard stalls before that, it returns the reason.
func (t *trial) watchStall(ctx context.Context) error {
	tick := time.NewTicker(progressEvery)
	defer tick.Stop()
	s := stall{max: t.stallMax}
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-t.ex.Failed():
			return fmt.Errorf("the exchange stopped: %w", t.ex.Err())
		case <-tick.C:
		}
		if err := s.check(t.ex.Stats().Senders, time.Now()); err != nil {
			return err
		}
	}
}

// unlessStalled runs work and cancels its context if a shard stalls. Then it returns the
// reason instead of work's error.
func (t *trial) unlessStalled(ctx context.Context, work func(context.Context) error) error {
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	watching, end := context.WithCancel(ctx)
	go func() {
		defer close(watched)
		if err := t.watchStall(watching); err != nil {
			cancel(err)
		}
	}()
	err := work(ctx)
	end()
	<-watched
	if cause := context.Cause(ctx); err != nil && cause != nil {
		err = cause
	}
	cancel(nil)
	return err
}
