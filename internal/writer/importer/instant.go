package importer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"

	"github.com/countinghouse/countinghouse/internal/writer/tradefile"
)

// instantRowsMax is the most rows of one instrument with the same time, in the files and the store together.
const instantRowsMax = 1 << 18

// instant is the rows of one instrument and one time. Only those can be the same trade.
type instant struct {
	rows   []row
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
	finish := func() error {
		if err := cmp.Or(ctx.Err(), j.unite(&in)); err != nil {
			return err
		}
		err := yield(&in)
		in.rows = in.rows[:0]
		return err
	}
	err := j.sorter.each(func(r row) error {
		if len(in.rows) > 0 && byInstant(in.rows[0], r) != 0 {
			if err := finish(); err != nil {
				return err
			}
		}
		if len(in.rows) == instantRowsMax {
			return fmt.Errorf("%s: over %d rows have the time %s: use a column with finer times", j.placeOf(r), instantRowsMax, timeText(r.Time))
		}
		in.rows = append(in.rows, r)
		return nil
	})
	if err != nil {
		return err
	}
	return finish()
}

// unite finds the trades among an instant's rows.
func (j *job) unite(in *instant) error {
	in.trades, in.shares, in.stored = in.trades[:0], in.shares[:0], 0
	if len(in.rows) == 1 && in.rows[0].series != inStore { // the usual case needs no maps
		in.trades, in.shares = append(in.trades, in.rows[0]), append(in.shares, share{series: in.rows[0].series, to: 1})
		return nil
	}
	slices.SortFunc(in.rows, j.bySource)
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

// sortByID sorts the trades of an instant if all have numbers. These say more about the order than lines, which people sort.
func sortByID(trades []row) {
	if len(trades) < 2 || slices.ContainsFunc(trades, func(r row) bool { return numberOf(r.ID) == 0 }) {
		return
	}
	slices.SortFunc(trades, func(a, b row) int { return cmp.Compare(numberOf(a.ID), numberOf(b.ID)) })
}

// bySource puts the store first, then earlier files. A file that has its newest trades first is read backwards.
func (j *job) bySource(a, b row) int {
	if a.series == inStore || b.series == inStore {
		return cmp.Compare(a.series, b.series)
	}
	x, y := j.series[a.series], j.series[b.series]
	if x != y {
		return cmp.Or(cmp.Compare(x.opener.Time, y.opener.Time), cmp.Compare(x.closer.Time, y.closer.Time), cmp.Compare(a.series, b.series))
	}
	if x.trend < 0 {
		return cmp.Compare(b.line, a.line)
	}
	return cmp.Compare(a.line, b.line)
}

// numberOf returns the number that an id spells, or 0. The id 007 is a text.
func numberOf(id string) uint64 {
	if id == "" || id[0] == '0' || len(id) > len("9223372036854775807") {
		return 0
	}
	n, err := strconv.ParseUint(id, 10, 63)
	if err != nil {
		return 0
	}
	return n
}

// join adds the rows of one series that are not among the instant's trades yet. Two rows with ids are one trade if the ids are
// equal. Otherwise each row stands for one earlier trade with its price and quantity, so equal rows of one file stay apart.
func (j *job) join(in *instant, rows []row) error {
	s := share{series: rows[0].series, from: len(in.trades), has: make([]bool, len(in.trades))}
	withID := make(map[string]int)
	alike := make(map[tradefile.Trade][]int)
	for i, t := range in.trades {
		withID[t.ID] = i
		alike[bare(t.Trade)] = append(alike[bare(t.Trade)], i)
	}
	for _, r := range rows {
		i, isKnown := withID[r.ID]
		if !isKnown || r.ID == "" {
			i = s.takeAlike(in.trades, alike, r)
		}
		switch {
		case i < 0:
			i = len(in.trades)
			in.trades = append(in.trades, r)
		case !agree(r.Trade, in.trades[i].Trade):
			return fmt.Errorf("%s: the id %s stands for another trade of the same time in %s: mend the file, or leave its ids out with --columns id=",
				j.placeOf(r), r.ID, j.placeOf(in.trades[i]))
		case i < s.from:
			s.has[i] = true
		}
		withID[r.ID] = i
	}
	s.to = len(in.trades)
	in.shares = append(in.shares, s)
	return nil
}

// takeAlike returns the index of an earlier trade that r may be and no other row of its series is, or -1.
func (s *share) takeAlike(trades []row, alike map[tradefile.Trade][]int, r row) int {
	candidates := alike[bare(r.Trade)]
	for at, i := range candidates {
		if !s.has[i] && agree(r.Trade, trades[i].Trade) {
			candidates[at] = candidates[0]
			alike[bare(r.Trade)] = candidates[1:]
			return i
		}
	}
	return -1
}

// agree reports whether two rows differ in nothing that both state.
func agree(a, b tradefile.Trade) bool {
	idsAgree := a.ID == b.ID || a.ID == "" || b.ID == ""
	sidesAgree := a.Side == b.Side || a.Side == 0 || b.Side == 0
	return idsAgree && sidesAgree && bare(a) == bare(b)
}
