package trim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/restore"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
)

func TestALateTradeTrimsNoFreshOne(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	w, x, now := openEngine(t, s, 0), trimmer(t, s, l), time.Now()
	var old uint64
	for i, offset := range []time.Duration{0, -8 * 24 * time.Hour, 50 * time.Second, -8 * 24 * time.Hour, 0} {
		// Each gap in the numbers makes a sequence mark, and a trim ends only before one.
		if must(0, w.PublishAt(uint64(2*i+2), now.Add(offset), foreignTrade(uint64(i+1)))); i == 1 {
			old = w.Stats().Published
		}
	}
	must(0, w.Close())
	bring(t, s, l, nil)
	if through := must(x.Once(t.Context(), now)); through != 0 {
		t.Errorf("trimmed up to %d, although the first records are fresh", through)
	}
	if through := must(x.Once(t.Context(), now.Add(x.KeepHot))); through != old || trimmedCount(t, x) != old {
		t.Errorf("trimmed up to %d, want %d", through, old)
	}
}

func TestAClockThatWasYearsAheadStopsNoTrim(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	records := laketest.Day(t, 1, 200)
	records[len(records)/2].Time += int64(10 * 365 * 24 * time.Hour)
	bring(t, s, l, records)
	if through := must(trimmer(t, s, l).Once(t.Context(), laketest.Start.AddDate(0, 1, 0))); through <= uint64(len(records)/2+1) {
		t.Errorf("trimmed up to %d of %d", through, len(records))
	}
}

// An engine publishes a history with its old times, some of them out of order.
func TestACutAtAnyTimeHasNoLaterTrade(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t)
	w, rng := openEngine(t, s, 0), rand.New(rand.NewPCG(1, 2))
	began := time.Now().AddDate(0, 0, -30)
	var times []int64
	var numbers []uint64
	for n := range uint64(60) {
		at := began.Add(time.Duration(n) * 3 * time.Hour)
		if rng.IntN(4) == 0 {
			at = at.Add(time.Duration(rng.IntN(100)-80) * time.Hour)
		}
		must(0, w.PublishAt(n+1, at, foreignTrade(n+1)))
		times, numbers = append(times, at.UnixNano()), append(numbers, w.Stats().Published)
		if n%20 == 19 { // a start writes a mark with the present time
			must(0, w.Close())
			w = openEngine(t, s, n+1)
			bring(t, s, l, nil)
		}
	}
	must(export.New(export.Config{Lake: l}).Compact(t.Context(), tables.Trades))
	contents := must(readback.Load(t.Context(), l))
	for _, by := range append([]int64{1}, times...) {
		first := slices.IndexFunc(times, func(at int64) bool { return at > by })
		cut, err := contents.Cut(t.Context(), readback.Point{Time: by})
		if first == 0 {
			if !errors.Is(err, readback.ErrOutside) {
				t.Errorf("before the first trade: %+v, %v", cut, err)
			}
			continue
		}
		var want readback.Stop
		last := len(times) - 1
		if first > 0 {
			want, last = readback.Stop{GlobalSeq: numbers[first], Time: times[first]}, first-1
			for i := first; i < len(times); i++ {
				if times[i] <= by {
					want.Late, want.LastLate = want.Late+1, numbers[i]
				}
			}
		}
		stop := must(contents.StopAt(t.Context(), by))
		if err != nil || stop != want || cut.Time > by || cut.GlobalSeq < numbers[last] || first > 0 && cut.GlobalSeq >= want.GlobalSeq {
			t.Fatalf("cut %+v at %+v, want a cut after %d at %+v: %v", cut, stop, numbers[last], want, err)
		}
	}
	cut := must(contents.Cut(t.Context(), readback.Point{Time: times[30]}))
	restored := must(restore.Run(t.Context(), restore.Config{Client: laketest.StartShards(t, 1).Client, Lake: l, Cut: cut}))
	if !slices.ContainsFunc(restored, func(s restore.Stream) bool { return s.Instrument != record.AccountStream && s.Records > 1 }) {
		t.Errorf("%+v", restored)
	}
}
