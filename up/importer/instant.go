package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
)

// instantRowsMax is the most rows of one instrument with the same time, in the files.
const instantRowsMax = 1 << 18

// instant is the rows of one instrument and one time. Only those can be the same trade.
type instant struct {
	market *market
	time   int64
	rows   []row
	busts  []row // the stored trades that are taken back; they are not among the rows
	shared int   // trades of the undone imports that stay
	trades []row // each trade once, the stored ones first
	stored int
	shares []share
}

// share is what one series has of an instant's trades.
type share struct {
	series   int32
	from, to int    // it has added trades[from:to]
	has      []bool // for each of trades[:from]
}

func (in *instant) added() []row { return in.trades[in.stored:] }

// eachInstant yields the instants in order. An instant is valid during the call.
func (j *job) eachInstant(ctx context.Context, yield func(*instant) error) error {
	var in instant
	ofFiles := 0
	finish := func() error {
		if err := cmp.Or(ctx.Err(), j.resolve(&in)); err != nil {
			return err
		}
		err := yield(&in)
		in.rows, ofFiles = in.rows[:0], 0
		return err
	}
	err := j.sorter.each(func(r row) error {
		if len(in.rows) > 0 && (r.Time != in.rows[0].Time || r.market != in.rows[0].market) {
			if err := finish(); err != nil {
				return err
			}
		}
		if r.series > inStore {
			r.origin, ofFiles = j.series[r.series].originAt(r.Time), ofFiles+1
		}
		if ofFiles > instantRowsMax {
			return fmt.Errorf("%s: over %d rows have the time %s: use a column with finer times", j.placeOf(r), instantRowsMax, timeText(r.Time))
		}
		in.rows = append(in.rows, r)
		return nil
	})
	if err != nil || len(in.rows) == 0 {
		return err
	}
	return finish()
}

// resolve completes an instant of which only the rows are set.
func (j *job) resolve(in *instant) error {
	*in = instant{market: j.markets[in.rows[0].market], time: in.rows[0].Time, rows: in.rows, busts: in.busts[:0], trades: in.trades[:0], shares: in.shares[:0]}
	slices.SortFunc(in.rows, j.bySource)
	in.dropBusted()
	if err := j.takeBack(in); err != nil {
		return err
	}
	if len(j.repeats) > 0 {
		in.rows = slices.DeleteFunc(in.rows, func(r row) bool { return j.repeats[repeatOf(r)] })
	}
	return j.unite(in)
}

// dropBusted takes out the stored busts and their trades.
func (in *instant) dropBusted() {
	if in.rows[0].series != bustInStore {
		return
	}
	isBusted := make(map[int64]bool)
	for _, r := range in.rows {
		if r.series == bustInStore {
			isBusted[r.line] = true
		}
	}
	in.rows = slices.DeleteFunc(in.rows, func(r row) bool { return r.series <= inStore && isBusted[r.line] })
}

// unite finds the trades among an instant's rows.
func (j *job) unite(in *instant) error {
	if len(in.rows) == 1 && in.rows[0].series != inStore { // the usual case needs no maps
		in.trades, in.shares = append(in.trades, in.rows[0]), append(in.shares, share{series: in.rows[0].series, to: 1})
		return nil
	}
	for rest := in.rows; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].series == rest[0].series {
			n++
		}
		if rest[0].series == inStore {
			in.trades, in.stored = append(in.trades, rest[:n]...), n
		} else if err := j.join(in, rest[:n]); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// bySource puts the store first, then earlier files. A file or a list that has its newest trades first is read backwards.
func (j *job) bySource(a, b row) int {
	if a.series <= inStore || b.series <= inStore {
		return cmp.Or(cmp.Compare(a.series, b.series), cmp.Compare(a.line, b.line))
	}
	x, y := j.series[a.series], j.series[b.series]
	if x != y {
		return cmp.Or(cmp.Compare(x.opener.Time, y.opener.Time), cmp.Compare(x.closer.Time, y.closer.Time), cmp.Compare(a.series, b.series))
	}
	order, trend := cmp.Compare(a.line, b.line), cmp.Or(x.trend, x.listTrend)
	if order == 0 {
		order, trend = cmp.Compare(a.nth, b.nth), cmp.Or(x.listTrend, x.trend)
	}
	if trend < 0 {
		return -order
	}
	return order
}

// numberOf returns the number that an id spells, or 0. The id 007 is a text.
func numberOf(id string) uint64 {
	if id == "" || id[0] < '1' || id[0] > '9' || len(id) > len("9223372036854775807") {
		return 0
	}
	n, err := strconv.ParseUint(id, 10, 63)
	if err != nil {
		return 0
	}
	return n
}
