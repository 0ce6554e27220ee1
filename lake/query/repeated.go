package query

// A trade that both history and an engine have counts once: see package imports. The engine's copy counts, and gets the side,
// accounts, orders, fees and fields that only the imported one states.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// These macros depend on two clusters, so no script has them. repeated.sql has the rest.
const (
	// repeatedMacro says of the global_seq of an imported trade whether an engine has that trade too.
	repeatedMacro = "internal_is_repeated"
	// copiesMacro has the imported trades that may be copies of an engine's, each with the global_seq, the side and the accounts of the engine's trade.
	copiesMacro = "internal_copies"
	// overlapEndMacro is the time from which an engine's trades have no imported copy.
	overlapEndMacro = "internal_overlap_end"
)

// comparedMacro has a cluster's trades for pairs.
const comparedMacro = "internal_compared"

// mayRepeat is false for the clusters that are named after other venues.
func (c *cut) mayRepeat() bool { return c.of.entry != nil && c.of.entry.Name == clusters.ImportsName }

// tradeTimes bounds the times of a cut's trades, in microseconds. first is above last if it has none.
func (c *cut) tradeTimes() (first, last int64) {
	const latest = 1 << 53
	manifests := c.lake[tables.Trades].Manifests
	first, last, isKnown := timesIn(manifests)
	if !isKnown && len(manifests) > 0 {
		return 0, latest
	}
	first, last = min(first, latest), max(last, 0)
	for _, f := range c.liveFiles(tables.Trades) {
		first, last = min(first, f.earliest), max(last, f.latest)
	}
	return first, last
}

func moment(micros int64) string { return fmt.Sprintf("make_timestamptz(%d::BIGINT)", micros) }

// overlap is the time in which history and an engine may have the same trade.
type overlap struct {
	history, engine *cut
	after, before   string // moments
}

// overlapOf returns false unless the engine's trades begin before the imported ones end. Only then does a query compare them.
func overlapOf(history, engine *cut) (overlap, bool) {
	_, last := history.tradeTimes()
	first, _ := engine.tradeTimes()
	slack := imports.ClockSlack.Microseconds()
	return overlap{history, engine, moment(first - slack), moment(last + slack)}, first < last+slack
}

// lenderAmong returns the overlap with the history from which an engine's trades borrow. Those of our exchange lack nothing.
func (c *cut) lenderAmong(cuts []*cut) (overlap, bool) {
	i := slices.IndexFunc(cuts, func(c *cut) bool { return c.mayRepeat() && c.mayContinue() })
	if i < 0 || c.isOfImports() || !c.facts.foreign {
		return overlap{}, false
	}
	return overlapOf(cuts[i], c)
}

// pairs returns the query for some columns of the imported copy h and the engine's copy e of each trade. It names each table once,
// because binding one takes as long as a small query. So each trade has a row for each key by which it can be known.
// Up to alikeMax equal trades without ids are paired in every way, and more by their order.
func (d *definition) pairs(o overlap, selected string, alikeMax int) string {
	const tradeIDs = 0 // in shownIDs
	const second, millisecond = "epoch_us(time) // 1000000 * 1000", "epoch_us(time) // 1000"
	var imported, sent []string // the starts of slots, in milliseconds
	if o.history.ids.lacksID.has(tradeIDs) || o.engine.ids.lacksID.has(tradeIDs) {
		imported, sent = []string{millisecond}, []string{second, "nullif(" + millisecond + ", " + second + ")"}
	}
	isOwn := "false"
	if o.history.mayContinue() {
		isOwn = "h.instrument IN (" + d.ownMarkets(o.history) + ")"
	}
	h := d.keyed(o.history, "time > "+o.after, imported, "nullif(trade_id, 0)")
	e := d.keyed(o.engine, "time < "+o.before, sent, "trade_id", "label_id") // a file may have either id
	return fmt.Sprintf(`SELECT %s
		FROM %s h JOIN %s e ON h.instrument = e.instrument AND h.price = e.price AND h.known_by = e.known_by AND h.is_by_slot IS NOT DISTINCT FROM e.is_by_slot
		AND CASE WHEN h.is_by_slot THEN h.quantity = e.quantity AND (h.trade_id = 0 OR e.trade_id = 0)
		AND (h.nth - greatest(h.equals - e.equals, 0) = e.nth OR greatest(h.equals, e.equals) <= %d)
		ELSE coalesce(h.quantity = e.quantity, true) AND abs(epoch_us(h.time) - epoch_us(e.time)) < %d END
		WHERE h.is_by_slot IS NULL AND concat(h.taker_side, e.taker_side) NOT IN ('buysell', 'sellbuy') OR %s`, selected, h, e, alikeMax, imports.ClockSlack.Microseconds(), isOwn)
}

// keyed returns a row for each slot and each id of a cut's trades. nth is a trade's place among the equals of that slot.
func (d *definition) keyed(c *cut, times string, slots []string, ids ...string) string {
	macro := c.of.prefix + comparedMacro
	d.uses = append(d.uses, macro)
	var areSlots, places, counts []string
	for _, slot := range slots {
		same := "PARTITION BY instrument, price, quantity, " + slot
		areSlots = append(areSlots, "true")
		places = append(places, "row_number() OVER ("+same+" ORDER BY global_seq)")
		counts = append(counts, "count(*) OVER ("+same+")")
	}
	listOf := func(values []string) string { return "[" + strings.Join(values, ", ") + "]" }
	return fmt.Sprintf(`(SELECT * EXCLUDE (places, counts), unnest(%s) AS known_by, unnest(%s::BOOLEAN[]) AS is_by_slot, unnest(places) AS nth, unnest(counts) AS equals
		FROM (SELECT *, %s::BIGINT[] AS places, %s::BIGINT[] AS counts FROM %s() WHERE %s))`, listOf(slices.Concat(slots, ids)), listOf(areSlots), listOf(places), listOf(counts), macro, times)
}

// repeated defines repeatedMacro.
func (c *cut) repeated(cuts []*cut) *definition {
	d, conditions := &definition{form: c.form}, []string{"false"}
	for _, e := range enginesAmong(cuts) {
		if o, overlaps := overlapOf(c, e); overlaps {
			conditions = append(conditions, "imported IN ("+d.pairs(o, "h.global_seq", 1)+")")
		}
	}
	d.text = createMacro + c.of.prefix + repeatedMacro + "(imported) AS (" + strings.Join(conditions, " OR ") + ")"
	return d
}

// alikeByAccountsMax is how many equal trades of one slot their accounts tell apart.
const alikeByAccountsMax = 100

// copies defines copiesMacro.
func (o overlap) copies() *definition {
	const selected = `h.*, e.global_seq AS engine_seq, e.taker_side AS own_side,
		e.maker_id AS own_maker_id, e.maker_account_text AS own_maker_label, e.taker_id AS own_taker_id, e.taker_account_text AS own_taker_label`
	d := &definition{form: o.engine.form}
	d.text = createMacro + o.engine.of.prefix + copiesMacro + "() AS TABLE " + d.pairs(o, selected, alikeByAccountsMax)
	return d
}
