package journal

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/frame"
)

const publishEvery = 100 * time.Microsecond

// steadyOutbox publishes a transaction of one record at a fixed rate.
type steadyOutbox struct {
	Outbox
	began         time.Time
	durable, read uint64
	waited        time.Duration // by all durable records together
	isAwaited     bool          // somebody waits for each record
}

func (o *steadyOutbox) Published() uint64 { return uint64(time.Since(o.began) / publishEvery) }

func (o *steadyOutbox) age(g uint64) time.Duration {
	return time.Since(o.began) - time.Duration(g)*publishEvery
}

func (o *steadyOutbox) Await(ctx context.Context, after uint64, _ time.Duration) {
	task.Host{}.Sleep(ctx, -o.age(after+1))
}

func (o *steadyOutbox) Linger(ctx context.Context, _ uint64, d time.Duration) bool {
	return !o.isAwaited && task.Host{}.Sleep(ctx, d)
}

func (o *steadyOutbox) Read(after uint64, _ int) (rs []record.Record, _ error) {
	o.read = o.Published()
	for g := after + 1; g <= o.read; g++ {
		r := record.Record{Header: record.Header{Version: record.Version, Type: record.TypeOrderInsert, Seq: g + 1, GlobalSeq: g, Time: 1, Instrument: record.MustSymbol("A")}}
		r.SetLast()
		rs = append(rs, r)
	}
	return rs, nil
}

func (o *steadyOutbox) SetDurable(g uint64) {
	for ; o.durable < g; o.durable++ {
		o.waited += o.age(o.durable + 1)
	}
}

var errLinkBroke = errors.New("the link broke")

// distantJournal answers a hundred messages, and then fails.
type distantJournal struct {
	Frames
	outbox       *steadyOutbox
	first, takes time.Duration // the first commit, and each later one
	due          []time.Time
	most         int    // messages in flight
	acknowledged uint64 // the last record
}

func (j *distantJournal) Post([][]byte) func() error {
	n, end, due := len(j.due), j.outbox.read, time.Now().Add(j.takes)
	if n == 0 {
		due = time.Now().Add(j.first)
	}
	j.due = append(j.due, due)
	j.most = max(j.most, len(j.due)-slices.IndexFunc(j.due, time.Now().Before))
	return func() error {
		if time.Sleep(time.Until(due)); n >= 100 {
			return errLinkBroke
		}
		j.acknowledged = end
		return nil
	}
}

// loneOutbox publishes the next transaction a moment after the last one is durable.
type loneOutbox struct {
	steadyOutbox
	published uint64
}

func (o *loneOutbox) Published() uint64 { return o.published }

func (o *loneOutbox) Await(_ context.Context, after uint64, _ time.Duration) {
	time.Sleep(publishEvery)
	o.published = after + 1
}

func (o *loneOutbox) Read(after uint64, _ int) (rs []record.Record, err error) {
	rs, err = o.steadyOutbox.Read(after, 0)
	o.read = o.published
	return rs[:o.published-after], err
}

func TestCommitsAreSpacedOnlyUnderLoad(t *testing.T) {
	long.Scenario(t)
	synctest.Test(t, func(t *testing.T) {
		period := func(outbox Outbox, steady *steadyOutbox) time.Duration {
			link := &distantJournal{outbox: steady, first: time.Millisecond, takes: time.Millisecond}
			w := &Writer{Config: &Config{Window: 8, CheckEvery: time.Second}, Outbox: outbox, Feed: new(Feed), epoch: 1, lastSeqs: map[record.Symbol]uint64{}}
			if err := w.write(t.Context(), link, new(frame.Encoder)); !errors.Is(err, errLinkBroke) {
				t.Fatal(err)
			}
			return link.due[100].Sub(link.due[0]) / 100
		}
		busy, lone := &steadyOutbox{began: time.Now()}, &loneOutbox{steadyOutbox: steadyOutbox{began: time.Now()}}
		if loaded, alone := period(busy, busy), period(lone, &lone.steadyOutbox); loaded != 8*time.Millisecond || alone != time.Millisecond+publishEvery {
			t.Errorf("a commit every %v under load, and every %v for lone orders", loaded, alone)
		}
		awaited := &steadyOutbox{began: time.Now(), isAwaited: true}
		if got := period(awaited, awaited); got != time.Millisecond {
			t.Errorf("a commit every %v while callers wait, although one takes a millisecond", got)
		}
	})
}

func TestADistantJournalGetsSeveralMessagesAtOnce(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		first, takes time.Duration
		inFlight     int
		meanWaitMax  time.Duration
	}{
		"near":          {ms, ms, 1, 5 * ms},
		"near and busy": {ms, 10 * ms, 1, 15 * ms},
		"20 ms":         {20 * ms, 20 * ms, 8, 22 * ms},
		"40 ms":         {40 * ms, 40 * ms, 8, 44 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			outbox := &steadyOutbox{began: time.Now()}
			link := &distantJournal{outbox: outbox, first: c.first, takes: c.takes}
			w := &Writer{Config: &Config{Window: 8, CheckEvery: time.Second}, Outbox: outbox, Feed: new(Feed), epoch: 1, lastSeqs: map[record.Symbol]uint64{}}
			if err := w.write(t.Context(), link, new(frame.Encoder)); !errors.Is(err, errLinkBroke) {
				t.Fatalf("%s: %v", name, err)
			}
			if outbox.durable != link.acknowledged {
				t.Errorf("%s: record %d is durable, and %d acknowledged", name, outbox.durable, link.acknowledged)
			}
			if mean := outbox.waited / time.Duration(outbox.durable); link.most != c.inFlight || mean > c.meanWaitMax {
				t.Errorf("%s: %d messages in flight, and a mean wait of %v", name, link.most, mean)
			}
		})
	}
}
