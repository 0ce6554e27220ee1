package query

// A bust names its trade by an id, and another engine may reuse ids. The bust means the latest earlier trade with that
// id, and rather one with the same price and volume. Later records cannot change that, so the engine finds each bust's
// trade once, and standing_trades is a condition on global_seq.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// undoing has the global_seq of a trade, and that of a bust which undoes it.
type undoing struct{ trade, bust int64 }

// undoings has the trades of all busts up to a global sequence number. It does not change.
type undoings struct {
	through uint64
	sorted  []undoing // by trade, then by bust
}

// undoes reports whether a bust up to a global sequence number undoes a trade.
func (u *undoings) undoes(trade int64, through uint64) bool {
	i, found := slices.BinarySearchFunc(u.sorted, trade, func(e undoing, trade int64) int { return cmp.Compare(e.trade, trade) })
	return found && u.sorted[i].bust <= int64(through)
}

// busted is what has been found of the busts of one history. Its cuts share it.
type busted struct {
	searching chan struct{} // holds a token while a statement extends found
	found     atomic.Pointer[undoings]
}

// inheritBusted sets c.busted. before is the cluster's previous cut, or nil.
func (c *cut) inheritBusted(before *cut) {
	isSameHistory := before != nil && before.history == c.history && before.lakeID == c.lakeID
	if isSameHistory && before.through <= c.through {
		c.busted = before.busted
		return
	}
	c.busted = &busted{searching: make(chan struct{}, 1)}
	c.busted.found.Store(new(undoings))
}

// areStanding is the SQL function (global_seq of a trade, key of a window).
func (e *Engine) areStanding(arguments []Vector, rows int, out bindings.Vector) error {
	trades, results := &arguments[0], writable(out)
	r, err := e.readingIn(&arguments[1], rows)
	if err != nil {
		return err
	}
	found, err := r.cut.undoings(r.ctx)
	if err != nil {
		return err
	}
	stands := Slice[bool](results, rows)
	for row, trade := range Slice[int64](trades, rows) {
		stands[row] = trades.Null(row) || !found.undoes(trade, r.cut.through)
	}
	return nil
}

// undoings returns the trades of all busts of the cut, and perhaps of later ones.
func (c *cut) undoings(ctx context.Context) (*undoings, error) {
	b, needed := c.busted, min(c.facts.lastBust, c.through)
	if known := b.found.Load(); known.through >= needed {
		return known, nil
	}
	select {
	case b.searching <- struct{}{}:
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	defer func() { <-b.searching }()
	known := b.found.Load()
	if known.through >= needed {
		return known, nil
	}
	more, err := c.findBusted(ctx, known.through)
	if err != nil {
		return nil, err
	}
	all := &undoings{through: c.through, sorted: slices.Concat(known.sorted, more)}
	slices.SortFunc(all.sorted, func(a, b undoing) int { return cmp.Or(cmp.Compare(a.trade, b.trade), cmp.Compare(a.bust, b.bust)) })
	b.found.Store(all)
	return all, nil
}

// A bust mostly follows its trade soon. So the search begins with firstFiles files before the first bust, and then
// takes filesGrowth times as many, until each bust has a trade with its price and volume.
const (
	firstFiles  = 2
	filesGrowth = 4
)

// findBusted returns the trades of the busts after a global sequence number.
func (c *cut) findBusted(ctx context.Context, after uint64) ([]undoing, error) {
	a, err := c.openAside(ctx)
	if err != nil {
		return nil, err
	}
	defer a.disconnect()
	busts := fmt.Sprintf("(FROM (%s) WHERE global_seq > %d)", a.rows(tables.Busts, c.filesBetween(tables.Busts, after+1, c.complete)), after)
	var count, first, lowestID, highestID int64
	err = a.eachRow("SELECT count(*), min(global_seq), min(trade_id), max(trade_id) FROM "+busts+" HAVING count(*) > 0", func(v []Vector, row int) {
		count, first, lowestID, highestID = At[int64](&v[0], row), At[int64](&v[1], row), At[int64](&v[2], row), At[int64](&v[3], row)
	})
	if err != nil || count == 0 {
		return nil, err
	}
	files := slices.DeleteFunc(slices.Clone(c.lake[tables.Trades]), func(f warehouse.File) bool {
		low, high, known := f.Range("trade_id")
		return known && (high < lowestID || low > highestID)
	})
	earlier, _ := slices.BinarySearchFunc(files, uint64(first), func(f warehouse.File, seq uint64) int { return cmp.Compare(f.First, seq) })
	for taken := firstFiles; ; taken *= filesGrowth {
		from := uint64(0)
		if taken < earlier {
			from = files[earlier-taken].First
		}
		trades := a.rows(tables.Trades, slices.DeleteFunc(slices.Clone(files), func(f warehouse.File) bool { return f.Last < from }))
		found, certain, err := a.matchBusts(busts, fmt.Sprintf("(FROM (%s) WHERE global_seq >= %d)", trades, from))
		if err != nil || certain == count || from == 0 {
			return found, err
		}
	}
}

// matchBusts returns the trade of each bust that has one, and how many of them have the bust's price and volume.
func (a *aside) matchBusts(busts, trades string) (found []undoing, certain int64, err error) {
	const isSame = "t.price = b.price AND t.volume = b.volume"
	query := fmt.Sprintf(`SELECT b.global_seq, max(t.global_seq), max(t.global_seq) FILTER (%s) FROM %s t
		JOIN %s b ON t.instrument = b.instrument AND t.trade_id = b.trade_id AND t.global_seq < b.global_seq GROUP BY b.global_seq`, isSame, trades, busts)
	err = a.eachRow(query, func(v []Vector, row int) {
		u := undoing{bust: At[int64](&v[0], row), trade: At[int64](&v[1], row)}
		if !v[2].Null(row) {
			u.trade = At[int64](&v[2], row)
			certain++
		}
		found = append(found, u)
	})
	return found, certain, err
}
