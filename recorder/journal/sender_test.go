package journal

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// slowShard is an empty shard that takes the same time for each entry with records.
type slowShard struct {
	Storage
	takes time.Duration
}

func (slowShard) State(context.Context) (*State, error) {
	return &State{Status: storagepb.JournalStatus_JOURNAL_STATUS_OPEN}, nil
}

func (s slowShard) Deliver(context.Context, string) (Link[*storagepb.Delivery], *storagepb.ShardPosition, error) {
	return s, new(storagepb.ShardPosition), nil
}

func (slowShard) Owner(record.Symbol) string { return "s" }

func (slowShard) Close() {}

func (s slowShard) Send(d *storagepb.Delivery) error {
	if len(d.Batches) > 0 {
		time.Sleep(s.takes)
	}
	return nil
}

// Records become durable every millisecond, for a second of virtual time.
func TestASlowShardGetsFewerEntries(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		takes, linger time.Duration
		records       int // a millisecond
		entriesMax    int
		waitMax       time.Duration // within that second
	}{
		"a quick shard keeps the batching rule": {ms / 2, 10 * ms, 1, 102, 11 * ms},
		"a slow one":                            {4 * ms, 10 * ms, 1, 26, 54 * ms},
		"the rest is bounded":                   {50 * ms, 10 * ms, 1, 8, 210 * ms},
		"a short linger shortens it":            {4 * ms, ms / 10, 1, 201, 10 * ms},
		"a flood ends it":                       {10 * ms, 10 * ms, 400, 80, 70 * ms},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, stop := context.WithCancel(t.Context())
				began, entries, through, longest := time.Now(), 0, uint64(0), time.Duration(0)
				s := &Sender{
					Config: &Config{Storage: slowShard{takes: c.takes}, BatchRecords: 100, Linger: c.linger, CheckEvery: time.Minute},
					Shard:  "s", Feed: new(Feed), Report: func(err error) { t.Error(err); stop() },
				}
				var unanswered, before int
				s.InFlight = func(batches int) { unanswered, before = batches, unanswered }
				s.Moved = func(p Progress) {
					if before != p.Batches || unanswered != 0 {
						t.Errorf("%d batches were stored; in flight were %d, and are %d", p.Batches, before, unanswered)
					}
					oldest := time.Duration(int(through)/c.records) * ms
					entries, through, longest = entries+p.Batches, p.Through, max(longest, min(time.Since(began), time.Second)-oldest)
					if through == uint64(1000*c.records) {
						stop()
					}
				}
				ended := make(chan error)
				go func() { ended <- s.Run(ctx) }()
				feedEachMillisecond(s.Feed, 1000, c.records)
				if <-ended; entries > c.entriesMax || longest > c.waitMax {
					t.Errorf("%d entries, and a record waited %v; want at most %d and %v", entries, longest, c.entriesMax, c.waitMax)
				}
			})
		})
	}
}

func feedEachMillisecond(f *Feed, commits, records int) {
	h := record.Header{Version: record.Version, Type: record.TypeDeposit, Instrument: record.MustSymbol("A")}
	for range commits {
		rs := make([]record.Record, records)
		for i := range rs {
			h.Seq, h.GlobalSeq = h.Seq+1, h.GlobalSeq+1
			rs[i].Header = h
		}
		synctest.Wait()
		f.add(rs)
		time.Sleep(time.Millisecond)
	}
}

// passedShard has passed the first of the journal's two records, which a map gave to another shard then.
type passedShard struct{ slowShard }

func (passedShard) State(context.Context) (*State, error) {
	return &State{Status: storagepb.JournalStatus_JOURNAL_STATUS_OPEN, End: 2}, nil
}

func (s passedShard) Deliver(context.Context, string) (Link[*storagepb.Delivery], *storagepb.ShardPosition, error) {
	return s, &storagepb.ShardPosition{CompleteThrough: 1}, nil
}

func TestASenderGoesBackForRecordsThatItHasPassed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), time.Minute)
		defer stop()
		var stored uint64
		s := &Sender{
			Config: &Config{Storage: passedShard{}, BatchRecords: 100, Linger: time.Second, CheckEvery: time.Minute, RetryMin: time.Second, RetryMax: time.Second},
			Shard:  "s", Feed: new(Feed), Report: func(error) {}, Moved: func(p Progress) { stored = p.Records },
		}
		feedEachMillisecond(s.Feed, 1, 2)
		if err := s.Run(ctx); stored != 2 {
			t.Errorf("%d records were delivered: %v", stored, err)
		}
	})
}
