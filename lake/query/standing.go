package query

// A bust names its trade by an id, and another engine may reuse ids. Package busts says which earlier trade it
// means. Later records cannot change that, so the engine finds each bust's trade once, and whether a trade stands is a
// condition on global_seq.
//
// Imported trades may lack ids. So the bust of an import has no id, and its maker_order_id is the global_seq of its trade.

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record/busts"
)

// undoing has the global_seq of a trade, and that of a bust which undoes it.
type undoing struct{ trade, bust int64 }

// undoings has the trades of some busts.
type undoings struct {
	sorted []undoing // by trade; none has two
	busts  []int64   // of those, in ascending order
}

// find returns the index of a trade's undoing, or else of a later trade's. Rows mostly come in order, so it first tries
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

func (u *undoings) has(trade int64) bool {
	i := u.find(trade, 0)
	return i < len(u.sorted) && u.sorted[i].trade == trade
}

// bustsOf is the SQL function (global_seq of a trade, key of a window). It returns the global_seq of the trade's bust, or 0.
func (e *Engine) bustsOf(arguments []Vector, rows int, out bindings.Vector) error {
	r, err := e.readingIn(&arguments[1], rows)
	if err != nil {
		return err
	}
	found, err := r.cut.undoings(r.ctx)
	if err != nil {
		return err
	}
	trades, results, i := &arguments[0], Slice[int64](writable(out), rows), 0
	for row, trade := range Slice[int64](trades, rows) {
		i, results[row] = found.find(trade, i), 0
		isBusted := i < len(found.sorted) && found.sorted[i].trade == trade && found.sorted[i].bust <= int64(r.cut.through)
		if isBusted && !trades.Null(row) {
			results[row] = found.sorted[i].bust
		}
	}
	return nil
}

// undoAny is the SQL function (global_seq of a bust, key of a window). It is false for a bust that fits no standing trade.
func (e *Engine) undoAny(arguments []Vector, rows int, out bindings.Vector) error {
	r, err := e.readingIn(&arguments[1], rows)
	if err != nil {
		return err
	}
	found, err := r.cut.undoings(r.ctx)
	if err != nil {
		return err
	}
	results := Slice[bool](writable(out), rows)
	for row, bust := range Slice[int64](&arguments[0], rows) {
		_, results[row] = slices.BinarySearch(found.busts, bust)
	}
	return nil
}

// anyBusted is prune.Context.AnyBusted.
func (e *Engine) anyBusted(key string) func(first, last int64) bool {
	r, err := e.readingOf(key)
	if err != nil {
		return nil
	}
	found, err := r.cut.undoings(r.ctx)
	if err != nil { // the query reports it
		return nil
	}
	return func(first, last int64) bool {
		i := found.find(first, 0)
		return i < len(found.sorted) && found.sorted[i].trade <= last
	}
}

// undoings returns the trades of all busts of the cut, and perhaps of later ones.
func (c *cut) undoings(ctx context.Context) (*undoings, error) {
	return c.memos.busts.reach(ctx, min(c.facts.lastBust, c.through), c.extendUndoings)
}

func (c *cut) extendUndoings(ctx context.Context, known *finding[undoings]) (*finding[undoings], error) {
	more, err := c.findBusted(ctx, known)
	if err != nil {
		return nil, err
	}
	all := undoings{sorted: slices.Concat(known.value.sorted, more)}
	slices.SortFunc(all.sorted, func(a, b undoing) int { return cmp.Or(cmp.Compare(a.trade, b.trade), cmp.Compare(a.bust, b.bust)) })
	all.sorted = slices.CompactFunc(all.sorted, func(a, b undoing) bool { return a.trade == b.trade })
	for _, u := range all.sorted {
		all.busts = append(all.busts, u.bust)
	}
	slices.Sort(all.busts)
	return &finding[undoings]{c.through, all}, nil
}

// A bust mostly follows its trade soon. So the search begins with firstFiles files before each bust. It takes filesGrowth
// times as many for the busts that may mean an earlier trade than any there. A manifest that ends more than nearRecords
// before all later busts counts as one file.
const (
	firstFiles  = 2
	filesGrowth = 4
	nearRecords = 1 << 24
)

// findBusted returns the trades of the busts that are not known yet.
func (c *cut) findBusted(ctx context.Context, known *finding[undoings]) ([]undoing, error) {
	if c.facts.asSent && c.lots.err != nil { // see isSameSize
		return nil, unreadableLots(c.lots.err)
	}
	if err := c.of.checkLive(c.live); err != nil {
		return nil, err
	}
	a, err := c.openAside(ctx)
	if err != nil {
		return nil, err
	}
	defer a.disconnect()
	search := bustSearch{after: known.through, taken: firstFiles, open: make(map[int64]int64), known: &known.value, isUndone: make(map[int64]bool)}
	err = search.readBusts(a)
	if err == nil {
		err = c.of.noteDamage(search.findBeginnings(ctx, c.lake[tables.Trades].Manifests))
	}
	for ; err == nil && len(search.open) > 0; search.taken *= filesGrowth {
		candidates := make(map[int64][]busts.Candidate)
		err = a.eachRow(search.candidates(a), func(v []Vector, row int) {
			bust := At[int64](&v[0], row)
			candidates[bust] = append(candidates[bust], busts.Candidate{GlobalSeq: At[uint64](&v[1], row), HasAccounts: At[bool](&v[2], row)})
		})
		search.settle(candidates)
	}
	return search.found, err
}

