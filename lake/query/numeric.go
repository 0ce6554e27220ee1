package query

// This file keeps the numbers in a statement's text exact. DuckDB takes NUMERIC without a precision for DECIMAL(18,3),
// and rounds '1.5' to the type of the column next to it.

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/countinghouse/countinghouse/lake/internal/dialect"
	"github.com/countinghouse/countinghouse/lake/internal/sqlshape"
	"github.com/countinghouse/countinghouse/lake/query/internal/exact"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// numeric is the type of a parameter whose value decides on its decimals.
const numeric = "NUMERIC"

// textDecimals is how many decimals a cast to NUMERIC gives to floats and texts, whose type does not say.
const textDecimals = 18

// numericMacros defines the casts to NUMERIC, which leave a decimal as it is. replace_type casts a value or a list only
// if it has the given type. A float goes through its text, so that 0.1 stays 0.1.
var numericMacros = func() string {
	cast := "x"
	for _, step := range []struct{ from, to string }{
		{"FLOAT DOUBLE JSON", "VARCHAR"}, {"VARCHAR", decimalType(digitsMax, textDecimals)},
		{"BOOLEAN TINYINT SMALLINT INTEGER BIGINT UTINYINT USMALLINT UINTEGER", decimalType(19, 0)},
		{"UBIGINT", decimalType(20, 0)}, {"HUGEINT UHUGEINT", decimalType(digitsMax, 0)},
	} {
		for from := range strings.FieldsSeq(step.from) {
			cast = fmt.Sprintf("replace_type(%s, NULL::%s, NULL::%s)", cast, from, step.to)
		}
	}
	return exact.Macros + exact.WithOwnNames(dialect.Macros) + strings.NewReplacer("{cast}", cast, "{decimals}", strconv.Itoa(textDecimals)).Replace(exact.WithOwnNames(`
CREATE OR REPLACE TEMP MACRO internal_constant(value, parameter) AS value;
CREATE OR REPLACE TEMP MACRO internal_as_decimal(x) AS +{cast};
CREATE OR REPLACE TEMP MACRO internal_too_fine(x) AS typeof(x) IN ('VARCHAR', 'JSON') AND list_transform([CAST(x AS VARCHAR)], lambda #s:
  len(regexp_extract(#s, '\.(\d*[1-9])', 1)) - coalesce(TRY_CAST(regexp_extract(#s, '[eE]([+-]?\d+)', 1) AS INTEGER), 0) > {decimals})[1];
CREATE OR REPLACE TEMP MACRO to_numeric(x) AS CASE WHEN internal_too_fine(x)
  THEN error('a text has more than {decimals} decimals: name them in the cast, as in numeric(38, 30)') ELSE internal_as_decimal(x) END;
CREATE OR REPLACE TEMP MACRO to_numerics(x) AS list_transform(x, lambda #element: to_numeric(#element));
CREATE OR REPLACE TEMP MACRO try_numeric(x) AS list_transform([x], lambda #v: TRY(CASE WHEN internal_too_fine(#v) THEN NULL ELSE internal_as_decimal(#v) END))[1];
CREATE OR REPLACE TEMP MACRO try_numerics(x) AS list_transform(x, lambda #element: try_numeric(#element))`))
}()

// numericAt returns the number of tokens if they begin with the type NUMERIC or NUMERIC[] without a precision, or 0.
func numericAt(tokens []sqltext.Token) (n int, list bool) {
	switch {
	case len(tokens) == 0, !slices.Contains([]string{"numeric", "decimal", "dec"}, tokens[0].Name()), len(tokens) > 1 && tokens[1].Is("("):
		return 0, false
	case len(tokens) > 2 && tokens[1].Is("[") && tokens[2].Is("]"):
		return 3, true
	}
	return 1, false
}

