package query

// A venue's own history continues the markets of its engine: see imports.OwnVenue. In the common view, such a market is listed
// once, a bar has the trades of both clusters, and imported trades are shown in the engine's terms.

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
)

// mayContinue is false for a cluster without the fields of listings, and so without a venue's own markets.
func (c *cut) mayContinue() bool { return c.isOfImports() && c.facts.asSent }

func (c *cut) isOfImports() bool { return c.of.entry != nil && c.of.entry.IsForImports() }

// lacksOwnAccounts is true for history, which shows the engine's (see withLabels), and for other imports that name none.
func (c *cut) lacksOwnAccounts() bool {
	isTradesAccount := func(id idColumn) bool { return id.table == tables.Trades && id.kind() == accountID }
	return c.mayRepeat() || c.isOfImports() && !c.facts.ids.used.some(isTradesAccount)
}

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
	return fmt.Sprintf("SELECT instrument FROM %s GROUP BY instrument HAVING arg_max(fields, seq) = %s", d.from(c, storedName(tables.TermsTable)), quote(record.MakeOwnFields(imports.OwnVenue()).String()))
}

// continuedMarkets returns the query for the markets that exactly one engine continues, or "" if there can be none.
func (d *definition) continuedMarkets(cuts []*cut) string {
	var own, listed []string
	if !slices.ContainsFunc(cuts, (*cut).mayContinue) {
		return ""
	}
	for _, c := range enginesAmong(cuts) {
		listed = append(listed, fmt.Sprintf("SELECT instrument, %s AS engine, %s AS money, lot, base AS engine_base, quote AS engine_quote FROM %s", quote(c.of.entry.Name), c.shape().NamedCurrency(), d.from(c, "instruments")))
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

// isOfTrades reports whether a relation has a row for each trade, or for each of its sides.
func isOfTrades(name string) bool {
	return slices.Contains([]string{"trades", "fills", "order_life", "audit_trail"}, name)
}

func isOfBars(name string) bool { return barSteps[strings.TrimPrefix(name, constantPrefix)] != "" }

// inTermsOfEngine sets the values of imported trades that are joined with continuedMarkets.
func inTermsOfEngine(columns []Column, values map[string]string) {
	volume := columns[indexOf(columns, "volume")].Type
	lots := fmt.Sprintf("try_cast(quantity / coalesce(lot, 1) AS %s)", volume)
	values["volume"] = fmt.Sprintf("CASE WHEN engine IS NULL THEN CAST(volume AS %s) WHEN try(%s * coalesce(lot, 1)) = quantity THEN %[2]s END", volume, lots)
	values["base"], values["quote"] = "coalesce(base, engine_base)", "coalesce(quote, engine_quote)"
	values[currencyColumn] = "if(engine IS NULL, " + values[currencyColumn] + ", money)"
}

// withLabels sets the values of imported accounts. A file has only the number or only the text, and an engine may give both.
func (d *definition) withLabels(columns, own []Column, cuts []*cut, values map[string]string) {
	for _, e := range enginesAmong(cuts) {
		for _, id := range []string{"account", "maker_account", "taker_account"} {
			at := indexOf(columns, id)
			if indexOf(own, id) < 0 || !e.ids.HasLabels(id) {
				continue
			}
			given, key := "CAST("+id+" AS VARCHAR)", e.of.prefix+keyMacro
			d.uses = append(d.uses, key)
			values[id] = fmt.Sprintf("CAST(%s(CAST(%s AS VARCHAR), false, %s()) AS %s)", accountFunction, cmp.Or(values[id], id), key, columns[at].Type)
			values[textColumn(id)] = fmt.Sprintf("coalesce(%s(%s, true, %s()), %s)", accountFunction, given, key, cmp.Or(values[textColumn(id)], "NULL"))
		}
	}
}

// aliasMacro(stored number, id) says whether an imported account is that id in the other form that an engine gives it.
const aliasMacro = "internal_is_alias"

// alias defines aliasMacro.
func (c *cut) alias(cuts []*cut) *definition {
	d, conditions := new(definition), []string{"false"}
	for _, e := range enginesAmong(cuts) {
		if e.ids.HasLabels("account") {
			key := e.of.prefix + keyMacro
			d.uses = append(d.uses, key)
			conditions = append(conditions, fmt.Sprintf("stored IN (text_id(%s(id, true, %s())), text_id(%[1]s(id, false, %[2]s())))", accountFunction, key))
		}
	}
	d.text, d.form = createMacro+c.of.prefix+aliasMacro+"(stored, id) AS ("+strings.Join(conditions, " OR ")+")", c.form
	return d
}

// accountFunction(number or text, wants the text, key of a window) returns that form of an account, if the cluster gives it only
// one. Otherwise a text stays its own id, and a number has no text.
const accountFunction = "internal_account_form"

func (e *Engine) accountForms(arguments []Vector, rows int, out bindings.Vector) error {
	r, err := e.readingIn(&arguments[2], rows)
	if err != nil {
		return err
	}
	all, err := r.cut.accountLabels(r.ctx)
	if err != nil {
		return err
	}
	results := writable(out)
	for row := range rows {
		var form string
		if !arguments[0].Null(row) && !arguments[1].Null(row) {
			form = all.formOf(string(arguments[0].Bytes(row)), At[bool](&arguments[1], row), r.cut.through)
		}
		if form == "" {
			results.setNull(row)
		} else {
			results.setText(row, []byte(form))
		}
	}
	return nil
}

func (all *labels) formOf(account string, wantsText bool, through uint64) string {
	if isPlainNumber(account) != wantsText {
		return account
	}
	if wantsText {
		number, _ := strconv.ParseInt(account, 10, 64) // a larger one has no label
		if found := equalTo(all.byNumber, label{number: number}, byNumber, through); len(found) == 1 {
			return found[0].text
		}
		return ""
	}
	found := equalTo(all.byFolded, label{folded: strings.ToLower(account)}, byFolded, through)
	found = slices.DeleteFunc(found, func(l label) bool { return l.text != account })
	if len(found) == 1 {
		return strconv.FormatInt(found[0].number, 10)
	}
	return account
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
