package query

import (
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/internal/prune"
)

// outline is a second connection of a window. Its relations have the right columns, but standIn for their rows, so its
// plans are small. It finds what a statement would round. In the common view it also describes statements, and finds the
// clusters that they need, at a cost that does not grow with the clusters.
type outline struct {
	*Conn
	// The plan that Prepare has made serves the Run that follows at once.
	planned    string
	plannedAt  time.Time
	conditions map[string]prune.Condition // by relation; nil if DuckDB has given no plan

	mended map[[sha256.Size]byte]string // the results of window.unrounded
}

// planLife is how long a plan is used. It depends on now().
const planLife = 100 * time.Millisecond

// openOutline makes w.outline ready for use.
func (w *window) openOutline(ctx context.Context) error {
	if w.outline == nil {
		c, err := w.engine.connectBare()
		if err != nil {
			return err
		}
		w.outline = &outline{Conn: c}
	}
	if w.outline.zone != w.zone {
		w.outline.planned = ""
	}
	return w.outline.SetZone(ctx, w.zone)
}

// describeIn is columnsIn without the cache. It defines the views on the window's own connection, which will need them.
func (w *window) describeIn(ctx context.Context, r relation, c *cut) ([]Column, error) {
	if !slices.Contains(w.seen, c) {
		c = c.withoutRows()
	}
	name, find := c.of.prefix+r.name, w.finder(c)
	if find(name) == nil {
		return nil, nil
	}
	if err := w.define(ctx, []string{name}, find); err != nil {
		return nil, err
	}
	if r.macro != nil {
		name += "(" + strings.Join(slices.Repeat([]string{"NULL"}, r.macro.required), ", ") + ")"
	}
	nulls, err := w.text(ctx, `SELECT string_agg(format('NULL::{} AS "{}"', column_type, column_name)) FROM query($1)`, "DESCRIBE FROM "+name)
	if err != nil {
		return nil, err
	}
	return w.outline.columns(ctx, "SELECT "+nulls)
}

// sketch defines on the outline what a query may name.
func (w *window) sketch(ctx context.Context, query string) error {
	return w.sketchMarking(ctx, query, marks{})
}

// markCollation changes no order. DuckDB carries it through aliases and subqueries into the plan.
const markCollation = "binary"

// clashingCollation makes DuckDB refuse a comparison with a column that has markCollation.
const clashingCollation = "posix"

// marks names the columns of texts that get markCollation in the outline.
type marks struct {
	relation string // empty for all; otherwise these columns of the other relations get clashingCollation
	columns  []string
}

func (m marks) collationOf(r relation, column Column) string {
	switch {
	case column.Type.ID != bindings.TypeVarchar || !slices.Contains(m.columns, column.Name):
		return ""
	case m.relation == "" || m.relation == r.name:
		return markCollation
	}
	return clashingCollation
}

// sketchMarking is sketch with marked columns.
func (w *window) sketchMarking(ctx context.Context, query string, marked marks) error {
	if err := w.openOutline(ctx); err != nil {
		return err
	}
	words := wordsOf(query)
	if query == everything {
		words = slices.AppendSeq(words, maps.Keys(relations()))
	}
	standIns := make(map[string]*definition)
	for name, r := range relationsIn(words) {
		columns, err := w.publicColumns(ctx, r)
		if err != nil {
			return err
		}
		if columns == nil {
			continue
		}
		standIns[name] = &definition{text: r.as(r.standIn(columns, marked))}
		words = append(words, name)
	}
	return w.outline.define(ctx, words, over(standIns, w.outline.finder(plain())))
}

// publicColumns returns the columns that statements see of a relation, or nil if the only cluster lacks it.
func (w *window) publicColumns(ctx context.Context, r relation) ([]Column, error) {
	if w.engine.Clusters == nil {
		return w.columnsIn(ctx, r, w.seen[0])
	}
	return w.commonColumns(ctx, r)
}

// standIn returns the relation's query in the outline.
func (r relation) standIn(columns []Column, marked marks) string {
	var nulls, names strings.Builder
	for _, column := range columns {
		fmt.Fprintf(&nulls, ", NULL::%s", column.Type)
		if collation := marked.collationOf(r, column); collation != "" {
			fmt.Fprintf(&nulls, ` COLLATE "%s"`, collation)
		}
		fmt.Fprintf(&names, `, "%s"`, column.Name)
	}
	rows := fmt.Sprintf("%s(%s%s, num_rows := 1000000000) t(internal_source%s)", standIn, quote(r.name), &nulls, &names)
	if r.macro == nil {
		return "SELECT * EXCLUDE (internal_source) FROM " + rows
	}
	// The arguments must stay in the plan, because they may read other clusters.
	return fmt.Sprintf("SELECT t.* EXCLUDE (internal_source) FROM (SELECT concat(%s)) arguments(given), %s WHERE internal_source <> given",
		strings.Join(r.macro.parameters, ", "), rows)
}

