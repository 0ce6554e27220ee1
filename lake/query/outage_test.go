package query

import (
	"context"
	"errors"
	"sync"
	"testing"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/history"
	"github.com/countinghouse/countinghouse/lake/internal/custody"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	shardhistory "github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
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
func takeTogether(e *cluster, contexts ...context.Context) []error {
	errs := make([]error, len(contexts))
	var all sync.WaitGroup
	e.refreshing <- struct{}{}
	for i, ctx := range contexts {
		q := &queued{Context: ctx, waiting: make(chan struct{})}
		all.Go(func() {
			var c *cut
			if c, errs[i] = e.take(q); c != nil {
				c.release()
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
	long.Scenario(t)
	s, ctx := laketest.StartShards(t, 1), t.Context()
	s.Store(t, laketest.Day(t, 1, 100))
	e := openEngine(t, Config{Client: s.Client}).engine.listed[0]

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
		if !errors.Is(err, shardhistory.ErrNoAnswer) {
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

// The listing and the lake's last record belong to the absent shard. Every exporter and engine here is a new one.
func TestExportAndSQLGoOnWithoutAnInstrumentsShard(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s, ctx := laketest.StartShards(t, 1), t.Context()
	l, err := warehouse.Open(ctx, t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	x := s.StartExchange(t)
	s.KillShard("s2")
	for i, listing := range []string{"only in the journal", "in the lake too", "only in the lake"} {
		if exported := x.Published(); listing == "only in the lake" {
			if state, err := s.Client.TrimJournal(ctx, &storagepb.JournalTrimRequest{Through: exported}); err != nil || state.Start != exported {
				t.Fatalf("the journal is to start after %d: %v, %v", exported, state, err)
			}
		}
		laketest.Trade(t, x, 1)
		if err := x.WaitDurable(ctx, x.Published()); err != nil {
			t.Fatal(err)
		}
		count := func(c Config) {
			t.Helper()
			if n := one[int](t, openEngine(t, c), "select count(*) from stored.trades where instrument = 'IH2501' and price = price_ticks * 0.2"); n != i+1 {
				t.Errorf("the listing is %s: %d trades, want %d", listing, n, i+1)
			}
		}
		count(Config{Lake: l, Client: s.Client})
		if _, err := export.New(export.Config{Client: s.Client, Lake: l}).Once(ctx); err != nil {
			t.Fatalf("the listing is %s: %v", listing, err)
		}
		count(Config{Lake: l})
		if i == 0 { // a single export does not make its lake the backup
			head, err := l.Head(ctx)
			if err == nil {
				backup := custody.Lake{Client: s.Client, ID: head.ID}
				err = errors.Join(backup.Claim(ctx), backup.Note(ctx, head.Through, "", 0))
			}
			if err != nil {
				t.Fatal(err)
			}
		}
		if state, err := s.Client.Journal(ctx); err != nil || state.Exported != x.Published() {
			t.Fatalf("%d records are exported: %v, %v", x.Published(), state, err)
		}
	}
	state, err := l.State(ctx)
	if err != nil {
		t.Fatal(err)
	}
	if err := history.Follow(s.Client, state.Through-1).Check(ctx, state.Last); err != nil {
		t.Errorf("the last record of an unfinished export: %v", err)
	}
	if _, err := history.Continue(ctx, s.Client, state.Through, "IH2501 1 00000000", nil); !errors.Is(err, history.ErrOtherExchange) {
		t.Errorf("another exchange's lake: %v", err)
	}
}
