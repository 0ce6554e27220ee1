package tape

import "sort"

// Periods selects consecutive bars. Times are in Unix nanoseconds.
type Periods struct {
	Length   int64
	From, To int64 // the bars begin in this time, inclusive
	Limit    int64
	Newest   bool // of more than Limit bars, the newest are wanted, not the oldest
	// Until extends the series beyond the last trade, to the bar that includes this time.
	Until int64
	// Expired ends the series with one bar after that of the last trade.
	Expired bool
	// Price is the instrument's last price in ticks, or nil. It is used if all trades are too old to be read.
	Price *int64
}

// Flat returns the bar of a period without trades.
func Flat(began, price int64) Bar {
	return Bar{Time: began, Open: price, High: price, Low: price, Close: price}
}

// Series has a bar for each period from the first trade on. A period without trades is Flat at the price before it.
type Series struct {
	Bars []Bar
	// KeptFrom is 0 unless earlier bars were asked for than can be read. It is then the time of the first that can.
	KeptFrom int64
}

// wanted returns the first and the last period that q may need, counted from 1970.
func (d *digest) wanted(q Periods) (first, last int64) {
	last = q.Until / q.Length
	if len(d.bars) > 0 {
		traded := d.bars[0].Time / q.Length
		if q.Expired {
			last = min(last, traded+1)
		}
		last = max(last, traded)
	}
	first, last = (q.From-1)/q.Length+1, min(last, q.To/q.Length)
	if q.Newest {
		first = max(first, last-q.Limit+1)
	}
	return first, last
}

// firstKnown returns the first period that the digest has in full, and with a price.
func (d *digest) firstKnown() (period int64) {
	if !d.whole {
		period = d.since/d.barNanos + 1
	}
	if n := len(d.bars); n > 0 {
		period = max(period, d.bars[n-1].Time/d.barNanos)
	}
	return period
}

// covers reports whether older records would add nothing to a series.
func (d *digest) covers(q Periods) bool {
	if len(d.bars) == 0 {
		return false
	}
	first, last := d.wanted(q)
	return first > last || d.firstKnown() <= first
}

func (d *digest) series(q Periods) (s Series) {
	first, last := d.wanted(q)
	known := d.firstKnown()
	if first < known && first <= last && !d.whole {
		s.KeptFrom = known * q.Length
	}
	first = max(first, known)
	last = min(last, first+q.Limit-1)
	later := sort.Search(len(d.bars), func(i int) bool { return d.bars[i].Time/q.Length < first }) // bars from first on
	var price int64
	switch {
	case later < len(d.bars):
		price = d.bars[later].Close
	case later > 0: // the first period has a trade
	case d.whole, q.Expired, q.Price == nil:
		return s
	default:
		price = *q.Price
	}
	for period := first; period <= last; period++ {
		b := Flat(period*q.Length, price)
		if later > 0 && d.bars[later-1].Time == b.Time {
			later--
			b = d.bars[later]
		}
		s.Bars, price = append(s.Bars, b), b.Close
	}
	return s
}