// needed returns the clusters whose rows can affect a query's result.
func (w *window) needed(ctx context.Context, all []*cluster, query string, args []*string) ([]*cluster, error) {
	if w.engine.Clusters == nil {
		return all, nil
	}
	words := wordsOf(query)
	if len(relationsIn(words)) == 0 {
		return nil, nil
	}
	if len(all) == 1 && !slices.Contains(words, clusterColumn) { // a plan would only cost time
		return unskipped(ctx, all), nil
	}
	conditions, err := w.conditionsOf(ctx, withValues(query, args))
	if err != nil {
		return nil, err
	}
	all = unskipped(ctx, all)
	return slices.DeleteFunc(slices.Clone(all), func(cl *cluster) bool {
		for name, c := range conditions {
			allows := func(cl *cluster) bool { return !c.Excludes(clusterRows(cl.entry.Name)) }
			isAffected := func(other *cluster) bool { return allows(other) && cl.mayAffect(other, name, all) }
			if allows(cl) || slices.ContainsFunc(all, isAffected) {
				return false
			}
		}
		return conditions != nil
	}), nil
}

// conditionsOf returns what a query needs of each relation that it reads, or nil if that is unknown.
func (w *window) conditionsOf(ctx context.Context, query string) (map[string]prune.Condition, error) {
	if inner, ok := explained(query); ok {
		query = inner
	}
	if err := w.sketch(ctx, query); err != nil {
		return nil, err
	}
	o := w.outline
	if o.planned != query || time.Since(o.plannedAt) > planLife {
		plan, err := o.plan(ctx, query)
		if err != nil {
			return nil, err
		}
		o.planned, o.plannedAt = query, time.Now()
		o.conditions = prune.Read([]byte(plan), standIn, prune.Context{Zone: w.zone, Rising: w.engine.rising})
	}
	return o.conditions, nil
}

// clusterRows is a cluster's name. To prune, the cluster is a file in which only that column is known.
type clusterRows string

// Range implements prune.File.
func (clusterRows) Range(string) (low, high int64, known bool) { return 0, 0, false }

// TextRange implements prune.File.
func (name clusterRows) TextRange(column string) (low, high string, known bool) {
	return string(name), string(name), column == clusterColumn
}

// prepareCommon is Prepare for the common view. The types of columns depend on the records, so it may read clusters.
func (w *window) prepareCommon(ctx context.Context, prepare func() (*Statement, error)) (*Statement, error) {
	before := w.known()
	s, err := prepare()
	switch {
	case isBinderError(err):
		w.glanceAt(ctx, func(cl *cluster) bool { return !cl.absent.Load() })
	case err != nil:
		return nil, err
	default:
		if err := w.learnTypes(ctx, s); err != nil {
			return nil, err
		}
	}
	for form := range w.known() {
		if before[form] == nil {
			return prepare()
		}
	}
	return s, err
}

// glanceTimeout bounds the reading of clusters of which a statement may need only the types.
const glanceTimeout = 5 * time.Second

// learnTypes reads the clusters whose types may be outdated, if a statement needs them.
func (w *window) learnTypes(ctx context.Context, s *Statement) error {
	words := wordsOf(s.text)
	if len(relationsIn(words)) == 0 && !w.engine.lists(words) {
		return nil
	}
	mayChange := s.hasFickleTypes()
	if len(s.Parameters) == 0 {
		at := w.engine.pinLater()
		defer at.Release()
		needed, err := w.needed(ctx, at.clusters, s.text, nil)
		if err != nil {
			return err
		}
		if len(needed) > 0 {
			_, err = at.read(ctx, slices.DeleteFunc(needed, func(cl *cluster) bool { return !mayChange && w.knowsTypes(cl) }))
			return err
		}
	}
	w.glanceAt(ctx, func(cl *cluster) bool { return (mayChange || !cl.newest().hasTraded()) && !cl.absent.Load() })
	return nil
}

// glanceAt reads some clusters, as far as they answer soon. Run fails if it needs another.
func (w *window) glanceAt(ctx context.Context, wanted func(*cluster) bool) {
	at := w.engine.pinLater()
	defer at.Release()
	glance, cancel := context.WithTimeout(ctx, glanceTimeout)
	defer cancel()
	_, _ = at.read(glance, slices.DeleteFunc(unskipped(ctx, at.clusters), func(cl *cluster) bool { return !wanted(cl) }))
}

func isBinderError(err error) bool {
	return err != nil && strings.HasPrefix(err.Error(), "Binder Error")
}

// isFickle reports whether one new event can change a column from an integer to a text or a decimal.
func isFickle(column string) bool {
	return isIDColumn(column) || slices.Contains([]string{"volume", "old_volume", "display", "remaining"}, column)
}

// hasFickleTypes reports whether a statement may have the type of such a column.
func (s *Statement) hasFickleTypes() bool {
	isWhole := func(t *Type) bool { return t.ID == bindings.TypeBigInt || t.ID == bindings.TypeUBigInt }
	namesOne := slices.ContainsFunc(wordsOf(s.text), isFickle)
	showsOne := slices.ContainsFunc(s.Columns, func(c Column) bool { return isFickle(c.Name) || namesOne && isWhole(c.Type) })
	return showsOne || namesOne && slices.ContainsFunc(s.Parameters, isWhole)
}

// knowsTypes reports whether the connection's last statement has read a cluster, after its trading began.
func (w *window) knowsTypes(cl *cluster) bool {
	return slices.ContainsFunc(w.seen, func(c *cut) bool { return c.of == cl && c.hasTraded() })
}

// hasTraded reports whether a cut, which may be nil, has an order or a trade. From then on its types rarely change.
func (c *cut) hasTraded() bool { return c != nil && c.facts.lotsMax > 0 }