// exactCasts replaces the casts to NUMERIC. A parameter that is cast gets that type, unless it has one.
func exactCasts(tokens []sqltext.Token, types []string) ([]sqltext.Token, error) {
	out := make([]sqltext.Token, 0, len(tokens))
	var opened []int // where in out the open brackets are
	copied := 0      // tokens; casts of casts would take quadratic time
	for i := 0; i < len(tokens); i++ {
		t := tokens[i]
		n, list := numericAt(tokens[i+1:])
		begin, operand, function := 0, out[:0], "to_numeric" // the cast replaces out[begin:]
		switch last := len(opened) - 1; {
		case t.Is("("):
			opened = append(opened, len(out))
		case t.Is(")") && last >= 0:
			opened = opened[:last]
		case t.Is("::") && n > 0:
			begin = sqlshape.Operand(out)
			operand = out[begin:]
		case t.Is("as") && n > 0 && last >= 0 && opened[last] > 0 && i+n+1 < len(tokens) && tokens[i+n+1].Is(")"):
			if begin = opened[last] - 1; out[begin].Is("try_cast") {
				function = "try_numeric"
			} else if !out[begin].Is("cast") {
				break
			}
			operand, opened, n = out[begin+2:], opened[:last], n+1
		case t.Kind == sqltext.String && i > 0: // as in NUMERIC '1.5'
			if k, _ := numericAt(out[len(out)-1:]); k > 0 {
				begin, operand, n, list = len(out)-1, tokens[i:i+1], 0, false
			}
		}
		if len(operand) == 0 {
			out = append(out, t)
			continue
		}
		cast, err := exactCast(function, operand, list, types)
		if err != nil {
			return nil, err
		}
		cast[0].Space = out[begin].Space + " "
		out, i = append(out[:begin], cast...), i+n
		if copied += len(operand); copied > 4*TextBytesMax {
			return nil, ErrLong
		}
	}
	return out, nil
}

// exactCast returns the expression that casts an operand to NUMERIC, or to a list of them.
func exactCast(function string, operand []sqltext.Token, list bool, types []string) ([]sqltext.Token, error) {
	sqlType, value := numeric, operand
	if list {
		function, sqlType = function+"s", numeric+"[]"
	}
	for len(value) > 2 && value[0].Is("(") && value[len(value)-1].Is(")") {
		value = value[1 : len(value)-1]
	}
	if len(value) == 1 {
		t := value[0]
		if i := parameterIndex(t, len(types)); i >= 0 && (types[i] == "" || types[i] == sqlType) {
			types[i] = sqlType
			return []sqltext.Token{t}, nil
		}
		f, err := fit(strings.Trim(t.Text, "'"), list)
		switch {
		case t.Is("null"):
			return sqltext.Tokens("CAST(NULL AS " + sized(sqlType, 0) + ")"), nil
		case t.Kind != sqltext.String && t.Kind != sqltext.Number:
		case err != nil:
			return nil, err
		case f.sqlType != "":
			return f.tokens(), nil
		}
	}
	call := slices.Concat(sqltext.Tokens(function+"("), operand, sqltext.Tokens(")"))
	call[2].Space = ""
	return call, nil
}

func (f fitted) tokens() []sqltext.Token {
	return sqltext.Tokens("CAST(" + quote(f.text) + " AS " + f.sqlType + ")")
}

// sized returns a type with DECIMAL in place of numeric.
func sized(sqlType string, scale int) string {
	if rest, ok := strings.CutPrefix(sqlType, numeric); ok && !strings.HasPrefix(rest, "(") {
		return decimalType(digitsMin+scale, scale) + rest
	}
	return sqlType
}

// exactStrings gives strings such as '1.5' a decimal type where they stand for numbers. Drivers that put parameters
// into the text write them so.
func (c *Conn) exactStrings(ctx context.Context, tokens []sqltext.Token, types []string) []sqltext.Token {
	n := &inference{Conn: c, tokens: slices.Clone(tokens), types: types}
	cast := func(at int) {
		f, _ := fit(strings.Trim(tokens[at].Text, "'"), false)
		n.tokens[at].Text = " " + sqltext.Join(f.tokens())
	}
	var asked []int
	for at := 1; at < len(tokens); at++ {
		t, before, near := tokens[at], tokens[at-1], tokens[at-1:min(at+2, len(tokens))]
		typed := before.Kind != sqltext.Symbol && !sqlshape.BeginsValue(before) || has(near, "::") || before.Is("(") && has(near, "as")
		if t.Kind != sqltext.String || typed {
			continue
		}
		switch f, err := fit(strings.Trim(t.Text, "'"), false); {
		case err != nil || f.whole || !strings.HasPrefix(f.sqlType, "DECIMAL"):
		case has(near, "+", "-", "*", "/", "//", "%"):
			cast(at)
		default:
			asked = append(asked, at)
		}
	}
	found := make(map[int]string)
	n.typesAt(ctx, asked, found)
	for at, sqlType := range found {
		if isExactNumber(sqlType) {
			cast(at)
		}
	}
	return n.tokens
}

// has reports whether one of the tokens is one of some keywords or symbols.
func has(tokens []sqltext.Token, words ...string) bool {
	return slices.ContainsFunc(tokens, func(t sqltext.Token) bool { return slices.ContainsFunc(words, t.Is) })
}

func isInteger(sqlType string) bool {
	return strings.HasSuffix(sqlType, "INT") || strings.HasSuffix(sqlType, "INTEGER")
}

func isExactNumber(sqlType string) bool { return sqlType == numeric || isInteger(sqlType) }
