package query

// instruments has one row for a continued market, under the engine's cluster. Its imported trades keep their own cluster.

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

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
