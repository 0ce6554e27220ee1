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

// chargedMacro is repeatedMacro with a role, if the engine also states that side's fee: in the trade, or in the account's updates.
const chargedMacro = "internal_is_charged"

// undoneMacro is repeatedMacro with a role, if the engine has busted its copy.
const undoneMacro = "internal_is_undone"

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
var sideTests = map[string]sideTest{repeatedMacro: hasAccount, chargedMacro: isCharged, undoneMacro: isUndone}

func hasAccount(_ *definition, _ *cut, role string) string { return role + "_account <> 0" }

func isCharged(d *definition, engine *cut, role string) string {
	return fmt.Sprintf("%s_account <> 0 AND (%s IS NOT NULL OR %[1]s_account IN (SELECT account FROM %[3]s WHERE fees <> 0))",
		role, engine.shape().Fee(role), d.from(engine, storedName(tables.AccountUpdates)))
}

func isUndone(d *definition, engine *cut, _ string) string {
	if !engine.shape().Busts {
		return "false"
	}
	key := engine.of.prefix + keyMacro
	d.uses = append(d.uses, key)
	return fmt.Sprintf("%s(global_seq, %s()) <> 0", prune.BustOf, key)
}

// pairs returns the query for some columns of the imported copy of each trade, with the global_seq of the engine's. If only one of
// them names a buyer and a seller, the other may have these in the opposite columns. It names each table once, because binding
// one takes as long as a small query. So each trade has a row for each key by which it can be known.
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
	h := fmt.Sprintf("(%s, stored_id FROM %s() WHERE time > %s)", selected, macro, o.after)
	e := fmt.Sprintf("(SELECT %s, trade_id, %s AS has_maker, %s AS has_taker, %s AS label_id FROM %s WHERE time < %s)",
		pairedColumns, has(d, o.engine, "maker"), has(d, o.engine, "taker"), label, d.from(o.engine, storedName(tables.Trades)), o.before)
	return fmt.Sprintf(`SELECT h.*, e.global_seq AS engine_seq, has_maker, has_taker,
		concat(h.taker_side, e.taker_side) IN ('nonebuy', 'buynone') AS is_flipped
		FROM %s h JOIN %s e ON h.instrument = e.instrument AND h.price = e.price AND h.known_by = e.known_by AND h.is_by_second IS NOT DISTINCT FROM e.is_by_second
		AND CASE WHEN h.is_by_second THEN h.quantity = e.quantity AND h.nth - greatest(h.equals - e.equals, 0) = e.nth AND (h.stored_id = 0 OR e.trade_id = 0)
		ELSE coalesce(h.quantity = e.quantity, true) AND abs(epoch_us(h.time) - epoch_us(e.time)) < %d END
		WHERE h.is_by_second IS NULL OR %s`,
		keyed(h, "nullif(stored_id, 0)"), keyed(e, "trade_id, label_id"), imports.ClockSlack.Microseconds(), mayBeOwn)
}

// pairedColumns are those that pairs needs of both copies.
const pairedColumns = "global_seq, time, instrument, price, quantity, taker_side"

// repeated defines one of the macros of sideTests.
func (c *cut) repeated(macro string, cuts []*cut) *definition {
	d, conditions := new(definition), []string{"false"}
	for _, e := range enginesAmong(cuts) {
		if o, overlaps := overlapOf(c, e); overlaps {
			conditions = append(conditions, fmt.Sprintf(`imported IN (SELECT global_seq FROM (%s)
				WHERE of_role = '' OR if((of_role = 'taker') <> is_flipped, has_taker, has_maker))`, d.pairs(o, "SELECT "+pairedColumns, sideTests[macro])))
		}
	}
	d.text, d.form = createMacro+c.of.prefix+macro+"(imported, of_role := '') AS ("+strings.Join(conditions, " OR ")+")", c.form
	return d
}

// partyColumns are the columns of fills that trades has for each role, each with the column that says whether it is stated.
var partyColumns = map[string]string{"account": "account", "account_text": "account", "order_id": "order_id", "order_text": "order_id", "fee": "fee", "fee_asset": "fee"}

// contradict returns the condition that two accounts are known to differ. A number and a text may name the same one.
func contradict(a, b string) string {
	return fmt.Sprintf("coalesce(CAST(%s AS VARCHAR) <> CAST(%s AS VARCHAR) AND (try_cast(%[1]s AS UBIGINT) IS NULL) = (try_cast(%[2]s AS UBIGINT) IS NULL), false)", a, b)
}

// completed returns an engine's rows of trades or fills, with what only their imported copies state. copies selects the common
// columns of trades. Later rows stay outside the join, so that a condition on an account skips their files.
func (d *definition) completed(o overlap, columns []Column, rows, copies string) string {
	values := make(map[string]string)
	for name, stated := range partyColumns {
		for role, isTaker := range map[string]string{"maker_": "false", "taker_": "true", "": "coalesce(e.liquidity = 'taker', e.side = 'sell')"} {
			copied := func(name string) string {
				return fmt.Sprintf("if(%s <> is_flipped, h.taker_%s, h.maker_%[2]s)", isTaker, name)
			}
			isOthers := contradict("e."+role+"account", copied("account"))
			values[role+name] = fmt.Sprintf("if(e.%s IS NULL AND %s IS NOT NULL AND NOT %s, %s, e.%s)", role+stated, copied(stated), isOthers, copied(name), role+name)
		}
	}
	each := make([]string, len(columns))
	for i, column := range columns {
		each[i] = `e."` + column.Name + `"`
		if value := values[column.Name]; value != "" {
			each[i] = fmt.Sprintf("CAST(%s AS %s)", value, column.Type)
		}
	}
	return fmt.Sprintf(`FROM (%[1]s) WHERE time >= %[2]s UNION ALL SELECT %[3]s FROM (FROM (%[1]s) WHERE time < %[2]s) e LEFT JOIN (
		SELECT DISTINCT ON (engine_seq) * FROM (%[4]s) ORDER BY engine_seq, global_seq
	) h ON engine_seq = e.global_seq`, rows, o.before, strings.Join(each, ", "), d.pairs(o, copies, hasAccount))
}
