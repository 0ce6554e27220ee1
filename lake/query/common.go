package query

// The common view of Config.Clusters. Each cluster has all tables, views and macros under names of its own, so that no
// view ever meets the ids of another cluster. The public names unite the results of the clusters that a statement needs.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
)

// Every relation of the common view has these columns.
const clusterColumn, currencyColumn = "cluster", "currency"

// blank returns a cut without records.
func blank(prefix string, foreign bool) *cut {
	c := &cut{of: &cluster{prefix: prefix}, facts: newFacts(), lots: new(lots)}
	c.facts.foreign = foreign
	c.settleForm(nil)
	return c
}

var (
	// models have all columns between them, so that a relation's columns do not depend on which clusters have answered.
	models = sync.OnceValue(func() []*cut {
		return []*cut{blank(internalPrefix+"_own_", false), blank(internalPrefix+"_foreign_", true)}
	})
	// plain has the functions that read no table, such as trading_day_of, under their public names.
	plain = sync.OnceValue(func() *cut { return blank("", false) })
)

// relation is a public table, view, or view with parameters.
type relation struct {
	name  string
	macro *macro // nil without parameters
}

var relations = sync.OnceValue(func() map[string]relation {
	all := make(map[string]relation)
	for _, model := range models() {
		find := new(window).finder(model)
		for _, name := range model.names() {
			m := viewMacros[strings.TrimPrefix(name, constantPrefix)]
			if m != nil || strings.HasPrefix(find(model.of.prefix+name).text, createView) {
				all[name] = relation{name, m}
			}
		}
	}
	return all
})

// relationsIn returns the relations that a statement with these words may read.
func relationsIn(words []string) map[string]relation {
	if slices.ContainsFunc(words, computesName) {
		return relations()
	}
	found := make(map[string]relation)
	for _, word := range words {
		if r, ok := relations()[word]; ok {
			found[word] = r
		}
	}
	return found
}

// as returns the statement that defines the relation by a query.
func (r relation) as(query string) string {
	if r.macro == nil {
		return createView + r.name + " AS " + query
	}
	return createMacro + r.name + r.macro.signature() + " " + query
}

// in returns the relation of one cluster, for FROM. It passes its parameters on.
func (r relation) in(c *cut) string {
	if r.macro == nil {
		return "temp.main." + c.of.prefix + r.name
	}
	return c.of.prefix + r.name + "(" + strings.Join(r.macro.parameters, ", ") + ")"
}

// showCommon is show for the common view. A relation that the statement can only list gets no rows.
func (w *window) showCommon(ctx context.Context, query string) error {
	use, err := w.listingUseOf(ctx, query)
	if err != nil {
		return err
	}
	words := wordsOf(query)
	read := relationsIn(words)
	shown, lists := read, w.engine.lists(words)
	if lists {
		shown = relations()
	}
	unions := make(map[string]*definition)
	for name, r := range shown {
		var cuts []*cut
		if _, isRead := read[name]; isRead {
			cuts = w.seen
		}
		if unions[name], err = w.union(ctx, r, cuts, use); err != nil {
			return err
		}
		words = append(words, name)
	}
	if lists { // only now, because union may have defined some
		if err := w.dropInternalViews(ctx); err != nil {
			return err
		}
	}
	return w.define(ctx, words, over(unions, w.finder(append([]*cut{plain()}, w.seen...)...)))
}

// dropInternalViews keeps the views of single clusters out of the lists of tables.
func (w *window) dropInternalViews(ctx context.Context) error {
	for name, d := range w.defined {
		if strings.HasPrefix(name, internalPrefix) && strings.HasPrefix(d.text, createView) {
			delete(w.defined, name)
			if err := w.exec(context.WithoutCancel(ctx), "DROP VIEW IF EXISTS temp.main."+name); err != nil {
				return err
			}
		}
	}
	return nil
}

