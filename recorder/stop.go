package recorder

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Stop waits up to Config.CloseWait for the delivery, and ends the background work. Nobody may publish any more. If records are
// not durable by then, the error wraps ErrUndelivered.
func (r *Recorder) Stop() (drained bool, undelivered error) {
	ctx, cancel := context.WithTimeout(r.alive, r.config.CloseWait)
	defer cancel()
	stop := r.config.report(ctx, func() Progress {
		return Progress{Phase: PhaseDrain, Done: r.Delivery().Cursor, Total: r.outbox.Published()}
	})
	drained = r.delivery.WaitDrained(ctx) == nil
	if drained {
		r.leaveDurable(ctx)
	}
	stop()
	r.end()
	r.background.Wait()
	if durable, published := r.delivery.Durable(), r.outbox.Published(); !drained && durable < published {
		undelivered = fmt.Errorf("%w: records %d to %d may be only in %s; bring the shards back, and start this exchange again on that outbox",
			ErrUndelivered, durable+1, published, r.config.OutboxDir)
	}
	if r.config.Leave != nil && !r.leaving.Load() {
		r.config.Leave(r.Backlog(r.Published()))
	}
	return drained, undelivered
}

// leaveDurable lets a successor take over at once. Until one does, the shards may still get their last records.
func (r *Recorder) leaveDurable(ctx context.Context) {
	if r.leaving.Store(true); r.config.Drained != nil {
		r.config.Drained()
	}
	if r.config.Leave != nil {
		r.config.Leave(0)
	}
	if r.config.ExternalSubscriber { // it goes on without this process, or is not there
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, pollEvery)
		defer cancel()
	}
	succeeded := func(s *storagepb.JournalState) bool {
		return subscriber.IncarnationOf(s.Epoch) > r.writer.Permit().Incarnation
	}
	if err := r.awaitShards(ctx, r.Published(), succeeded); err != nil && r.Err() == nil {
		r.config.Log.Warn("all records are durable; the next exchange delivers the rest", "because", err)
	}
}

// Release ends everything that was started.
func (r *Recorder) Release() error {
	r.end()
	r.background.Wait()
	hasWritten := r.stopWriting != nil
	r.writer.Close(r.config.Lease == nil || !hasWritten) // one of a pair that has written keeps the place for its partner
	return errors.Join(r.files.Close(), r.client.Close())
}
