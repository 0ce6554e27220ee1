package query

// A trade that both history and an engine have counts once: see package imports. The engine's copy counts, and gets the accounts,
// orders and fees that only the imported one states.

import (
	"fmt"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// repeatedMacro says of the global_seq of an imported trade whether an engine has that trade too. With a role, the engine's copy
// must also have an account in that role.
const repeatedMacro = "internal_is_repeated"

// chargedMacro is repeatedMacro with a role, if the engine also states that side's fee, in the trade or in the account's updates,
// or has another account there.
const chargedMacro = "internal_is_charged"

// undoneMacro has the global_seq of each imported trade whose copy an engine has busted, the time of that bust, and whether the
// copy has an account for the imported maker and for the taker.
const undoneMacro = "internal_undone"

// importedMacro has the columns of trades for the imported ones, with the repeated ones; see views.sql.
const importedMacro = "internal_imported"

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

// sideTest returns a condition on one role's side of an engine's stored trade.
type sideTest func(d *definition, engine *cut, role string) string

// sideTests has what these macros ask of a side.
var sideTests = map[string]sideTest{repeatedMacro: hasAccount, chargedMacro: isCharged}

func hasAccount(_ *definition, _ *cut, role string) string { return role + "_account <> 0" }

func isCharged(d *definition, engine *cut, role string) string {
	return fmt.Sprintf("%s_account <> 0 AND (%s IS NOT NULL OR %[1]s_account IN (SELECT account FROM %[3]s WHERE fees <> 0))",
		role, engine.shape().Fee(role), d.from(engine, storedName(tables.AccountUpdates)))
}

// pairs returns the query for some columns of the imported copy of each trade, with the global_seq of the engine's and
// the columns of comparedSides. It names each table once, because binding one takes as long as a small query. So each trade has
// a row for each key by which it can be known.
func (d *definition) pairs(o overlap, selected string, has sideTest) string {
	const tradeIDs = 0 // in shownIDs
	label, counts := "NULL", "0 AS nth, 0 AS equals"
	if o.engine.ids.HasLabels("trade_id") { // a file may have either
		label = "text_id(trade_text)"
	}
	second, mayBeOwn := "NULL", "true"
	if o.history.ids.lacksID.has(tradeIDs) || o.engine.ids.lacksID.has(tradeIDs) {
		second = "epoch_us(time) // 1000000"
		counts = fmt.Sprintf("row_number() OVER (PARTITION BY %s ORDER BY global_seq) AS nth, count(*) OVER (PARTITION BY %[1]s) AS equals", "instrument, price, quantity, "+second)
	}
	if second != "NULL" && o.history.mayContinue() {
		mayBeOwn = "h.instrument NOT IN (" + d.marketsOf(o.history, imports.OtherVenue()) + ")"
	}
	keyed := func(rows, ids string) string {
		return fmt.Sprintf("(SELECT *, unnest([%s, %s]) AS known_by, unnest([true]) AS is_by_second FROM (SELECT *, %s FROM %s))", second, ids, counts, rows)
	}
	macro := o.history.of.prefix + importedMacro
	d.uses = append(d.uses, macro)
	h := fmt.Sprintf("(%s, stored_id, %s FROM %s() WHERE time > %s)", selected, d.accountForms(o.engine, importedAccount), macro, o.after)
	e := fmt.Sprintf("(SELECT %s, trade_id, %s AS has_maker, %s AS has_taker, %s AS label_id, %s FROM %s WHERE time < %s)", pairedColumns,
		has(d, o.engine, "maker"), has(d, o.engine, "taker"), label, d.accountForms(o.engine, o.engine.storedAccount), d.from(o.engine, storedName(tables.Trades)), o.before)
	return fmt.Sprintf(`SELECT h.*, e.global_seq AS engine_seq, has_maker, has_taker, %s
		FROM %s h JOIN %s e ON h.instrument = e.instrument AND h.price = e.price AND h.known_by = e.known_by AND h.is_by_second IS NOT DISTINCT FROM e.is_by_second
		AND CASE WHEN h.is_by_second THEN h.quantity = e.quantity AND h.nth - greatest(h.equals - e.equals, 0) = e.nth AND (h.stored_id = 0 OR e.trade_id = 0)
		ELSE coalesce(h.quantity = e.quantity, true) AND abs(epoch_us(h.time) - epoch_us(e.time)) < %d END
		WHERE h.is_by_second IS NULL OR %s`,
		comparedSides(), keyed(h, "nullif(stored_id, 0)"), keyed(e, "trade_id, label_id"), imports.ClockSlack.Microseconds(), mayBeOwn)
}

// pairedColumns are those that pairs needs of both copies.
const pairedColumns = "global_seq, time, instrument, price, quantity, taker_side"

// repeated defines one of the macros of sideTests.
func (c *cut) repeated(macro string, cuts []*cut) *definition {
	d, conditions := new(definition), []string{"false"}
	for _, e := range enginesAmong(cuts) {
		if o, overlaps := overlapOf(c, e); overlaps {
			conditions = append(conditions, fmt.Sprintf(`imported IN (SELECT global_seq FROM (%s)
				WHERE of_role = '' OR if((of_role = 'taker') <> is_flipped, has_taker OR is_other_taker, has_maker OR is_other_maker))`, d.pairs(o, "SELECT "+pairedColumns, sideTests[macro])))
		}
	}
	d.text, d.form = createMacro+c.of.prefix+macro+"(imported, of_role := '') AS ("+strings.Join(conditions, " OR ")+")", c.form
	return d
}

// undone defines undoneMacro.
func (c *cut) undone(cuts []*cut) *definition {
	d := new(definition)
	busts := []string{"SELECT NULL::BIGINT AS global_seq, NULL::TIMESTAMPTZ AS undone_at, false AS has_maker, false AS has_taker WHERE false"}
	for _, e := range enginesAmong(cuts) {
		o, overlaps := overlapOf(c, e)
		if !overlaps || !e.shape().Busts {
			continue
		}
		key := e.of.prefix + keyMacro
		d.uses = append(d.uses, key)
		busts = append(busts, fmt.Sprintf(`SELECT p.global_seq, greatest(b.time, p.time), if(is_flipped, has_taker, has_maker), if(is_flipped, has_maker, has_taker)
			FROM (%s) p JOIN %s b ON b.global_seq = %s(engine_seq, %s())`, d.pairs(o, "SELECT "+pairedColumns, hasAccount), d.from(e, storedName(tables.Busts)), prune.BustOf, key))
	}
	d.text = fmt.Sprintf("%s() AS TABLE SELECT DISTINCT ON (global_seq) * FROM (%s) ORDER BY global_seq, undone_at", createMacro+c.of.prefix+undoneMacro, strings.Join(busts, " UNION ALL "))
	d.form = c.form
	return d
}