// union returns the definition of a relation over some cuts.
func (w *window) union(ctx context.Context, r relation, cuts []*cut, use listingUse) (*definition, error) {
	columns, err := w.commonColumns(ctx, r)
	if err != nil {
		return nil, err
	}
	var branches []string
	var markets string
	d, name := new(definition), strings.TrimPrefix(r.name, constantPrefix)
	if isOfBars(name) || isOfTrades(name) || name == "instruments" {
		markets = d.continuedMarkets(cuts)
	}
	joinsBars := markets != "" && isOfBars(name)
	for _, c := range cuts {
		own, err := w.columnsIn(ctx, r, c)
		if err != nil {
			return nil, err
		}
		if own == nil {
			continue
		}
		values, from := c.commonValues(r, own), r.in(c)
		if c.mayRepeat() && !strings.HasPrefix(name, storedPrefix) {
			d.withLabels(columns, own, cuts, values)
		}
		if c.mayRepeat() && strings.HasSuffix(name, "statement") {
			values[currencyColumn] = c.shapeBeside(cuts).NamedCurrency()
		}
		if isOfTrades(name) && c.mayRepeat() && markets != "" {
			inTermsOfEngine(columns, values)
			from += fmt.Sprintf(" LEFT JOIN (SELECT * EXCLUDE (cluster) FROM %s WHERE cluster = %s) USING (instrument)", markets, values[clusterColumn])
			if name == "order_life" { // the join may change the order
				from = "(FROM " + from + " ORDER BY order_id, instrument, global_seq)"
			}
		}
		selected := selectAs(columns, own, values)
		if joinsBars {
			selected += ", " + nameList(barParts)
		}
		branches = append(branches, selected+" FROM "+from)
		d.uses = append(d.uses, c.of.prefix+r.name)
	}
	switch {
	case len(branches) == 0:
		branches = []string{selectAs(columns, nil, nil) + " WHERE false"}
	case r.macro == viewMacros["book_at"]:
		check, terms := instrumentCheck(cuts)
		branches = append(branches, "FROM ("+selectAs(columns, nil, map[string]string{clusterColumn: check})+" FROM (SELECT symbol) arguments(given)) WHERE cluster <> ''")
		d.uses = append(d.uses, terms...)
	}
	rows := strings.Join(branches, " UNION ALL ")
	if joinsBars {
		rows = joinBars(columns, barSteps[name], rows, markets)
	} else if markets != "" && name == "instruments" {
		rows = use.of(rows, markets)
	}
	d.text = r.as(rows)
	return d, nil
}

// commonValues returns the values of the common columns that a cut's own columns lack.
func (c *cut) commonValues(r relation, own []Column) map[string]string {
	values := map[string]string{clusterColumn: quote(c.of.entry.Name), currencyColumn: c.shape().NamedCurrency()}
	for id := range idKindOf { // another cluster may have labels
		if c.ids.IsText(id) && !c.ids.HasLabels(id) && !strings.HasPrefix(r.name, storedPrefix) && indexOf(own, id) >= 0 {
			values[textColumn(id)] = id
		}
	}
	return values
}

// instrumentCheck returns an expression that fails unless some cluster has the instrument in the column given, and the tables
// that it reads.
func instrumentCheck(cuts []*cut) (check string, terms []string) {
	var listed []string
	for _, c := range cuts {
		terms = append(terms, c.of.prefix+storedName(tables.TermsTable))
		listed = append(listed, "SELECT instrument AS internal_listed FROM temp.main."+terms[len(terms)-1])
	}
	return fmt.Sprintf(`CASE WHEN (SELECT count(*) FROM (%s) WHERE internal_listed = given) = 0
		THEN error('there is no instrument "' || given || '": the table terms has all') ELSE '' END`, strings.Join(listed, " UNION ALL ")), terms
}

// selectAs returns a SELECT of some columns. Each is one of the values, or else one of own, or else null.
func selectAs(columns, own []Column, values map[string]string) string {
	each := make([]string, len(columns))
	for i, column := range columns {
		name, at := `"`+column.Name+`"`, indexOf(own, column.Name)
		switch {
		case values[column.Name] != "":
			each[i] = values[column.Name] + " AS " + name
		case at < 0:
			each[i] = fmt.Sprintf("NULL::%s AS %s", column.Type, name)
		case own[at].Type.String() != column.Type.String():
			each[i] = fmt.Sprintf("%s::%s AS %[1]s", name, column.Type)
		default:
			each[i] = name
		}
	}
	return "SELECT " + strings.Join(each, ", ")
}

