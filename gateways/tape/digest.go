package tape

import (
	"cmp"
	"maps"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/record"
)

const (
	// digestRecordsMax bounds how far back a digest reads, and digestBarsMax its bars with trades.
	digestRecordsMax = 1 << 26
	digestBarsMax    = 1 << 14
	// latestMax is how many trades Digests.Latest returns at most.
	latestMax = 1000
)

// form says what a digest keeps.
type form struct {
	barNanos int64 // 0 for no bars
	trades   int   // how many of the newest
	isDay    bool  // it ends at the last settlement
}

var (
	dayForm    = form{barNanos: math.MaxInt64, trades: 1, isDay: true} // all trades fall into one bar
	latestForm = form{trades: latestMax}
)

// digest sums up the standing trades among an instrument's records from seq top down to seq bottom. It is read backward,
// so it meets each bust before its trade, and can stop as soon as it has enough.
type digest struct {
	form
	top, bottom uint64 // bottom is top+1 while it is empty
	since       int64  // it has all trades after this time, in Unix nanoseconds
	opened      int64  // time of the oldest trade

	bars   []Bar                  // those with trades, newest first. The oldest may lack trades
	newest []record.TradeExecuted // newest first
	busted map[uint64]bool        // ids of busted trades below bottom

	whole bool // it has reached the beginning of the stream, or of the day
	cut   bool // older trades were trimmed, or have no room
}

func newDigest(f form, top uint64) *digest {
	return &digest{form: f, top: top, bottom: top + 1, busted: map[uint64]bool{}}
}

func (d *digest) isEmpty() bool { return d.bottom > d.top }

// exhausted reports whether the digest can go no further back.
func (d *digest) exhausted() bool {
	return d.whole || d.cut || d.top+1-d.bottom >= digestRecordsMax
}

// lots returns the volume of a day.
func (d *digest) lots() int64 {
	if len(d.bars) == 0 {
		return 0
	}
	return d.bars[0].Volume
}

// take adds the consecutive records that end just below bottom. isVoid tells those that do not count.
func (d *digest) take(rs []record.Record, isVoid func(*record.Record) bool) {
	for i := len(rs) - 1; i >= 0 && !d.whole; i-- {
		r := &rs[i]
		d.bottom, d.since, d.whole = r.Seq, r.Time, r.Seq == 1
		switch id := r.TradeExecuted().TradeID; {
		case isVoid(r):
		case endsDay(r):
			d.whole = d.whole || d.isDay
		case r.Type == record.TypeTradeBusted:
			d.busted[id] = true
		case r.Type != record.TypeTradeExecuted:
		case d.busted[id]:
			delete(d.busted, id)
		default:
			d.addTrade(r.TradeExecuted())
		}
	}
	d.bound()
}

func endsDay(r *record.Record) bool {
	isDelisting := r.Type == record.TypeTradingState && r.TradingState().Delisted != 0
	return isDelisting || r.Type == record.TypeSettlement
}

func (d *digest) addTrade(e *record.TradeExecuted) {
	d.opened = e.Time
	if len(d.newest) < d.trades {
		d.newest = append(d.newest, *e)
	}
	if d.barNanos != 0 {
		d.addBar(*barOf(e, e.Time/d.barNanos*d.barNanos))
	}
}

// addBar adds a bar whose trades precede all others.
func (d *digest) addBar(b Bar) {
	n := len(d.bars)
	if n == 0 || b.Time < d.bars[n-1].Time {
		d.bars = append(d.bars, b)
		return
	}
	b.Time = d.bars[n-1].Time // b is later only if the exchange's clock was set back
	b.add(&d.bars[n-1])
	d.bars[n-1] = b
}

// continues reports whether join may add an older digest.
func (d *digest) continues(older *digest) bool {
	bustsOlder := len(d.busted) > 0
	return d.bottom == older.top+1 && !d.whole && !d.cut && !bustsOlder
}

// join adds an older digest, which stays as it is.
func (d *digest) join(older *digest) {
	d.bars = slices.Grow(d.bars, len(older.bars))
	for _, b := range older.bars {
		d.addBar(b)
	}
	d.opened = cmp.Or(older.opened, d.opened)
	d.newest = append(d.newest, older.newest[:min(len(older.newest), d.trades-len(d.newest))]...)
	d.bottom, d.since, d.busted, d.whole, d.cut = older.bottom, older.since, maps.Clone(older.busted), older.whole, older.cut
	d.bound()
}

// bound drops the oldest bars beyond digestBarsMax.
func (d *digest) bound() {
	if len(d.bars) > digestBarsMax {
		d.bars = slices.Clone(d.bars[:digestBarsMax])
		d.since, d.whole, d.cut = d.bars[digestBarsMax-1].Time, false, true
	}
}
