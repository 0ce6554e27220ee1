package feed

import (
	"context"
	"errors"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

const (
	// lanesMax bounds the lanes of a process, and with them what it reads ahead.
	lanesMax = 512
	// turnEvents is the number of events after which a lane lets the next one have its turn.
	turnEvents = 256
)

var processLanes = semaphore.NewWeighted(lanesMax)

// turn is what a lane hands to its merge: transactions, or the end of an attempt.
type turn struct {
	cluster      *cluster
	transactions []*feedpb.Transaction // with the cluster's own positions
	history      *clusters.History     // of the transactions; another pointer after each attempt
	isDrained    bool                  // the lane has no more at hand

	fault  error
	isLast bool // the lane ends: by its fault, which is errReconnected if its entry has changed, or because it has read until now
}

// lane reads one entry for one consumer of the common feed, and resumes after failures. It is that cluster's consumer.
type lane struct {
	*cluster
	req    *feedpb.FollowRequest
	turns  chan<- turn
	opened <-chan struct{} // the lane waits for it after its first turn
	done   <-chan struct{}

	history  *clusters.History
	after    string // the position of the last transaction taken
	gathered []*feedpb.Transaction
	events   int  // in gathered
	hasTaken bool // since the last flush
}

func (l *lane) run(ctx context.Context, permit Permit) {
	for pause := resumePauseMin; ; pause = min(2*pause, resumePauseMax) {
		began := time.Now()
		err := l.attempt(ctx, permit)
		switch {
		case ctx.Err() != nil:
			return
		case l.life.Err() != nil:
			_ = l.hand(turn{fault: errReconnected, isLast: true}) // it ends either way
			return
		case errors.Is(err, errReconnected):
		case !temporary(err):
			_ = l.hand(turn{fault: err, isLast: true}) // it ends either way
			return
		default:
			l.interruptions.Add(1)
			_ = l.hand(turn{fault: err}) // it fails only when ctx is done
		}
		if time.Since(began) > resumePauseMax {
			pause = resumePauseMin
		}
		sleep.For(ctx, pause)
	}
}

func (l *lane) attempt(ctx context.Context, permit Permit) error {
	if l.after == pastEnd && !l.HasEnded() {
		return status.Errorf(codes.FailedPrecondition, "it has shards again: in your position, replace %q by the global_seq of the last record that you have of it", pastEnd)
	}
	l.req.After = l.after
	return l.read(ctx, permit, func(ctx context.Context, from origin) error {
		history, err := from.history(ctx)
		if err != nil {
			return asStatus(ctx, err)
		}
		l.history = &history
		return from.read(ctx, Viewer{All: true}, l.req, l)
	})
}

func (*lane) goesOn() {}

func (l *lane) take(t *feedpb.Transaction) error {
	l.gathered = append(l.gathered, t)
	l.after, l.hasTaken = t.Position, true
	l.events += len(t.Events)
	if l.events < turnEvents {
		return nil
	}
	return l.hand(turn{})
}

func (l *lane) flush() error {
	if !l.hasTaken {
		return nil
	}
	l.hasTaken = false
	return l.hand(turn{isDrained: true})
}

// hand waits for the lane's turn. A channel serves its senders in order, so a busy lane starves no other.
func (l *lane) hand(t turn) error {
	t.cluster, t.transactions, t.history = l.cluster, l.gathered, l.history
	l.gathered, l.events = make([]*feedpb.Transaction, 0, len(l.gathered)), 0
	select {
	case l.turns <- t:
	case <-l.done:
		return context.Canceled
	}
	select {
	case <-l.opened:
		return nil
	case <-l.done:
		return context.Canceled
	}
}
