package query

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query/internal/exact"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// mendedMax bounds outline.mended, which begins anew when it is full.
const mendedMax = 64

// unrounded returns a form of a query that rounds no decimal unasked, or an error that says what to write.
func (w *window) unrounded(ctx context.Context, query string, args []*string) (string, error) {
	tokens := withoutInLists(sqltext.Tokens(query))
	if _, isExplain := explained(query); isExplain || !mayRound(tokens) || w.engine.onlyLists(tokens) {
		return query, nil
	}
	if w.engine.Clusters == nil && w.seen == nil { // another connection has prepared the query
		if err := w.moveTo(ctx, nil, query); err != nil {
			return "", err
		}
	}
	if err := w.openOutline(ctx); err != nil {
		return "", err
	}
	o, key := w.outline, sha256.Sum256(fmt.Append(nil, slices.Sorted(maps.Keys(w.known())), query))
	if mended, found := o.mended[key]; found {
		return mended, nil
	}
	if err := w.sketch(ctx, query); err != nil {
		return "", err
	}
	needsValues := false // as round(x, $1) does
	mended, err := exact.Database{
		Text:   func(query, argument string) (string, error) { return o.text(ctx, query, argument) },
		Define: func(statement string) error { return w.sketch(ctx, statement) },
		Fillings: []func(string) string{withUnknownValues, func(text string) string {
			needsValues = true
			return withValues(text, args)
		}},
	}.Mend(query)
	if errors.As(err, new(exact.RoundingError)) {
		return "", newError("Out of Range Error: " + err.Error())
	}
	if err != nil || needsValues {
		return mended, err
	}
	if o.mended == nil || len(o.mended) == mendedMax {
		o.mended = make(map[[sha256.Size]byte]string)
	}
	o.mended[key] = mended
	return mended, nil
}

// unitingToken matches what can give two values one type, divide them or interpolate, without a comma in brackets.
var unitingToken = regexp.MustCompile(`(?i)^(union|intersect|except|case|any|some|values|using|natural|unpivot|pivot_longer|(list|array|map|struct)\w*|row|median|mad|fill|\w+_cont|aggregate|[\[{%]|//?)$`)

// mayRound spares plain queries the check.
func mayRound(tokens []sqltext.Token) bool {
	depth := 0
	for i, t := range tokens {
		next := tokens[i+1 : min(i+3, len(tokens))]
		switch {
		case t.Is("("):
			depth++
		case t.Is(")"):
			depth--
		case t.Is("in") && !slices.ContainsFunc(next, literal), t.Is("all") && has(next, "("), t.Is("from") && depth > 0:
			return true
		case t.Is(",") && depth > 0, unitingToken.MatchString(strings.Trim(t.Text, `"`)):
			return true
		}
	}
	return false
}

// withoutInLists leaves one constant of IN (1, 2, 3). DuckDB compares these exactly, and tools send thousands.
func withoutInLists(tokens []sqltext.Token) (out []sqltext.Token) {
	if has(tokens, "pivot", "pivot_wider", "unpivot", "pivot_longer") { // their lists name columns
		return tokens
	}
	for i := 0; i < len(tokens); i++ {
		out = append(out, tokens[i])
		opensList := i > 0 && tokens[i-1].Is("in") && tokens[i].Is("(")
		for opensList && i+3 < len(tokens) && literal(tokens[i+1]) && tokens[i+2].Is(",") && literal(tokens[i+3]) {
			i += 2
		}
	}
	return out
}

// onlyLists reports whether a query reads the catalog and no table. Tools send many of these, and their plans are large.
func (e *Engine) onlyLists(tokens []sqltext.Token) bool {
	var names []string
	for _, t := range tokens {
		names = append(names, wordsOf(t.Name())...)
	}
	return e.lists(names) && len(relationsIn(names)) == 0
}

// unknownValue is a text that the planner does not know.
const unknownValue = "random()::VARCHAR"

// withUnknownValues is withValues for a plan that holds for all values.
func withUnknownValues(text string) string {
	tokens := withoutInLists(sqltext.Tokens(text))
	for i, t := range tokens {
		if t.Kind == sqltext.Parameter {
			tokens[i].Text = unknownValue
		}
	}
	return sqltext.Join(tokens)
}

// unroundedColumns returns the columns with which a text of a statement runs.
func (c *Conn) unroundedColumns(ctx context.Context, s *Statement, text string, args []*string) ([]Column, error) {
	text, err := c.unrounded(ctx, text, args)
	if err != nil || text == s.text {
		return s.Columns, err
	}
	d, err := c.describer(ctx, text)
	if err != nil {
		return nil, err
	}
	columns, err := d.columns(ctx, text)
	s.name(columns)
	return columns, err
}

// name gives the columns of a mended or wrapped text the names that the statement's own text has.
func (s *Statement) name(columns []Column) {
	if len(columns) != len(s.Columns) {
		return
	}
	for i := range columns {
		columns[i].Name = s.Columns[i].Name
	}
}

// tooManyDigits matches DuckDB's errors for a value that the widest decimal cannot hold.
var tooManyDigits = regexp.MustCompile(`^[\w ]+Error: (Casting value|Could not cast value|Overflow in).*DECIMAL\(38`)

const digitsHint = "A decimal has 38 digits, with its decimals. Give the finer value fewer, as in round(x, 8), or compute with x::float8."