// rows returns the busts that are not known yet, for FROM.
func (s *bustSearch) rows(a *aside) string {
	return fmt.Sprintf("(FROM (%s) WHERE global_seq > %d)", a.rows(tables.Busts, between(s.after+1, a.reading.cut.complete)), s.after)
}

// readBusts opens the busts that have an id. It leaves the aside with texts only if a bust may fit by its text.
func (s *bustSearch) readBusts(a *aside) error {
	forms, otherForm := a.reading.cut.ids.forms[tradeID], "0"
	if forms.has(asText | asBoth) {
		a.reading.underived = false
		otherForm = fmt.Sprintf("CASE trade_id = text_id(trade_text) WHEN true THEN %d WHEN false THEN %d ELSE 0 END", asBoth, asText)
	}
	query := fmt.Sprintf("SELECT global_seq, trade_id, maker_order_id, CAST(%s AS UTINYINT) FROM %s", otherForm, s.rows(a))
	err := a.eachRow(query, func(v []Vector, row int) {
		bust, id := At[int64](&v[0], row), At[int64](&v[1], row)
		if id == 0 {
			s.found = append(s.found, undoing{trade: At[int64](&v[2], row), bust: bust})
		} else {
			s.open[bust] = id
		}
		s.byText = s.byText || forms.has(At[idForms](&v[3], row))
	})
	a.reading.underived = !s.byText
	if s.byText {
		for bust := range s.open {
			s.open[bust] = anyID
		}
	}
	return err
}

// candidates returns the query for the trades that each bust may mean.
func (s *bustSearch) candidates(a *aside) string {
	tradeRows, bustRows := a.rows(tables.Trades, s.needed()), s.rows(a)
	having := func(sameID string) string {
		return fmt.Sprintf(`SELECT b.global_seq, t.global_seq, b.maker_account IN (0, t.maker_account) AND b.taker_account IN (0, t.taker_account)
			FROM (%s) t JOIN %s b ON t.instrument = b.instrument AND %s AND b.trade_id <> 0 AND t.global_seq < b.global_seq
			WHERE t.price = b.price AND %s`, tradeRows, bustRows, sameID, a.isSameSize())
	}
	query := having("t.trade_id = b.trade_id")
	if s.byText {
		query += " UNION ALL " + having("t.trade_text = b.trade_text AND t.trade_id <> b.trade_id AND text_id(b.trade_text) IN (t.trade_id, b.trade_id)")
	}
	return query
}

// settle closes the busts whose trade is certain. A bust waits for the earlier ones with its id, which may take its trade.
func (s *bustSearch) settle(candidates map[int64][]busts.Candidate) {
	isWaiting := make(map[int64]bool) // by trade id
	for _, bust := range slices.Sorted(maps.Keys(s.open)) {
		var best busts.Candidate
		for _, c := range candidates[bust] {
			c.IsUndone = s.isUndone[int64(c.GlobalSeq)] || s.known.has(int64(c.GlobalSeq))
			best = busts.Better(best, c)
		}
		id, from := s.open[bust], s.from(bust)
		isUnbeatable := best.IsBest() && best.GlobalSeq >= from
		isCertain := from == 0 || isUnbeatable
		if isWaiting[id] || !isCertain {
			isWaiting[id] = true
			continue
		}
		delete(s.open, bust)
		if trade := int64(best.GlobalSeq); trade != 0 {
			s.found, s.isUndone[trade] = append(s.found, undoing{trade: trade, bust: bust}), true
		}
	}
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

// anyID stands for the trade id of a bust whose trade may have another number.
const anyID = 0

// bustSearch chooses the files in which the trades of some busts are sought.
type bustSearch struct {
	after  uint64 // the busts have higher global sequence numbers
	byText bool   // one of them may fit a trade that has its id in the other form

	beginnings []uint64        // of the files of trades, in ascending order
	taken      int             // how many files before each bust are read
	open       map[int64]int64 // by global_seq, the trade ids of the busts whose trades are not known yet

	known    *undoings // of earlier busts
	found    []undoing
	isUndone map[int64]bool // the trades in found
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
	open := slices.Sorted(maps.Keys(s.open))
	for _, m := range trades {
		later, _ := slices.BinarySearch(open, int64(m.First))
		if later == len(open) {
			continue
		}
		bust := uint64(open[later])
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
	open := slices.Sorted(maps.Keys(now.open))
	return func(f *warehouse.File) bool {
		low, high, known := f.Range("trade_id")
		later, _ := slices.BinarySearch(open, int64(f.First))
		for _, bust := range open[later:] {
			if now.from(bust) > f.Last {
				break
			}
			id := now.open[bust]
			isWithin := low <= id && id <= high
			if isWithin || !known || id == anyID {
				return true
			}
		}
		return false
	}
}
