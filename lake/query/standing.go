package query

// A bust names its trade by an id, and another engine may reuse ids. The bust means the latest earlier trade with that
// id, and rather one with the same price and quantity. Later records cannot change that, so the engine finds each bust's
// trade once, and standing_trades is a condition on global_seq.
//
// Imported trades may lack ids. So the bust of an import has no id, and its maker_order_id is the global_seq of its trade.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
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

// find returns the index of a trade's first undoing, or else of a later trade's. Rows mostly come in order, so it first tries
// the previous row's index and the next. A million busts then cost a row no more than one does.
func (u *undoings) find(trade int64, previous int) int {
	for i := previous; i <= min(previous+1, len(u.sorted)); i++ {
		isAfterEarlier := i == 0 || u.sorted[i-1].trade < trade
		isBeforeLater := i == len(u.sorted) || trade <= u.sorted[i].trade
		if isAfterEarlier && isBeforeLater {
			return i
		}
	}
	i, _ := slices.BinarySearchFunc(u.sorted, trade, func(e undoing, trade int64) int { return cmp.Compare(e.trade, trade) })
	return i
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
	stands, i := Slice[bool](results, rows), 0
	for row, trade := range Slice[int64](trades, rows) {
		i = found.find(trade, i)
		isBusted := i < len(found.sorted) && found.sorted[i].trade == trade && found.sorted[i].bust <= int64(r.cut.through)
		stands[row] = trades.Null(row) || !isBusted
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

// A bust mostly follows its trade soon. So the search begins with firstFiles files before each bust. It takes filesGrowth
// times as many for the busts that have no trade with their price and volume there. A manifest that ends more than nearRecords
// before all later busts counts as one file.
const (
	firstFiles  = 2
	filesGrowth = 4
	nearRecords = 1 << 24
)

// findBusted returns the trades of the busts after a global sequence number.
func (c *cut) findBusted(ctx context.Context, after uint64) (found []undoing, err error) {
	a, err := c.openAside(ctx)
	if err != nil {
		return nil, err
	}
	defer a.disconnect()
	busts := fmt.Sprintf("(FROM (%s) WHERE global_seq > %d)", a.rows(tables.Busts, between(after+1, c.complete)), after)
	search := bustSearch{taken: firstFiles, open: make(map[int64]int64)}
	err = a.eachRow("SELECT global_seq, trade_id, maker_order_id FROM "+busts, func(v []Vector, row int) {
		bust, id := At[int64](&v[0], row), At[int64](&v[1], row)
		if id == 0 {
			found = append(found, undoing{trade: At[int64](&v[2], row), bust: bust})
		} else {
			search.open[bust] = id
		}
	})
	if err == nil {
		err = search.findBeginnings(ctx, c.lake[tables.Trades].Manifests)
	}
	for ; err == nil && len(search.open) > 0; search.taken *= filesGrowth {
		query := fmt.Sprintf(`SELECT b.global_seq, max(t.global_seq), coalesce(max(t.global_seq) FILTER (t.price = b.price AND %s), 0)
			FROM (%s) t JOIN %s b ON t.instrument = b.instrument AND t.trade_id = b.trade_id AND b.trade_id <> 0 AND t.global_seq < b.global_seq GROUP BY b.global_seq`,
			a.isSameSize(), a.rows(tables.Trades, search.needed()), busts)
		err = a.eachRow(query, func(v []Vector, row int) {
			bust, latest, same := At[int64](&v[0], row), At[int64](&v[1], row), At[int64](&v[2], row)
			_, isOpen := search.open[bust]
			if isOpen && uint64(same) >= search.from(bust) {
				found = append(found, undoing{trade: cmp.Or(same, latest), bust: bust})
				delete(search.open, bust)
			}
		})
		maps.DeleteFunc(search.open, func(bust, _ int64) bool { return search.from(bust) == 0 }) // these have no trade
	}
	return found, err
}

// isSameSize returns the condition that the trade t and the bust b have the same quantity. Either may have given a volume.
func (a *aside) isSameSize() string {
	c := a.reading.cut
	if !c.facts.asSent {
		return "t.volume = b.volume"
	}
	quantity := func(row string) string {
		return fmt.Sprintf("coalesce(%s.stated_quantity, try(CAST(%[1]s.volume AS DECIMAL(26, 0)) * coalesce(%s, 1)))", row, statedLot(row+".instrument", a.keyOf(c)))
	}
	return quantity("t") + " = " + quantity("b")
}

// bustSearch chooses the files in which the trades of some busts are sought.
type bustSearch struct {
	beginnings []uint64        // of the files of trades, in ascending order
	taken      int             // how many files before each bust are read
	open       map[int64]int64 // by global_seq, the trade ids of the busts whose trades are not known yet
}

// from returns the global_seq from which on all trades are read for a bust.
func (s *bustSearch) from(bust int64) uint64 {
	before, _ := slices.BinarySearch(s.beginnings, uint64(bust))
	if before <= s.taken {
		return 0
	}
	return s.beginnings[before-s.taken]
}

func (s *bustSearch) findBeginnings(ctx context.Context, trades warehouse.Manifests) error {
	busts := slices.Sorted(maps.Keys(s.open))
	for _, m := range trades {
		later, _ := slices.BinarySearch(busts, int64(m.First))
		if later == len(busts) {
			continue
		}
		bust := uint64(busts[later])
		if bust-min(bust, m.Last) > nearRecords {
			s.beginnings = append(s.beginnings, m.First)
			continue
		}
		for f, err := range m.Files(ctx) {
			if err != nil {
				return unreadable(tables.Trades, err)
			}
			s.beginnings = append(s.beginnings, f.First)
		}
	}
	slices.Sort(s.beginnings)
	return nil
}

// needed wants the files that may have the trade of an open bust.
func (s *bustSearch) needed() warehouse.Wanted {
	now := bustSearch{beginnings: s.beginnings, taken: s.taken, open: maps.Clone(s.open)} // the scan may ask while answers come in
	busts := slices.Sorted(maps.Keys(now.open))
	return func(f *warehouse.File) bool {
		low, high, known := f.Range("trade_id")
		later, _ := slices.BinarySearch(busts, int64(f.First))
		for _, bust := range busts[later:] {
			if now.from(bust) > f.Last {
				break
			}
			if id := now.open[bust]; !known || low <= id && id <= high {
				return true
			}
		}
		return false
	}
}
