package trim

import (
	"math"
	"syscall"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// Each trim waits for Grace once, so their number must not grow with the records as the steps do.
func TestOneGraceCoversManySteps(t *testing.T) {
	long.Scenario(t)
	const steps = 20
	for name, write := range map[string]func(*testing.T, *laketest.Shards) []record.Record{
		"the exchange": func(t *testing.T, _ *laketest.Shards) []record.Record { return laketest.Day(t, 1, 3000) },
		"a foreign engine": func(t *testing.T, s *laketest.Shards) []record.Record {
			w := openEngine(t, s, 0)
			for n := range uint64(1000) {
				must(0, w.Publish(2*n+1, foreignTrade(n+1))) // each gap brings a sequence mark
			}
			must(0, w.Close())
			return nil
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, l := laketest.StartShards(t, 1), openLake(t)
			records := write(t, s)
			bring(t, s, l, records)
			x, all := trimmer(t, s, l), must(l.Complete(t.Context()))
			x.stepRecords = all / steps
			var through uint64
			for range 3 {
				through = must(x.Once(t.Context(), time.Now().Add(48*time.Hour)))
			}
			if n := trimmedCount(t, x); n != through || n < all-x.stepRecords/2 {
				t.Fatalf("three trims took %d of %d records, up to %d", n, all, through)
			}
			if records == nil {
				return
			}
			x.kept = nil
			if d := must(x.restore(t.Context(), through)).State().Diff(laketest.Rebuild(t, records[:through]).State()); len(d) > 0 {
				t.Errorf("the checkpoint: %.1000q", d)
			}
		})
	}
}

func TestALargeFileIsReadBackOnceAllOfItIsOld(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := make([]record.Record, 70_000)
	for i := range records {
		n := uint64(i + 1)
		records[i].Header = record.Header{
			Version: record.Version, Type: record.TypeTradeExecuted, Flags: record.FlagLast, Seq: n, GlobalSeq: n,
			Time: 1e18 + int64(i)*int64(time.Millisecond), Instrument: record.MustSymbol("IF2501"),
		}
	}
	records[0].Type, records[0].InstrumentListed().TickSize = record.TypeInstrumentListed, 1
	bring(t, s, l, records[:100])
	bring(t, s, l, records[100:])
	x := trimmer(t, s, l)
	for _, c := range []struct{ old, trimmed uint64 }{{50, 50}, {1000, 100}, {69_000, 100}, {70_000, 69_999}} {
		x.round(t.Context(), time.Unix(0, records[c.old-1].Time).Add(x.KeepHot))
		if n := trimmedCount(t, x); n != c.trimmed {
			t.Errorf("%+v: %d were trimmed", c, n)
		}
	}
	if first, _ := must(readback.Load(t.Context(), l)).Ageing(records[1000].Time, time.Minute); first != 0 {
		t.Errorf("a file of 70 s holds up a trim that may wait for a minute, at record %d", first)
	}
}

// BenchmarkProof reads a day back from the lake, as a trim does.
func BenchmarkProof(b *testing.B) {
	ctx, s := b.Context(), laketest.StartShards(b, 1)
	l := must(warehouse.Open(ctx, b.TempDir(), warehouse.Options{}))
	s.Store(b, laketest.Day(b, 1, 200_000))
	all := must(export.New(export.Config{Client: s.Client, Lake: l}).Once(ctx))
	x, contents := New(Config{Client: s.Client, Lake: l}), must(readback.Load(ctx, l))
	processorNanos := func() int64 {
		var u syscall.Rusage
		must(0, syscall.Getrusage(syscall.RUSAGE_SELF, &u))
		return u.Utime.Nano() + u.Stime.Nano()
	}
	for name, prove := range map[string]func(uint64, map[record.Symbol]*stream) error{
		"replay": func(through uint64, held map[record.Symbol]*stream) error {
			return x.replay(ctx, contents, rebuild.New(), through, held)
		},
		"chains": func(through uint64, held map[record.Symbol]*stream) error {
			var behind *behindError
			return contents.Read(ctx, 0, through, record.Symbol{}, func(rs []record.Record) error { return held[rs[0].Instrument].addAll(rs, &behind) })
		},
	} {
		b.Run(name, func(b *testing.B) {
			began := processorNanos()
			for b.Loop() {
				through := must(x.checkedCut(ctx, contents, 0, readback.Point{GlobalSeq: all - 1, Time: math.MaxInt64 / 2}))
				must(0, prove(through, must(x.held(ctx))))
			}
			b.ReportMetric(float64(processorNanos()-began)/float64(b.N)/float64(all), "cpu-ns/record")
		})
	}
}
