package query

// The views do not link clients' order ids and references. Where a history has both forms of them, this file refuses the
// comparisons that would miss one.

import (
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
		fmt.Sprintf("Compare %s, which has the text of both. For an id without a text, write %s::text.", textColumn(column), column))
}

// splitIDs refuses to join by a column for which isSplit is true.
func (k comparisonCheck) splitIDs(tokens []sqltext.Token) error {
	if k.readsStored {
		return nil
	}
	for i, t := range tokens {
		if slices.Contains(unlinkedColumns, t.Name()) && k.isSplit(idKindOf[t.Name()]) && isMatched(tokens[:i], tokens[i+1:]) {
			return refuseSplit(t.Name())
		}
	}
	return nil
}

// isMatched reports whether the column between some tokens is tested for equality, or is in the list of USING.
func isMatched(before, after []sqltext.Token) bool {
	for len(before) > 1 && before[len(before)-1].Is(".") {
		before = before[:len(before)-2]
	}
	if len(after) > 0 && after[0].Is("not") {
		after = after[1:]
	}
	next := after[:min(1, len(after))]
	if has(next, "::") {
		return false
	}
	if has(next, equalities...) || has(next, "in") || has(before[max(len(before)-1, 0):], equalities...) {
		return true
	}
	for len(before) > 1 && before[len(before)-1].Is(",") {
		before = before[:len(before)-2]
	}
	n := len(before)
	return n > 1 && before[n-1].Is("(") && before[n-2].Is("using")
}
