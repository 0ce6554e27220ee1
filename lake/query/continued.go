package query

// A venue's own history continues the markets of its engine: see imports.OwnVenue. In the common view, such a market is listed
// once, a bar has the trades of both clusters, and imported trades are shown in the engine's terms.

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/imports"
)

// mayContinue is false for a cluster without the fields of listings, and so without a venue's own markets.
func (c *cut) mayContinue() bool { return c.isOfImports() && c.facts.asSent }

func (c *cut) isOfImports() bool { return c.of.entry != nil && c.of.entry.IsForImports() }

func enginesAmong(cuts []*cut) []*cut {
	return slices.DeleteFunc(slices.Clone(cuts), func(c *cut) bool { return c.of.entry == nil || c.isOfImports() })
}

// from returns one of a cut's tables or views for FROM, and notes that a definition uses it.
func (d *definition) from(c *cut, name string) string {
	d.uses = append(d.uses, c.of.prefix+name)
	return "temp.main." + c.of.prefix + name
}

// marketsOf returns the query for the instruments of an import that are of a venue. The last listing with fields decides.
func (d *definition) marketsOf(c *cut, venue map[string]string) string {
	return fmt.Sprintf("SELECT instrument FROM %s GROUP BY instrument HAVING arg_max(fields, seq) = %s", d.from(c, storedName(tables.TermsTable)), quote(record.MakeOwnFields(venue).String()))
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
			own = append(own, fmt.Sprintf("SELECT DISTINCT instrument, %s AS cluster FROM (%s)", quote(c.of.entry.Name), d.marketsOf(c, imports.OwnVenue())))
		}
	}
	if own == nil {
		return ""
	}
	return fmt.Sprintf("(FROM (%s) JOIN (FROM (%s) QUALIFY count(*) OVER (PARTITION BY instrument) = 1) USING (instrument))", strings.Join(own, " UNION ALL "), strings.Join(listed, " UNION ALL "))
}

// isOfTrades reports whether a relation has a row for each trade, or for each of its sides.
func isOfTrades(name string) bool { return name == "trades" || name == "fills" }

func isOfBars(name string) bool { return barSteps[strings.TrimPrefix(name, constantPrefix)] != "" }

// listingUse is what a statement needs of the row that instruments has for a continued market.
type listingUse int

const (
	once      listingUse = iota
	byCluster            // it joins trades by their cluster, so the imported ones need a copy under theirs
	ambiguous            // it may also find the copy where that does not belong
)

func (w *window) listingUseOf(ctx context.Context, query string) (listingUse, error) {
	words := wordsOf(query)
	namesBoth := slices.Contains(words, "instruments") && slices.ContainsFunc(words, isOfTrades)
	if !namesBoth || !slices.ContainsFunc(w.seen, (*cut).mayContinue) {
		return once, nil
	}
	tokens := sqltext.Tokens(query)
	plan, err := w.markedPlan(ctx, tokens, marks{"instruments", []string{clusterColumn}})
	refusal, _ := field(plan, "error_message").(string)
	clashes := strings.Contains(refusal, "different collation") // the plan of a correlated subquery would have lost the mark
	switch {
	case !clashes && !hasMarked(plan, equated):
		return once, err
	case readingsOf(tokens, "instruments") > 1, rereadsWithQuery(tokens), optionalJoin.MatchString(strings.Join(words, " ")):
		return ambiguous, nil
	}
	return byCluster, nil
}

// optionalJoin matches the words of t.cluster = i.cluster beside an OR, by which a trade could find both the row and its copy.
var optionalJoin = regexp.MustCompile(`\bor \w+ cluster \w+ cluster\b|\bcluster \w+ cluster or\b`)

// readingsOf counts the places where a statement may read a table.
func readingsOf(tokens []sqltext.Token, table string) (n int) {
	for i := 1; i < len(tokens); i++ {
		isQualifier := i+1 < len(tokens) && tokens[i+1].Is(".")
		if tokens[i].Name() == table && !isQualifier && !tokens[i-1].Is("as") {
			n++
		}
	}
	return n
}

// rereadsWithQuery reports whether a statement may read one of its WITH queries twice.
func rereadsWithQuery(tokens []sqltext.Token) bool {
	const definedAndReadOnce = 2
	beforeList := 0
	for i := 1; i+1 < len(tokens); i++ {
		name := tokens[i-1]
		if name.Is(")") { // its columns are listed
			name = tokens[beforeList]
		}
		isDefinition := tokens[i].Is("as") && has(tokens[i+1:i+2], "(", "materialized", "not")
		if isDefinition && readingsOf(tokens, name.Name()) > definedAndReadOnce {
			return true
		}
		if tokens[i].Is("(") {
			beforeList = i - 1
		}
	}
	return false
}

