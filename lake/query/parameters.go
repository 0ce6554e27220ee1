package query

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/internal/dialect"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/tables"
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

// unusedParameter returns the first number up to count that a statement has no parameter for, or 0.
func unusedParameter(tokens []sqltext.Token, count int) int {
	used := make([]bool, count)
	for _, t := range tokens {
		if i := parameterIndex(t, count); i >= 0 {
			used[i] = true
		}
	}
	return slices.Index(used, false) + 1
}

// argumentTypes holds the types of the views' parameters, by name. DuckDB cannot infer them, because the views convert
// whatever they get.
var argumentTypes = map[string]string{"moment": "TIMESTAMP WITH TIME ZONE", "period": "VARCHAR", "id": "VARCHAR", "asset_name": "VARCHAR", "waiting": "BOOLEAN"}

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

// describeParameters sets what clients are told of the parameters.
func (c *Conn) describeParameters(ctx context.Context, s *Statement) error {
	if len(s.types) == 0 {
		return nil
	}
	nulls := make([]string, len(s.types))
	for i, t := range s.types {
		if sized(t, 0) != t {
			t = decimalType(digitsMax, tables.PriceDecimals) + t[len(numeric):]
		}
		nulls[i] = "CAST(NULL AS " + t + ")"
	}
	described, err := c.columns(ctx, "SELECT "+strings.Join(nulls, ", "))
	for _, column := range described {
		s.Parameters = append(s.Parameters, column.Type)
	}
	return err
}

// markVarying finds the columns whose decimals depend on the parameters.
func (c *Conn) markVarying(ctx context.Context, s *Statement) {
	if s.hasStandIns() {
		for _, column := range s.Columns {
			column.Type.Varies = column.Type.ID == bindings.TypeDecimal
		}
		return
	}
	finer := make([]string, len(s.types))
	for i, t := range s.types {
		finer[i] = sized(t, digitsMax-digitsMin)
	}
	if slices.Equal(finer, s.types) || !slices.ContainsFunc(s.Columns, func(c Column) bool { return c.Type.ID == bindings.TypeDecimal }) {
		return
	}
	other, err := c.unroundedColumns(ctx, s, castParameters(sqltext.Tokens(s.uncast), finer), make([]*string, len(finer)))
	for i, column := range s.Columns {
		column.Type.Varies = err != nil || column.Type.String() != other[i].Type.String()
	}
}

// withNumbers returns the text and the arguments to run. Each numeric parameter gets the type that holds its value. So
// does an integer whose value has a fraction, which DuckDB would round.
func (s *Statement) withNumbers(args []*string) (string, []*string, error) {
	if len(args) != len(s.Parameters) {
		return "", nil, fmt.Errorf("%d values for %d parameters", len(args), len(s.Parameters))
	}
	args, err := s.withTimes(args)
	if err != nil {
		return "", nil, err
	}
	if slices.Contains(args, nil) {
		s = s.clone()
		s.text, s.uncast = dialect.WithNullLists(s.text), dialect.WithNullLists(s.uncast)
	}
	types, integers := slices.Clone(s.types), make(map[int]bool)
	for i, value := range args {
		element, list := strings.CutSuffix(types[i], "[]")
		if value == nil || element != numeric && (!isInteger(element) || !strings.ContainsAny(*value, ".eE")) {
			continue
		}
		f, err := fit(*value, list)
		if err != nil {
			return "", nil, err
		}
		if f.sqlType == "" {
			return "", nil, newError(fmt.Sprintf("Conversion Error: parameter $%d needs a number, or a plain list of numbers, but is %.80q", i+1, *value))
		}
		if args[i] = &f.text; element == numeric || !f.whole {
			_, err := strconv.ParseInt(f.text, 10, 64)
			types[i], integers[i] = f.sqlType, err == nil
		}
	}
	if slices.Equal(types, s.types) && !s.hasStandIns() {
		return s.text, args, nil
	}
	tokens := sqltext.Tokens(s.uncast)
	if err := replaceStandIns(tokens, args); err != nil {
		return "", nil, err
	}
	for at, t := range tokens {
		// DuckDB skips no rows by an integer column that is compared with a decimal.
		if integers[parameterIndex(t, len(types))] && compared(tokens, at) {
			tokens[at].Kind, tokens[at].Text = sqltext.Word, "CAST("+t.Text+" AS BIGINT)"
		}
	}
	return castParameters(tokens, types), args, nil
}

// compared reports whether a token is the whole right side of a comparison.
func compared(tokens []sqltext.Token, at int) bool {
	ends := at+1 == len(tokens) || tokens[at+1].Kind == sqltext.Word || tokens[at+1].Is(")")
	return ends && at > 0 && slices.ContainsFunc([]string{"=", "<", ">", "<=", ">=", "between", "and"}, tokens[at-1].Is)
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
			tokens[at].Text = unknownValue
		default:
			tokens[at].Text, bytes = quote(*values[i]), bytes+len(*values[i])
		}
	}
	return sqltext.Join(tokens)
}
