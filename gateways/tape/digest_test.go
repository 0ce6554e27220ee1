package tape

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

func noneVoid(*record.Record) bool { return false }

// digestOf reads some consecutive records.
func digestOf(f form, rs []record.Record) *digest {
	d := newDigest(f, rs[len(rs)-1].Seq)
	d.take(rs, noneVoid)
	return d
}

// A digest that is joined from any two parts equals one of the standing trades alone.
func TestADigestIsAsIfBustedTradesHadNotHappened(t *testing.T) {
	joined := 0
	for seed := range uint64(200) {
		random := rand.New(rand.NewPCG(seed, 0))
		rs, stands := withBusts(random)
		forward, today := newTape(), Bar{}
		forward.take(stands)
		for i := range stands {
			switch stands[i].Type {
			case record.TypeSettlement:
				today = Bar{}
			case record.TypeTradeExecuted:
				today.add(barOf(stands[i].TradeExecuted(), 0))
			}
		}
		read := func(f form) (bars []Bar, trades []record.TradeExecuted) {
			n := 1 + random.IntN(len(rs)-1)
			d, older := digestOf(f, rs[n:]), digestOf(f, rs[:n])
			if d.continues(older) {
				d.join(older)
				joined++
			} else {
				d.take(rs[:n], noneVoid)
			}
			slices.Reverse(d.bars)
			slices.Reverse(d.newest)
			return d.bars, d.newest
		}
		if bars, trades := read(form{barNanos: BarNanos, trades: latestMax}); !slices.Equal(bars, forward.bars) || !slices.Equal(trades, forward.trades) {
			t.Fatalf("seed %d: bars %+v, want %+v", seed, bars, forward.bars)
		}
		if day, _ := read(dayForm); append(day, Bar{})[0] != today {
			t.Fatalf("seed %d: the day is %+v, want %+v", seed, day, today)
		}
	}
	if joined == 0 {
		t.Error("no digest was joined")
	}
}

func TestQuietPeriodsHaveFlatBars(t *testing.T) {
	minutes, price := form{barNanos: minute}, int64(77)
	rs := append(traded(1, 10*minute, 2), traded(3, 13*minute, 1)...)
	whole, part := digestOf(minutes, rs), digestOf(minutes, rs[1:])
	notTrades := traded(500, 20*minute+1, 1)
	notTrades[0].Type = 0
	late := digestOf(minutes, notTrades)
	for _, c := range []struct {
		of      *digest
		q       Periods
		want    string // minute:open-close×lots
		covered bool   // otherwise earlier bars are lacking
	}{
		{whole, Periods{Limit: 9}, "10:1-2×4 11:2-2×0 12:2-2×0 13:3-3×2 ", true},
		{whole, Periods{Limit: 3, Newest: true, Until: 15*minute + 1}, "13:3-3×2 14:3-3×0 15:3-3×0 ", true},
		{whole, Periods{Limit: 2, From: 10*minute + 1, Until: 99 * minute}, "11:2-2×0 12:2-2×0 ", true},
		{whole, Periods{Limit: 1, Newest: true, To: 12 * minute, Until: 99 * minute}, "12:2-2×0 ", true},
		{whole, Periods{Limit: 2, Newest: true, Until: 99 * minute, Expired: true}, "13:3-3×2 14:3-3×0 ", true},
		{whole, Periods{Limit: 9, From: math.MaxInt64, Until: 99 * minute}, "", true},
		{part, Periods{Limit: 9}, "11:2-2×0 12:2-2×0 13:3-3×2 ", false},
		{part, Periods{Limit: 3, Newest: true}, "11:2-2×0 12:2-2×0 13:3-3×2 ", true},
		{part, Periods{Limit: 9, To: 10 * minute}, "", false},
		{late, Periods{Limit: 9, Until: 22 * minute, Price: &price}, "21:77-77×0 22:77-77×0 ", false},
		{late, Periods{Limit: 9, Until: 22 * minute}, "", false},
	} {
		if c.q.Length = minute; c.q.To == 0 {
			c.q.To = math.MaxInt64
		}
		s, got := c.of.series(c.q), ""
		for _, b := range s.Bars {
			got += fmt.Sprintf("%d:%d-%d×%d ", b.Time/minute, b.Open, b.Close, b.Volume)
		}
		isEnough := c.of.whole || c.of.covers(c.q)
		if got != c.want || isEnough != c.covered || (s.KeptFrom == 0) != c.covered {
			t.Errorf("%+v: %q, kept from %d, enough: %v; want %q", c.q, got, s.KeptFrom, isEnough, c.want)
		}
	}
}

func TestDigestsAreBounded(t *testing.T) {
	const second = minute / 60
	d := digestOf(form{barNanos: second}, traded(1, minute, digestBarsMax+10))
	s := d.series(Periods{Length: second, To: math.MaxInt64, Limit: 1})
	if len(d.bars) != digestBarsMax || !d.exhausted() || s.KeptFrom != minute+11*second || s.Bars[0].Open != 12 {
		t.Errorf("%d bars, the first %+v", len(d.bars), s)
	}
	all := &Digests{known: map[digestKey]*digest{}}
	for i := range 2 * digestsBarsMax / digestBarsMax {
		all.keep(all.era, digestKey{instrument: fmt.Sprint(i)}, d)
	}
	if all.size > digestsBarsMax || all.size != len(all.known)*d.size() {
		t.Errorf("%d digests of size %d", len(all.known), all.size)
	}
}
