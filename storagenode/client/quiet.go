package client

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/calls/patience"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// receiver is the receiving side of a stream of records.
type receiver interface {
	Recv() (*storagepb.Records, error)
}

// quiet cancels a stream that falls silent, so that the read moves to another node. Time spent
// in the caller does not count.
type quiet struct {
	receiver
	within time.Duration
	timer  *time.Timer
	cancel context.CancelCauseFunc
	ctx    context.Context
	whole  *patience.Watch // of the read, of which this stream is one attempt
}

var errQuiet = status.Error(codes.DeadlineExceeded, "the node sent nothing in time")

// watchQuiet starts the timer and returns the context for the stream. The timeout covers opening the stream too.
func watchQuiet(ctx context.Context, within time.Duration) (context.Context, *quiet) {
	ctx, cancel := context.WithCancelCause(ctx)
	whole := patience.Of(ctx)
	whole.Waits(true)
	return ctx, &quiet{whole: whole, within: within, ctx: ctx, cancel: cancel, timer: time.AfterFunc(within, func() { cancel(errQuiet) })}
}

func (q *quiet) stop() {
	q.timer.Stop()
	q.cancel(nil)
}

func (q *quiet) watch(r receiver) *quiet {
	q.receiver = r
	return q
}

// Recv returns the next message, or errQuiet when it took too long.
func (q *quiet) Recv() (*storagepb.Records, error) {
	q.timer.Reset(q.within)
	q.whole.Waits(true)
	m, err := q.receiver.Recv()
	q.timer.Stop()
	q.whole.Waits(err != nil && !errors.Is(err, io.EOF))
	if err != nil && context.Cause(q.ctx) == errQuiet { //nolint:errorlint // the very value
		return nil, errQuiet
	}
	return m, err
}
