package query

// A venue's own history continues the markets of its engine: see foreign.OwnVenue. In the common view, such a market is listed
// once, and a bar has the trades of both clusters. A trade that both have counts once in any market: see imports.ClockSlack.
// A statement that reads only one of the two clusters gets that cluster's own part.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	foreign "github.com/countinghouse/countinghouse/writer/engine"
)

// repeatedMacro says of the global_seq of an imported trade whether an engine has that trade too.
const repeatedMacro = "internal_is_repeated"

// mayContinue is false for a cluster without the fields of listings, and so without a venue's own markets.
func (c *cut) mayContinue() bool { return c.isOfImports() && c.facts.asSent }

// mayRepeat is false for the clusters that are named after other venues.
func (c *cut) mayRepeat() bool { return c.of.entry != nil && c.of.entry.Name == clusters.ImportsName }

func (c *cut) isOfImports() bool { return c.of.entry != nil && c.of.entry.IsForImports() }

func enginesAmong(cuts []*cut) []*cut {
	return slices.DeleteFunc(slices.Clone(cuts), func(c *cut) bool { return c.of.entry == nil || c.isOfImports() })
}

// from returns one of a cut's tables or views for FROM, and notes that a definition uses it.
func (d *definition) from(c *cut, name string) string {
	d.uses = append(d.uses, c.of.prefix+name)
	return "temp.main." + c.of.prefix + name
}

// ownMarkets returns the query for the instruments of an import that are the venue's own. The last listing with fields decides.
func (d *definition) ownMarkets(c *cut) string {
	return fmt.Sprintf("SELECT instrument FROM %s GROUP BY instrument HAVING arg_max(fields, seq) = %s", d.from(c, storedName(tables.TermsTable)), quote(record.MakeOwnFields(foreign.OwnVenue()).String()))
}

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

// repeated defines repeatedMacro. It costs nothing unless an engine's trades begin before the imported ones end.
func (c *cut) repeated(cuts []*cut) *definition {
	d, conditions := new(definition), []string{"false"}
	_, last := c.tradeTimes()
	slack := imports.ClockSlack.Microseconds()
	for _, e := range enginesAmong(cuts) {
		first, _ := e.tradeTimes()
		if first >= last+slack {
			continue
		}
		trades, ids := storedName(tables.Trades), "trade_id"
		if e.ids.HasLabels("trade_id") { // a file may have either
			ids = "unnest([trade_id, text_id(trade_text)])"
		}
		conditions = append(conditions, fmt.Sprintf(`imported IN (SELECT h.global_seq FROM (FROM %s WHERE time > make_timestamptz(%d::BIGINT) AND trade_id <> 0) h
			SEMI JOIN (SELECT instrument, time, price, quantity, %s AS trade_id FROM %s WHERE time < make_timestamptz(%d::BIGINT)) e
			ON h.instrument = e.instrument AND h.trade_id = e.trade_id AND h.price = e.price AND coalesce(h.quantity = e.quantity, true)
			AND abs(epoch_us(h.time) - epoch_us(e.time)) < %d)`,
			d.from(c, trades), first-slack, ids, d.from(e, trades), last+slack, slack))
	}
	d.text, d.form = createMacro+c.of.prefix+repeatedMacro+"(imported) AS ("+strings.Join(conditions, " OR ")+")", c.form
	return d
}

// continuedMarkets returns the query for the markets that exactly one engine continues, or "" if there can be none.
func (d *definition) continuedMarkets(cuts []*cut) string {
	var own, listed []string
	if !slices.ContainsFunc(cuts, (*cut).mayContinue) {
		return ""
	}
	for _, c := range enginesAmong(cuts) {
		listed = append(listed, fmt.Sprintf("SELECT instrument, %s AS engine, %s AS money, lot FROM %s", quote(c.of.entry.Name), c.shape().NamedCurrency(), d.from(c, "instruments")))
	}
	for _, c := range cuts {
		if c.mayContinue() && listed != nil {
			own = append(own, fmt.Sprintf("SELECT DISTINCT instrument, %s AS cluster FROM (%s)", quote(c.of.entry.Name), d.ownMarkets(c)))
		}
	}
	if own == nil {
		return ""
	}
	return fmt.Sprintf("(FROM (%s) JOIN (FROM (%s) QUALIFY count(*) OVER (PARTITION BY instrument) = 1) USING (instrument))", strings.Join(own, " UNION ALL "), strings.Join(listed, " UNION ALL "))
}

// barSteps has the column that names a bar, by the view.
var barSteps = map[string]string{"bars": "time", "daily_bars": "trading_day"}

// barParts are the further columns that a cluster's bars have for joinBars.
var barParts = []string{"internal_first", "internal_last", "internal_value", "internal_decimals"}

// joinBars returns the query that gives the imported bars of continued markets to their engines, and joins two of one time.
// Their volume is in the engine's lots, or null if it would be rounded.
func joinBars(columns []Column, step, parts, markets string) string {
	volume, quantity := columns[indexOf(columns, "volume")].Type, columns[indexOf(columns, "quantity")].Type
	return fmt.Sprintf(`SELECT %[1]s FROM (
  SELECT instrument, %[2]s, cluster, any_value(currency) AS currency, arg_min(open, (internal_first, NOT is_imported)) AS open, max(high) AS high, min(low) AS low,
         arg_max(close, (internal_last, NOT is_imported)) AS close, CAST(if(count(volume) = count(*), sum(volume), NULL) AS %[3]s) AS volume,
         if(count(*) = 1, any_value(vwap), round(fsum(internal_value) / nullif(sum(quantity)::DOUBLE, 0), greatest(6, max(internal_decimals) + 4))) AS vwap,
         CAST(sum(trades) AS BIGINT) AS trades, CAST(if(count(quantity) = count(*), sum(quantity), NULL) AS %[4]s) AS quantity
  FROM (
    SELECT * REPLACE (coalesce(engine, cluster) AS cluster, if(engine IS NULL, currency, money) AS currency,
                      CASE WHEN engine IS NULL THEN volume WHEN try(lots * coalesce(lot, 1)) = quantity THEN lots END AS volume), engine IS NOT NULL AS is_imported
    FROM (SELECT *, try_cast(quantity / coalesce(lot, 1) AS %[3]s) AS lots FROM (%[5]s) LEFT JOIN %[6]s USING (instrument, cluster))
  ) GROUP BY instrument, %[2]s, cluster
) ORDER BY cluster, instrument, %[2]s`, nameList(namesOf(columns)), step, volume, quantity, parts, markets)
}
