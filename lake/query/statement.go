package query

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/tables"
)

// Column is a column of a result.
type Column struct {
	Name string
	Type *Type
}

// Statement is a checked query. It holds no resources and can run on every connection of
// its engine.
type Statement struct {
	Columns []Column
	// Parameters are the types of $1, $2 and so on.
	Parameters []*Type

	text string
}

// TextBytesMax bounds the text of a statement, because no limit of time or memory applies while it is split into tokens.
// The tokens take up to 40 times as much memory.
const TextBytesMax = 256 << 10

// ErrLong means that a statement's text exceeds TextBytesMax.
var ErrLong = fmt.Errorf("the statement has more than %d bytes: pass long lists as parameters", TextBytesMax)

// Prepare checks a query and determines its columns and parameters. types are the SQL
// types of the parameters. Missing and empty ones are inferred. A question mark stands
// for the next parameter.
func (c *Conn) Prepare(ctx context.Context, text string, types []string) (*Statement, error) {
	if len(text) > TextBytesMax {
		return nil, ErrLong
	}
	if c.seen == nil {
		if err := c.refresh(ctx); err != nil {
			return nil, err
		}
	}
	tokens := sqltext.Tokens(text)
	if err := checkClientIDs(tokens); err != nil {
		return nil, err
	}
	count := numberParameters(tokens)
	types = append(make([]string, 0, count), types...)
	for len(types) < count {
		types = append(types, "")
	}
	if len(types) > count {
		types = types[:count]
	}
	announced := typeArguments(tokens, types)
	chooseViews(tokens)
	c.typeLists(ctx, tokens, types)
	var unknown []int
	err := c.prepared(ctx, castParameters(tokens, types), func(p bindings.PreparedStatement) (err error) {
		for i := range types {
			if types[i] != "" {
				continue
			}
			if types[i], err = parameterType(p, i); err != nil {
				return err
			}
			if types[i] == "" {
				unknown = append(unknown, i)
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	var first error
	for _, guess := range guesses {
		for _, i := range unknown {
			types[i] = guess
		}
		s := &Statement{text: castParameters(tokens, types)}
		err := c.prepared(ctx, s.text, s.describe)
		if err == nil {
			for i, id := range announced {
				if i < len(s.Parameters) {
					s.Parameters[i] = &Type{ID: id}
				}
			}
			return s, nil
		}
		if first == nil {
			first = err
		}
		if len(unknown) == 0 {
			break
		}
	}
	return nil, first
}

// guesses are tried in this order for parameters whose type DuckDB cannot infer, as in
// "$1 || name", "price * $1" and "time - $1".
var guesses = []string{"VARCHAR", "DOUBLE", "INTERVAL"}

// numberParameters replaces question marks by numbered parameters and returns the highest
// number.
func numberParameters(tokens []sqltext.Token) (highest int) {
	for i := range tokens {
		t := &tokens[i]
		if t.Kind != sqltext.Parameter {
			continue
		}
		if t.Text == "?" {
			t.Text = "$" + strconv.Itoa(highest+1)
		}
		if n, err := strconv.Atoi(t.Text[1:]); err == nil {
			highest = max(highest, min(n, 1<<16))
		}
	}
	return highest
}

// castParameters adds casts to the parameters of a statement. All values are bound as
// text. Without casts DuckDB would compare them as text.
func castParameters(tokens []sqltext.Token, types []string) string {
	out := make([]sqltext.Token, len(tokens))
	for i, t := range tokens {
		if n := parameterIndex(t, len(types)); n >= 0 && types[n] != "" {
			t.Text = fmt.Sprintf("CAST(%s AS %s)", t.Text, types[n])
		}
		out[i] = t
	}
	return sqltext.Join(out)
}

// parameterType returns the type that DuckDB has inferred for a parameter, or "".
func parameterType(p bindings.PreparedStatement, i int) (string, error) {
	l := bindings.ParamLogicalType(p, bindings.IdxT(i+1))
	defer bindings.DestroyLogicalType(&l)
	if l.Ptr == nil {
		return "", nil // the statement does not use this number
	}
	switch bindings.GetTypeId(l) {
	case bindings.TypeInvalid, bindings.TypeSQLNull, bindings.TypeAny:
		return "", nil
	}
	t, err := typeOf(l)
	if err != nil {
		return "", fmt.Errorf("parameter $%d: %w", i+1, err)
	}
	if t.ID == bindings.TypeDecimal {
		// A value that is compared with a column may have more decimals than the column.
		return fmt.Sprintf("DECIMAL(38,%d)", tables.PriceDecimals), nil
	}
	return t.String(), nil
}

// prepared prepares a text, which must be one query, and calls f with the prepared
// statement.
func (c *Conn) prepared(ctx context.Context, text string, f func(bindings.PreparedStatement) error) error {
	if err := refuseWriting(text); err != nil {
		return err
	}
	return c.interruptible(ctx, func() error {
		var all bindings.ExtractedStatements
		defer bindings.DestroyExtracted(&all)
		switch n := bindings.ExtractStatements(c.conn, text, &all); {
		case n == 0 && bindings.ExtractStatementsError(all) != "":
			return newError(bindings.ExtractStatementsError(all))
		case n != 1:
			return fmt.Errorf("%d statements where one is expected", n)
		}
		var p bindings.PreparedStatement
		defer bindings.DestroyPrepare(&p)
		if bindings.PrepareExtractedStatement(c.conn, all, 0, &p) == bindings.StateError {
			if changes(text) {
				return ErrReadOnly // DuckDB's own error would talk about the views behind the tables
			}
			return newError(bindings.PrepareError(p))
		}
		switch t := bindings.PreparedStatementType(p); {
		case t == bindings.StatementTypeExplain && !c.explainsQuery(text), !isQuery(t):
			return ErrReadOnly
		}
		return f(p)
	})
}

// explainsQuery reports whether an EXPLAIN explains a query. This matters because EXPLAIN
// ANALYZE executes the statement.
func (c *Conn) explainsQuery(text string) bool {
	inner, ok := explained(text)
	if !ok {
		return false
	}
	var p bindings.PreparedStatement
	defer bindings.DestroyPrepare(&p)
	if bindings.Prepare(c.conn, inner, &p) == bindings.StateError {
		return false
	}
	t := bindings.PreparedStatementType(p)
	return t != bindings.StatementTypeExplain && isQuery(t)
}

// explaining splits an EXPLAIN into its options and its statement. It allows no quotes and only simple comments before
// the statement, so that DuckDB cannot see it begin elsewhere.
var explaining = regexp.MustCompile(`(?is)^(?:\s|--[^\r\n]*[\r\n]|/\*[^*/]*\*/)*explain\b\s*(?:analyze\b\s*)?(\([a-z_,\s]*\))?\s*(.*)$`)

// explained returns the statement that an EXPLAIN explains.
func explained(text string) (inner string, ok bool) {
	parts := explaining.FindStringSubmatch(text)
	if parts == nil {
		return "", false
	}
	return cmp.Or(parts[2], parts[1]), true // parentheses alone hold the statement
}

// changes reports whether a text begins like a statement that changes data or settings.
func changes(text string) bool {
	tokens := sqltext.Tokens(text)
	if len(tokens) == 0 {
		return false
	}
	switch tokens[0].Name() {
	case "insert", "update", "delete", "merge", "truncate", "create", "alter", "drop", "copy", "attach", "detach", "import", "export", "install", "load", "vacuum", "checkpoint":
		return true
	}
	return false
}

func isQuery(t bindings.StatementType) bool {
	switch t {
	case bindings.StatementTypeSelect, bindings.StatementTypeExplain, bindings.StatementTypeRelation, bindings.StatementTypeCall:
		return true
	}
	return false
}

func (s *Statement) describe(p bindings.PreparedStatement) error {
	for i := range bindings.NParams(p) {
		l := bindings.ParamLogicalType(p, i+1)
		t, err := typeOf(l)
		bindings.DestroyLogicalType(&l)
		if err != nil {
			return fmt.Errorf("parameter $%d: %w", i+1, err)
		}
		s.Parameters = append(s.Parameters, t)
	}
	for i := range bindings.PreparedStatementColumnCount(p) {
		l := bindings.PreparedStatementColumnLogicalType(p, i)
		t, err := typeOf(l)
		bindings.DestroyLogicalType(&l)
		name := bindings.PreparedStatementColumnName(p, i)
		if err != nil {
			return fmt.Errorf("column %s: %w", name, err)
		}
		s.Columns = append(s.Columns, Column{Name: name, Type: t})
	}
	return nil
}

// Run runs a statement over the newest cut. Each argument is a value as text, nil for
// null. ctx must last until the result is closed.
func (c *Conn) Run(ctx context.Context, s *Statement, args []*string) (*Result, error) {
	if len(args) != len(s.Parameters) {
		return nil, fmt.Errorf("%d values for %d parameters", len(args), len(s.Parameters))
	}
	if err := c.refresh(ctx); err != nil {
		return nil, err
	}
	fetching, cancel := context.WithCancel(ctx)
	end, err := c.begin(fetching, s.text, args...)
	r := &Result{conn: c, ctx: ctx, cancel: cancel, end: end}
	if err == nil {
		err = c.prepared(ctx, s.text, func(p bindings.PreparedStatement) error { return r.start(p, args) })
	}
	return r.started(err)
}

func (r *Result) start(p bindings.PreparedStatement, args []*string) error {
	for i, a := range args {
		if state := bind(p, bindings.IdxT(i+1), a); state == bindings.StateError {
			return newError(bindings.PrepareError(p))
		}
	}
	//nolint:staticcheck // There is no other way to a result that is not collected in memory.
	if bindings.PendingPreparedStreaming(p, &r.pending) == bindings.StateError {
		return newError(bindings.PendingError(r.pending))
	}
	if bindings.ExecutePending(r.pending, &r.result) == bindings.StateError {
		return newError(bindings.ResultError(&r.result))
	}
	return nil
}

// started returns the result with its columns, or closes it if its start has failed.
func (r *Result) started(err error) (*Result, error) {
	if err == nil {
		err = r.describe()
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

func bind(p bindings.PreparedStatement, i bindings.IdxT, value *string) bindings.State {
	if value == nil {
		return bindings.BindNull(p, i)
	}
	return bindings.BindVarcharLength(p, i, strings.Clone(*value), bindings.IdxT(len(*value)))
}
