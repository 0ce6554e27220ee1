package query

// Engines put JSON into the bytes of data. DuckDB casts any bytes to a JSON string, in which data->>'x' silently finds
// nothing. That cast cannot be replaced, so the functions and the casts are given other arguments.

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"unicode/utf8"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// pathFunctions take JSON and a path. json_extract cannot be a macro, because the operator -> calls it.
var pathFunctions = []string{"->>", "json_extract_string", "json_extract_path", "json_extract_path_text", "json_value", "json_exists"}

// readingFunctions are the others whose first argument is JSON.
var readingFunctions = []string{
	"json", "json_extract", "json_keys", "json_type", "json_array_length", "json_structure", "json_group_structure", "json_pretty", "json_contains",
	"json_transform", "json_transform_strict", "from_json", "from_json_strict", "json_each", "json_tree", "json_merge_patch",
}

func (e *Engine) defineJSON(conn bindings.Connection) error {
	if err := (scalar{"internal_json_in", []*Type{{ID: bindings.TypeBlob}}, textType, jsonIn}).register(conn); err != nil {
		return err
	}
	const ofBytes = "internal_json_in(TRY_CAST(json AS BLOB))"
	var script strings.Builder
	fmt.Fprintf(&script, "CREATE MACRO internal_json(json) AS CASE WHEN typeof(json) = 'BLOB' THEN CAST(%s AS JSON) ELSE CAST(json AS JSON) END;\n", ofBytes)
	for _, name := range pathFunctions {
		fmt.Fprintf(&script, `CREATE MACRO "%s"(json, path) AS CASE WHEN typeof(json) = 'BLOB' THEN system.main."%[1]s"(%s, path) ELSE system.main."%[1]s"(json, path) END;`+"\n", name, ofBytes)
	}
	return e.Define(context.Background(), script.String())
}

// jsonIn returns bytes that are JSON as a text, and null for others.
func jsonIn(arguments []Vector, rows int, out bindings.Vector) error {
	results := writable(out)
	return eachRow(arguments, rows, results, func(row int) error {
		data := arguments[0].Bytes(row)
		if json.Valid(data) && utf8.Valid(data) {
			bindings.VectorAssignStringElementLen(out, bindings.IdxT(row), data)
		} else {
			results.setNull(row)
		}
		return nil
	})
}

// castDataAsJSON mends the other forms, for the column data and its aliases: the casts, the operator -> and the other functions.
func castDataAsJSON(tokens []sqltext.Token) {
	names := namesOfData(tokens)
	for i := 0; i+1 < len(tokens); i++ {
		if !names[tokens[i].Name()] {
			continue
		}
		next, call := tokens[i+1], callOpenedBy(tokens[:i])
		isJSON := i+2 < len(tokens) && tokens[i+2].Is("json")
		isCast := isJSON && next.Is("::")
		isInCast := isJSON && next.Is("as") && has(call, "cast", "try_cast")
		isArgument := has(tokens[i+1:i+2], ",", ")") && has(call, readingFunctions...)
		if isCast || isInCast || isArgument || next.Is("->") {
			convertToJSON(tokens[:i+1])
		}
	}
}

// convertToJSON converts the column with which some tokens end. A table function takes no call in the style of a method.
func convertToJSON(tokens []sqltext.Token) {
	last := len(tokens) - 1
	first := len(withoutTable(tokens[:last]))
	if isOfStruct := first > 0 && tokens[first-1].Is("."); isOfStruct {
		tokens[last].Text += ".internal_json()"
		return
	}
	tokens[first].Text = "internal_json(" + tokens[first].Text
	tokens[last].Text += ")"
}

// namesOfData returns "data", and the names that a statement gives to that column, directly or by way of another.
func namesOfData(tokens []sqltext.Token) map[string]bool {
	names := map[string]bool{"data": true}
	for known := 0; known < len(names); {
		known = len(names)
		for i := range tokens {
			if !names[tokens[i].Name()] || has(callOpenedBy(tokens[:i]), "cast", "try_cast") {
				continue
			}
			if alias := aliasIn(tokens[i+1:]); alias != "" {
				names[alias] = true
			}
		}
	}
	return names
}

// aliasIn returns the name with which an item of a select list ends, or "".
func aliasIn(after []sqltext.Token) string {
	if len(after) > 0 && after[0].Is("as") {
		after = after[1:]
	}
	if len(after) < 2 || !has(after[1:2], ",", ")", "from") {
		return ""
	}
	return after[0].Name()
}

// callOpenedBy returns the function's name if some tokens end with the start of a call, and perhaps with the name of a table after it.
func callOpenedBy(before []sqltext.Token) []sqltext.Token {
	before = withoutTable(before)
	n := len(before)
	if n < 2 || !before[n-1].Is("(") {
		return nil
	}
	return before[n-2 : n-1]
}

// withoutTable cuts off the names that qualify the next token.
func withoutTable(before []sqltext.Token) []sqltext.Token {
	for len(before) > 2 && before[len(before)-1].Is(".") && before[len(before)-2].Name() != "" {
		before = before[:len(before)-2]
	}
	return before
}
