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

// castDataAsJSON mends the other forms, for the column data: the casts, the operator -> and json_extract.
func castDataAsJSON(tokens []sqltext.Token) {
	for i := 0; i+2 < len(tokens); i++ {
		if tokens[i].Name() != "data" {
			continue
		}
		next, isJSON := tokens[i+1], tokens[i+2].Is("json")
		isCast := isJSON && next.Is("::")
		isInCast := isJSON && next.Is("as") && opensCall(tokens[:i], "cast", "try_cast")
		isArgument := next.Is(",") && opensCall(tokens[:i], "json_extract")
		if isCast || isInCast || isArgument || next.Is("->") {
			tokens[i].Text += ".internal_json()"
		}
	}
}

// opensCall reports whether some tokens end with the start of a call, and perhaps with the name of a table after it.
func opensCall(before []sqltext.Token, functions ...string) bool {
	for len(before) > 2 && before[len(before)-1].Is(".") {
		before = before[:len(before)-2]
	}
	n := len(before)
	return n >= 2 && before[n-1].Is("(") && has(before[n-2:n-1], functions...)
}
