package query

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

const clientIDHint = "client_order_id is a number. For the text that a client sent, compare client_order_text in orders, or use find_order('...')."

// checkClientIDs refuses to compare client_order_id with a literal such as '007'. DuckDB would find the order 7, which is
// another one.
func checkClientIDs(tokens []sqltext.Token) error {
	for i, t := range tokens {
		if t.Name() != "client_order_id" {
			continue
		}
		for _, value := range comparedWith(tokens[i+1:]) {
			text := strings.Trim(value.Text, "'")
			if n, _ := strconv.ParseUint(text, 10, 64); value.Text[0] == '\'' && strconv.FormatUint(n, 10) != text {
				return &duckdb.Error{Msg: fmt.Sprintf("Conversion Error: %.80s is not a plain number\n%s", value.Text, clientIDHint)}
			}
		}
	}
	return nil
}

// comparedWith returns the token after a leading "=", or the literals and commas after a leading "IN (".
func comparedWith(rest []sqltext.Token) []sqltext.Token {
	switch {
	case len(rest) < 2:
	case rest[0].Is("="):
		return rest[1:2]
	case rest[0].Is("in") && rest[1].Is("("):
		end := slices.IndexFunc(rest[2:], func(t sqltext.Token) bool { return t.Kind != sqltext.String && t.Kind != sqltext.Number && !t.Is(",") })
		return rest[2 : 2+max(end, 0)]
	}
	return nil
}
