package query

// The views do not link clients' order ids and references. Where a history has both forms of them, this file refuses the
// statements that would miss one, or count it twice.

import (
	"context"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// unlinkedColumns have ids whose texts mean something only to their senders. Two accounts may use one text, so none gets a number
// that was not sent with it.
var unlinkedColumns = []string{"client_order_id", "reference"}

// isSplit reports whether one id of a kind may show as a text in some rows, and as a number in others.
func (w *window) isSplit(kind idKind) bool {
	isUnlinked := kind == clientID || kind == referenceID
	return isUnlinked && slices.ContainsFunc(w.seen, func(c *cut) bool { return c.ids.forms[kind].has(asText) && c.ids.forms[kind].has(asBoth) })
}

func refuseSplit(column string) error {
	return refuse("the engine gives "+column+" both as a text alone and as a number with a text, so one id may have two values",
		fmt.Sprintf("Compare or group by %s, which has the text of both. For an id without a text, write %s::text.", textColumn(column), column))
}

// matchingWords are those with which a statement may match a column that it does not name.
var matchingWords = []string{"distinct", "group", "natural", "union", "intersect", "except", "columns"}

// checkSplitIDs refuses to compare, join, group or count by a column for which isSplit is true. It marks the column as idorder.go does.
func (w *window) checkSplitIDs(ctx context.Context, tokens []sqltext.Token) error {
	for _, column := range unlinkedColumns {
		isNamed := slices.ContainsFunc(tokens, func(t sqltext.Token) bool { return t.Name() == column })
		if !w.isSplit(idKindOf[column]) || !isNamed && !has(tokens, matchingWords...) {
			continue
		}
		plan, err := w.markedPlan(ctx, tokens, marks{columns: []string{column}})
		if err != nil {
			return err
		}
		isHidden := isNamed && has(tokens, "pivot", "pivot_wider", "summarize") // they have no such plan
		if isHidden || hasMarked(plan, matchedBy) {
			return refuseSplit(column)
		}
	}
	return nil
}

var (
	comparisonsForEquality = []string{"COMPARE_EQUAL", "COMPARE_NOTEQUAL", "COMPARE_IN", "COMPARE_NOT_IN", "COMPARE_DISTINCT_FROM", "COMPARE_NOT_DISTINCT_FROM"}
	// tellingApart are the aggregates that tell values apart without DISTINCT.
	tellingApart = []string{"approx_count_distinct", "approx_top_k", "mode", "entropy", "histogram"}
)

// matchedBy returns the expressions whose equal values a node of a plan finds.
func matchedBy(node map[string]any) []any {
	list := func(key string) []any {
		values, _ := node[key].([]any)
		return values
	}
	kind, _ := node["type"].(string)
	joinsBy, _ := node["comparison"].(string)
	switch {
	case slices.Contains(comparisonsForEquality, joinsBy):
		return []any{node["left"], node["right"]}
	case slices.Contains(comparisonsForEquality, kind), slices.Contains(tellingApart, functionOf(node)), node["aggregate_type"] == "DISTINCT":
		return list("children")
	case node["distinct"] == true: // of a window
		return slices.Concat(list("children"), list("partitions"))
	case kind == "LOGICAL_INTERSECT", kind == "LOGICAL_EXCEPT", kind == "LOGICAL_UNION" && node["setop_all"] == false:
		var columns []any
		for _, side := range list("children") {
			expressions, _ := field(side, "expressions").([]any)
			columns = append(columns, expressions...)
		}
		return columns
	}
	return slices.Concat(list("groups"), list("distinct_targets"), list("partitions"))
}
