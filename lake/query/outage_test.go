package query

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// queued is a context that reports when take begins to wait for its turn. That wait does not see the context end.
type queued struct {
	context.Context
	once    sync.Once
	waiting chan struct{}
}

func (q *queued) Done() <-chan struct{} {
	done := q.Context.Done()
	q.once.Do(func() {
		close(q.waiting)
		done = nil
	})
	return done
}

// takeTogether queues one take for each context, lets them run, and returns their errors.
func takeTogether(e *Engine, contexts ...context.Context) []error {
	errs := make([]error, len(contexts))
	var all sync.WaitGroup
	e.refreshing <- struct{}{}
	for i, ctx := range contexts {
		q := &queued{Context: ctx, waiting: make(chan struct{})}
		all.Go(func() {
			var c *cut
			if c, errs[i] = e.take(q); c != nil {
				e.release(c)
			}
		})
		<-q.waiting
	}
	<-e.refreshing
	all.Wait()
	return errs
}

// A shard that is down costs each attempt a long timeout. Statements that wait together must not make one attempt each.
func TestWaitingStatementsShareAFailure(t *testing.T) {
	s, ctx := laketest.StartShards(t, 1), t.Context()
	s.Store(t, laketest.Day(t, 1, 100))
	e := openEngine(t, Config{Client: s.Client}).engine

	canceled, cancel := context.WithCancel(ctx)
	cancel()
	if errs := takeTogether(e, canceled, ctx); errs[0] == nil || errs[1] != nil {
		t.Errorf("only the canceled statement must fail: %v", errs)
	}

	closed, err := client.New(s.Client.Map(), client.Options{})
	if err != nil {
		t.Fatal(err)
	}
	closed.Close() // its calls fail without the timeout
	e.Client, e.live.follower = closed, nil
	errs := takeTogether(e, ctx, ctx, ctx)
	for i, err := range errs {
		if !errors.Is(err, streams.ErrNoAnswer) {
			t.Errorf("statement %d: %v", i, err)
		} else if !errors.Is(err, errs[0]) {
			t.Errorf("statement %d has made an attempt of its own", i)
		}
	}

	e.Client = s.Client
	if err := takeTogether(e, ctx)[0]; err != nil {
		t.Errorf("the shards are back: %v", err)
	}
}
