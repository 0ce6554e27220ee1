package journal

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// laggingShards each own the instrument of their name.
var laggingShards = []string{"A", "B", "C", "D"}

// longJournal has records for laggingShards in turn, and counts those that are read.
type longJournal struct {
	slowShard
	read, breaks atomic.Int64
}

const longJournalRecords = 400_000

func (*longJournal) Owner(s record.Symbol) string { return s.String() }

func (j *longJournal) Read(_ context.Context, r client.JournalRange, yield client.Yield) (*State, error) {
	for at := r.After; at < longJournalRecords; {
		time.Sleep(time.Microsecond)
		rs := make([]record.Record, min(1000, longJournalRecords-at))
		for i := range rs {
			rs[i].Header = record.Header{
				Version: record.Version, Type: record.TypeDeposit, Instrument: record.MustSymbol(laggingShards[at%4]), Seq: at/4 + 1, GlobalSeq: at + 1,
			}
			at++
		}
		j.read.Add(int64(len(rs)))
		if err := yield(rs); err != nil {
			return nil, err
		}
		if j.breaks.Add(-1) >= 0 {
			return nil, errors.New("the connection broke")
		}
	}
	return nil, nil
}

func TestShardsThatLagShareTheirReads(t *testing.T) {
	long.Scenario(t)
	for name, c := range map[string]struct {
		slow     []string
		breaks   int64
		readsMax float64 // of the whole journal
	}{
		"all alike":                  {readsMax: 1},
		"reads that break":           {breaks: 2, readsMax: 1.01},
		"slow shards hold nobody up": {slow: []string{"C", "D"}, readsMax: 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				j, feed, began := &longJournal{slowShard: slowShard{takes: time.Millisecond}}, new(Feed), time.Now()
				j.breaks.Store(c.breaks)
				feed.skipTo(longJournalRecords, 0)
				config := &Config{Storage: j, BatchRecords: 100, Linger: time.Millisecond, CheckEvery: time.Minute, RetryMin: time.Millisecond, RetryMax: time.Millisecond}
				var senders sync.WaitGroup
				for _, shard := range laggingShards {
					senders.Go(func() {
						ctx, stop := context.WithTimeout(t.Context(), time.Hour)
						defer stop()
						slow, stored := slices.Contains(c.slow, shard), uint64(0)
						s := &Sender{Config: config, Shard: shard, Feed: feed, Report: func(error) {}, Moved: func(p Progress) {
							stored = p.Records
							if p.Through == longJournalRecords {
								stop()
							} else if slow {
								time.Sleep(time.Minute)
							}
						}}
						if err := s.Run(ctx); stored != longJournalRecords/4 {
							t.Errorf("shard %s has %d records: %v", shard, stored, err)
						}
						if took := time.Since(began); !slow && took > time.Second {
							t.Errorf("shard %s took %v", shard, took)
						}
					})
				}
				senders.Wait()
				if reads := float64(j.read.Load()) / longJournalRecords; reads > c.readsMax {
					t.Errorf("the journal was read %.3f times", reads)
				}
				if n := len(feed.older.blocks); n > 0 {
					t.Errorf("%d blocks stay in memory", n)
				}
			})
		})
	}
}