const ambiguousListing = "the imported trades of a continued market have another cluster than its listing, and this join by cluster could list it twice: " +
	"join by instrument alone, or without OR, and read instruments and each WITH query only once"

// of returns the query for instruments, given that for the rows of all clusters, and continuedMarkets.
func (use listingUse) of(rows, markets string) string {
	listed := fmt.Sprintf("FROM (%s) ANTI JOIN %s USING (instrument, cluster)", rows, markets)
	switch use {
	case byCluster:
		return fmt.Sprintf("%s UNION ALL SELECT i.* REPLACE (m.cluster AS cluster) FROM (%s) i JOIN %s m ON m.instrument = i.instrument AND m.engine = i.cluster", listed, rows, markets)
	case ambiguous:
		return fmt.Sprintf("FROM (%s) WHERE CASE WHEN (SELECT count(*) FROM %s) > 0 THEN error(%s) ELSE true END", rows, markets, quote(ambiguousListing))
	}
	return listed
}

var plannedEqualities = []string{"COMPARE_EQUAL", "COMPARE_NOT_DISTINCT_FROM"}

// equated returns the expressions that a node of a plan tests for equality, with the parts of those that are rows or calls.
func equated(node map[string]any) (operands []any) {
	kind, _ := node["type"].(string)
	joinsBy, _ := node["comparison"].(string)
	switch {
	case slices.Contains(plannedEqualities, joinsBy):
		operands = []any{node["left"], node["right"]}
	case slices.Contains(plannedEqualities, kind):
		operands = []any{node}
	}
	for i := 0; i < len(operands); i++ {
		parts, _ := field(operands[i], "children").([]any)
		operands = append(operands, parts...)
	}
	return operands
}

// inTermsOfEngine sets the values of imported trades that are joined with continuedMarkets.
func inTermsOfEngine(columns []Column, values map[string]string) {
	volume := columns[indexOf(columns, "volume")].Type
	lots := fmt.Sprintf("try_cast(quantity / coalesce(lot, 1) AS %s)", volume)
	values["volume"] = fmt.Sprintf("CASE WHEN engine IS NULL THEN CAST(volume AS %s) WHEN try(%s * coalesce(lot, 1)) = quantity THEN %[2]s END", volume, lots)
	values["base"], values["quote"] = "coalesce(base, engine_base)", "coalesce(quote, engine_quote)"
	values[currencyColumn] = "if(engine IS NULL, " + values[currencyColumn] + ", money)"
}

// withLabels sets the values of imported accounts. A file has only the number or only the text, and an engine may give both.
func (d *definition) withLabels(columns []Column, cuts []*cut, values map[string]string) {
	for _, e := range enginesAmong(cuts) {
		for _, id := range []string{"account", "maker_account", "taker_account"} {
			at := indexOf(columns, id)
			if at < 0 || !e.ids.HasLabels(id) {
				continue
			}
			own, key := "CAST("+id+" AS VARCHAR)", e.of.prefix+keyMacro
			d.uses = append(d.uses, key)
			values[id] = fmt.Sprintf("CAST(%s(CAST(%s AS VARCHAR), false, %s()) AS %s)", accountFunction, cmp.Or(values[id], id), key, columns[at].Type)
			values[textColumn(id)] = fmt.Sprintf("coalesce(%s(%s, true, %s()), %s)", accountFunction, own, key, cmp.Or(values[textColumn(id)], "NULL"))
		}
	}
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

// withImportedParties returns an engine's rows of trades or fills; see definition.completed.
func (w *window) withImportedParties(ctx context.Context, d *definition, columns []Column, rows string, engine *cut) (string, error) {
	i := slices.IndexFunc(w.seen, func(c *cut) bool { return c.mayRepeat() && c.mayContinue() })
	if i < 0 {
		return rows, nil
	}
	o, overlaps := overlapOf(w.seen[i], engine)
	if !overlaps {
		return rows, nil
	}
	trades := relations()["trades"]
	common, err := w.commonColumns(ctx, trades)
	if err != nil {
		return "", err
	}
	own, err := w.columnsIn(ctx, trades, o.history)
	values := o.history.commonValues(trades, own)
	d.withLabels(common, w.seen, values)
	return d.completed(o, columns, rows, selectAs(common, own, values)), err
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
