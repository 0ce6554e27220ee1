package query

import (
	"cmp"
	"context"
	"slices"
	"strconv"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// parameterIndex returns 0 for $1, and -1 for a token that is none of count parameters.
func parameterIndex(t sqltext.Token, count int) int {
	if t.Kind == sqltext.Parameter {
		if n, err := strconv.Atoi(t.Text[1:]); err == nil && n <= count {
			return n - 1
		}
	}
	return -1
}

// argumentTypes holds the types of the views' parameters, by name. DuckDB cannot infer them, because the views convert
// whatever they get.
var argumentTypes = map[string]string{"moment": "TIMESTAMP WITH TIME ZONE", "period": "VARCHAR", "id": "VARCHAR"}

// announcedTypes holds what clients are told of some arguments that are passed on as text. Drivers send a string for
// any type, but refuse to send a number or a duration as text.
var announcedTypes = map[string]bindings.Type{"period": bindings.TypeInterval, "id": bindings.TypeUBigInt}

// typeArguments fills in the missing types of parameters that are arguments of views. It returns the types to announce
// in their place, by index.
func typeArguments(tokens []sqltext.Token, types []string) map[int]bindings.Type {
	announced := make(map[int]bindings.Type)
	for at := range tokens {
		m := viewAt(tokens, at)
		if m == nil {
			continue
		}
		each := arguments(tokens[at+2:])
		for k, argument := range each[:min(len(each), len(m.parameters))] {
			name := m.parameters[k]
			if len(argument) > 2 && assigns(argument[1]) {
				name, argument = argument[0].Name(), argument[2:]
			}
			if len(argument) != 1 {
				continue
			}
			if i := parameterIndex(argument[0], len(types)); i >= 0 && types[i] == "" {
				types[i] = argumentTypes[name]
				if id, ok := announcedTypes[name]; ok {
					announced[i] = id
				}
			}
		}
	}
	return announced
}

// typeLists fills in the missing types of parameters that are lists. DuckDB infers none in "x = ANY($1)", so typeLists
// asks it about "x = ($1)".
func (c *Conn) typeLists(ctx context.Context, tokens []sqltext.Token, types []string) {
	elements, single := make(map[int]string), slices.Clone(tokens)
	for at := 2; at+1 < len(tokens); at++ {
		i := parameterIndex(tokens[at], len(types))
		if i >= 0 && types[i] == "" && tokens[at+1].Is(")") && tokens[at-1].Is("(") && slices.ContainsFunc([]string{"any", "some", "all"}, tokens[at-2].Is) {
			elements[i], single[at-2].Text = "", ""
		}
	}
	if len(elements) == 0 {
		return
	}
	// If this fails, the statement itself reports why.
	_ = c.prepared(ctx, castParameters(single, types), func(p bindings.PreparedStatement) error {
		for i := range elements {
			elements[i], _ = parameterType(p, i)
		}
		return nil
	})
	for i, element := range elements {
		types[i] = cmp.Or(element, "VARCHAR") + "[]"
	}
}

// withValues returns a statement with values in place of its parameters. It is only planned, and never run.
func withValues(text string, values []*string) string {
	if len(values) == 0 {
		return text
	}
	tokens, bytes := sqltext.Tokens(text), 0
	for at, t := range tokens {
		switch i := parameterIndex(t, len(values)); {
		case i < 0:
		case values[i] == nil:
			tokens[at].Text = "NULL"
		case bytes+len(*values[i]) > TextBytesMax:
			tokens[at].Text = "random()::VARCHAR" // a value that the planner does not know
		default:
			tokens[at].Text, bytes = quote(*values[i]), bytes+len(*values[i])
		}
	}
	return sqltext.Join(tokens)
}
