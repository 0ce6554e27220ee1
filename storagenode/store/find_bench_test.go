package store

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"syscall"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const benchAccounts = 10_000

// spread returns an id that is like the hash of a text.
func spread(id uint64) uint64 { return id*0xd6e8feb86659fd93>>1 | 1 }

// tradingShard returns a flushed shard of trades whose ids are all hashes, which is the most work for the index.
func tradingShard(b *testing.B, instruments, trades int) (s *Shard, streams []record.Symbol) {
	s, streams = mustOpen(b, vfs.Default, b.TempDir(), Options{}), contracts(instruments)
	dice, index, seqs := rand.New(rand.NewPCG(1, 1)), uint64(1), make([]uint64, instruments)
	noError(b, s.SetOwned(index, streams), s.Reserve(index+1))
	index++
	for globalSeq := uint64(1); globalSeq <= uint64(trades); {
		delivery := make([][]record.Record, instruments)
		for range 4096 {
			i := dice.IntN(instruments)
			seqs[i]++
			var r record.Record
			r.Begin(record.TypeTradeExecuted)
			r.SetLast()
			r.Instrument, r.Seq, r.GlobalSeq, r.Time = streams[i], seqs[i], globalSeq, int64(globalSeq)
			t := r.TradeExecuted()
			t.TradeID, t.MakerOrderID, t.TakerOrderID = spread(globalSeq), spread(2*globalSeq), spread(2*globalSeq+1)
			t.MakerAccount, t.TakerAccount = spread(dice.Uint64N(benchAccounts)), spread(dice.Uint64N(benchAccounts))
			delivery[i], globalSeq = append(delivery[i], r), globalSeq+1
		}
		var batches []record.Batch
		for _, rs := range delivery {
			if len(rs) > 0 {
				data, err := record.AppendBatch(nil, 1, rs)
				noError(b, err)
				batch, err := record.ParseBatch(data)
				noError(b, err)
				batches = append(batches, batch)
			}
		}
		index++
		noError(b, s.Deliver(index, 1, 0, batches))
	}
	noError(b, s.Flush())
	awaitIndex(s)
	return s, streams
}

// awaitIndex returns when the index has nearly all records, and most of them in files.
func awaitIndex(s *Shard) {
	x := &s.indexer
	for x.buildNext() || x.runs.NeedsSpill() {
		runtime.Gosched()
	}
}

func processorTime(b *testing.B) time.Duration {
	var usage syscall.Rusage
	noError(b, syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// BenchmarkIndex builds the index of four million trades anew, with all merges.
func BenchmarkIndex(b *testing.B) {
	const trades = 4 << 20
	s, _ := tradingShard(b, 64, trades)
	s.work.stop() // this goroutine does the background's work
	defer mustClose(b, s)
	x, unpaced := &s.indexer, func(int) error { return nil }
	began := processorTime(b)
	for b.Loop() {
		x.reset(nil)
		for x.buildNext() {
			noError(b, x.runs.Spill(unpaced))
			for isDone := true; isDone; {
				var err error
				isDone, err = x.runs.Compact(unpaced)
				noError(b, err)
			}
		}
	}
	b.ReportMetric(float64(processorTime(b)-began)/trades/float64(b.N), "cpu-ns/trade")
	b.ReportMetric(float64(x.runs.FileBytes())/trades, "B/trade")
}

func BenchmarkFind(b *testing.B) {
	for _, size := range []struct{ instruments, trades int }{{64, 1 << 19}, {64, 10 << 19}, {2000, 1 << 19}} {
		b.Run(fmt.Sprintf("%d instruments, %d trades", size.instruments, size.trades), func(b *testing.B) {
			s, streams := tradingShard(b, size.instruments, size.trades)
			defer mustClose(b, s)
			run := func(name string, query func(n uint64) *storagepb.FindQuery) {
				b.Run(name, func(b *testing.B) {
					dice, began := rand.New(rand.NewPCG(2, 2)), processorTime(b)
					for b.Loop() {
						q, err := finding.QueryOf(query(dice.Uint64()))
						noError(b, err)
						if found, err := s.Find(b.Context(), q); err != nil || found.Events == nil {
							b.Fatal(found, err)
						}
					}
					b.ReportMetric(float64(processorTime(b)-began)/float64(b.N), "cpu-ns/op")
				})
			}
			run("50 fills", func(n uint64) *storagepb.FindQuery {
				return &storagepb.FindQuery{Sought: finding.Fills, Id: spread(n % benchAccounts), Limit: 51}
			})
			run("a trade", func(n uint64) *storagepb.FindQuery {
				return &storagepb.FindQuery{Sought: finding.Trades, Id: spread(1 + n%uint64(size.trades)), Limit: 51}
			})
			run("100 of a market", func(n uint64) *storagepb.FindQuery {
				return &storagepb.FindQuery{Sought: finding.MarketTrades, Instrument: streams[n%uint64(len(streams))].String(), Limit: 101}
			})
		})
	}
}