func indexOf(columns []Column, name string) int {
	return slices.IndexFunc(columns, func(c Column) bool { return c.Name == name })
}

// known returns a cut of each form that the clusters are known to have.
func (w *window) known() map[string]*cut {
	byForm := make(map[string]*cut)
	for _, cl := range w.engine.clusters() {
		if c := cl.newest(); c != nil {
			byForm[c.form] = c
		}
	}
	for _, c := range w.seen {
		byForm[c.form] = c
	}
	return byForm
}

// specimens returns the known cuts of our exchange, and then those of other engines. A model stands in for a missing kind.
func (w *window) specimens() (all []*cut) {
	known := w.known()
	for _, model := range models() {
		before := len(all)
		for _, form := range slices.Sorted(maps.Keys(known)) {
			if known[form].facts.foreign == model.facts.foreign {
				all = append(all, known[form])
			}
		}
		if len(all) == before {
			all = append(all, model)
		}
	}
	return all
}

// commonColumns returns a relation's columns, with types that hold the values of all known clusters. A union would
// choose types that round.
func (w *window) commonColumns(ctx context.Context, r relation) ([]Column, error) {
	var columns []Column
	types := make(map[string]*Type)
	for _, c := range w.specimens() {
		own, err := w.columnsIn(ctx, r, c)
		if err != nil {
			return nil, err
		}
		for _, column := range own {
			if indexOf(columns, column.Name) < 0 {
				columns = append(columns, column)
			}
			if !slices.Contains(models(), c) {
				types[column.Name] = widest(types[column.Name], column.Type)
			}
		}
	}
	for name, t := range types {
		columns[indexOf(columns, name)].Type = t
	}
	for _, name := range []string{clusterColumn, currencyColumn} {
		if indexOf(columns, name) < 0 {
			columns = append(columns, Column{name, &Type{ID: bindings.TypeVarchar}})
		}
	}
	return columns, nil
}

// widest returns the type for a column that is a in some clusters and b in another. a may be nil. Only numbers and ids differ.
// A value with too many digits for the result fails its cast.
func widest(a, b *Type) *Type {
	switch {
	case a == nil, a.String() == b.String():
		return b
	case a.ID == bindings.TypeVarchar, b.ID == bindings.TypeVarchar:
		return &Type{ID: bindings.TypeVarchar}
	case a.ID == bindings.TypeDecimal, b.ID == bindings.TypeDecimal:
		return &Type{ID: bindings.TypeDecimal, Width: digitsMax, Scale: max(a.Scale, b.Scale)}
	}
	return &Type{ID: bindings.TypeUBigInt} // see idColumns
}

// describedMax bounds Engine.described, which begins anew when it is full.
const describedMax = 4096

// columnsIn returns the columns that a relation has in one cluster, or nil if that cluster lacks the relation.
func (w *window) columnsIn(ctx context.Context, r relation, c *cut) ([]Column, error) {
	if r.macro != nil {
		r.name = constantPrefix + r.macro.name // both variants have the same columns
	}
	e, key := w.engine, [2]string{r.name, c.form}
	e.mu.Lock()
	columns, found := e.described[key]
	e.mu.Unlock()
	if found {
		return columns, nil
	}
	if err := w.openOutline(ctx); err != nil {
		return nil, err
	}
	columns, err := w.describeIn(ctx, r, c)
	if err != nil {
		return nil, err
	}
	columns = slices.DeleteFunc(columns, func(c Column) bool { return slices.Contains(barParts, c.Name) })
	e.mu.Lock()
	defer e.mu.Unlock()
	if len(e.described) >= describedMax {
		clear(e.described)
	}
	e.described[key] = columns
	return columns, nil
}
