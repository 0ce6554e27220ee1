// Package feed turns the records of exchange/streams into typed events with decimals. It serves them over gRPC and as
// server-sent events, and has the client that resumes after failures.
//
// Each consumer has its own streams.Follower and its own caches. So a slow one delays nobody else, and nothing that it
// knows outlives a rewritten history.
package feed

import (
	"context"
	"errors"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const (
	// answerWait bounds a call to storage or to the exchange. It is longer than an election.
	answerWait = 15 * time.Second
	// reportEvery is the silence after which a consumer gets its position.
	reportEvery = 5 * time.Second
	// aheadTransactionsMax is how far reading may be ahead of a consumer.
	aheadTransactionsMax = 16
)

// Source is where the feed comes from.
type Source struct {
	Storage *client.Client
	// Exchange may be nil. It supplies what trimming has taken from the shards: the owners of accounts and the assets of
	// pairs. It also supplies ticks while an instrument's shard is down.
	Exchange grpc.ClientConnInterface
}

// Yield receives whole transactions, and messages without events that report the position. It may keep them.
type Yield func(*feedpb.Transaction) error

// Read yields what a request selects, for a viewer who sees everything. It returns yield's error, or one with a gRPC
// status. After Unavailable the caller can resume.
func (s Source) Read(ctx context.Context, req *feedpb.FollowRequest, yield Yield) error {
	return s.read(ctx, Viewer{All: true}, req, yield)
}

func (s Source) read(ctx context.Context, v Viewer, req *feedpb.FollowRequest, yield Yield) error {
	sel, err := s.selection(ctx, v, req)
	if err != nil {
		return asStatus(ctx, err)
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	r := &reader{Source: s, headerOnly: !v.All, steps: make(chan step, aheadTransactionsMax)}
	var ended error // set before steps is closed
	running.Go(func() {
		ended = r.run(ctx, req)
		close(r.steps)
	})
	if err := deliver(ctx, r.steps, sel, yield); err != nil {
		return err
	}
	return asStatus(ctx, ended)
}

// deliver yields the selected events until steps is closed.
func deliver(ctx context.Context, steps <-chan step, sel *selection, yield Yield) error {
	first, open := <-steps
	if !open {
		return nil
	}
	at, reported := first.to, first.to
	silence := time.NewTimer(reportEvery)
	defer silence.Stop()
	send := func(t *feedpb.Transaction) error {
		defer silence.Reset(reportEvery)
		reported, t.Position = at, at.String()
		return yield(t)
	}
	err, begun := send(new(feedpb.Transaction)), false
	for err == nil && ctx.Err() == nil {
		select {
		case <-silence.C:
			err = send(new(feedpb.Transaction))
		case next, open := <-steps:
			if !open && reported == at {
				return nil
			} else if !open {
				return send(new(feedpb.Transaction))
			}
			if !begun {
				if begun, err = true, sel.begin(ctx, next.records[0]); err != nil {
					return asStatus(ctx, err)
				}
			}
			t, failed := sel.transaction(ctx, next.records)
			if failed != nil {
				return asStatus(ctx, failed)
			}
			if at = next.to; len(t.Events) > 0 {
				err = send(t)
			}
		}
	}
	if err != nil {
		return err
	}
	return asStatus(ctx, ctx.Err())
}

// asStatus gives an error the status that tells a consumer whether to call again.
func asStatus(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return status.Error(status.FromContextError(ctx.Err()).Code(), err.Error())
	case errors.As(err, new(*PositionError)):
		return err
	case errors.Is(err, record.ErrCorrupt), errors.Is(err, record.ErrVersion):
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	switch status.Code(err) {
	case codes.InvalidArgument, codes.NotFound, codes.FailedPrecondition, codes.PermissionDenied, codes.Unauthenticated:
		if rpcerr.FromError(err) == nil {
			return err
		}
	}
	return status.Errorf(codes.Unavailable, "the feed is interrupted: follow again from your last position: %v", err)
}
