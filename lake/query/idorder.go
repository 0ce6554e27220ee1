package query

// A column with both numbers and texts is a text, in which 10 comes before 9. So a statement that sorts by it is refused.

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// orderingWords are those without which a statement compares nothing by size.
var orderingWords = []string{"order", "<", "<=", ">", ">=", "between", "min", "max", "least", "greatest", "arg_min", "arg_max", "min_by", "max_by"}

// mixedColumns returns the names of the columns of texts in which the statement meets numbers.
func (w *window) mixedColumns() (names []string) {
	for _, name := range slices.Sorted(maps.Keys(idKindOf)) {
		kind := idKindOf[name]
		if w.seenForms(kind).has(asNumber|asBoth) && w.shownForms(kind).has(asText) {
			names = append(names, name)
		}
	}
	return names
}

func (w *window) checkOrderOfIDs(ctx context.Context, tokens []sqltext.Token) error {
	mixed := w.mixedColumns()
	if len(mixed) == 0 || !has(tokens, orderingWords...) {
		return nil
	}
	at := slices.IndexFunc(tokens, func(t sqltext.Token) bool { return slices.Contains(mixed, t.Name()) })
	if at < 0 && !sortsByPlace(tokens) {
		return nil
	}
	plan, err := w.markedPlan(ctx, tokens, marks{columns: mixed})
	if err != nil || !hasMarked(plan, orderedBy) {
		return err
	}
	name := "id"
	if at >= 0 {
		name = tokens[at].Name()
	}
	return refuse("the "+name+" has both numbers and texts, so it has no order",
		"Write "+name+"::text to sort or compare them as texts, or try_cast("+name+" AS bigint) for the numbers alone.")
}

// markedPlan returns the plan of a statement in which some columns have markCollation.
func (w *window) markedPlan(ctx context.Context, tokens []sqltext.Token, marked marks) (plan any, _ error) {
	query := withUnknownValues(withoutMarksInCasts(tokens))
	if inner, ok := explained(query); ok {
		query = inner
	}
	if err := w.sketchMarking(ctx, query, marked); err != nil {
		return nil, err
	}
	text, err := w.outline.text(ctx, "FROM repeat(json_serialize_plan($1::VARCHAR, optimize := false, skip_null := true)::VARCHAR, 1)", query)
	if err != nil {
		return nil, err
	}
	_ = json.Unmarshal([]byte(strings.NewReplacer(`:-Infinity`, `:0`, `:Infinity`, `:0`, `:NaN`, `:0`).Replace(text)), &plan) // the query reports why it has no plan
	return plan, nil
}

// sortsByPlace reports whether a statement may sort by a column that it does not name.
func sortsByPlace(tokens []sqltext.Token) bool {
	for i := 2; i < len(tokens); i++ {
		if tokens[i-2].Is("order") && (tokens[i].Is("all") || tokens[i].Kind == sqltext.Number) {
			return true
		}
	}
	return false
}

// withoutMarksInCasts makes the casts to text go through another type. DuckDB would leave them out, and keep the collation.
func withoutMarksInCasts(statement []sqltext.Token) string {
	tokens := slices.Clone(statement)
	for i := 1; i < len(tokens); i++ {
		next := tokens[i+1 : min(i+2, len(tokens))]
		switch {
		case !has(tokens[i:i+1], "text", "varchar"), has(next, "[", "("):
		case tokens[i-1].Is("::"):
			tokens[i].Text = "JSON::VARCHAR"
		case tokens[i-1].Is("as") && has(next, ")") && tokens[i-2].Kind != sqltext.Parameter:
			tokens[i].Text, next[0].Text = "JSON", ")::VARCHAR"
		}
	}
	return sqltext.Join(tokens)
}

var (
	comparisonsBySize = []string{"COMPARE_LESSTHAN", "COMPARE_LESSTHANOREQUALTO", "COMPARE_GREATERTHAN", "COMPARE_GREATERTHANOREQUALTO", "COMPARE_BETWEEN"}
	// byAnyArgument and bySecondArgument are the functions that choose by size.
	byAnyArgument    = []string{"min", "max", "least", "greatest"}
	bySecondArgument = []string{"arg_min", "arg_max", "min_by", "max_by"}
)

// hasMarked reports whether a node in a part of a plan uses a value with markCollation in some way.
func hasMarked(part any, usedBy func(node map[string]any) []any) bool {
	isWithin := func(inner any) bool { return hasMarked(inner, usedBy) }
	switch part := part.(type) {
	case []any:
		return slices.ContainsFunc(part, isWithin)
	case map[string]any:
		return slices.ContainsFunc(usedBy(part), isMarked) || slices.ContainsFunc(slices.Collect(maps.Values(part)), isWithin)
	}
	return false
}

// functionOf returns the name of the function that a node of a plan calls, or "".
func functionOf(node map[string]any) (name string) {
	if path, _ := field(node, "qname", "path").([]any); len(path) > 0 {
		name, _ = path[len(path)-1].(string)
	}
	return name
}

// orderedBy returns the expressions that a node of a plan compares by size.
func orderedBy(node map[string]any) []any {
	kind, _ := node["type"].(string)
	joinsBy, _ := node["comparison"].(string)
	children, _ := node["children"].([]any)
	function := functionOf(node)
	switch {
	case node["null_order"] != nil:
		return []any{node["expression"]}
	case slices.Contains(comparisonsBySize, joinsBy):
		return []any{node["left"], node["right"]}
	case slices.Contains(comparisonsBySize, kind), slices.Contains(byAnyArgument, function):
		return children
	case slices.Contains(bySecondArgument, function) && len(children) > 1:
		return children[1:2]
	}
	return nil
}

func isMarked(expression any) bool {
	return field(expression, "return_type", "type_info", "collation") == markCollation
}

// field follows a path of keys through decoded JSON. It returns nil if the path ends early.
func field(value any, path ...string) any {
	for _, key := range path {
		node, _ := value.(map[string]any)
		value = node[key]
	}
	return value
}
