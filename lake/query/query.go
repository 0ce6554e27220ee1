package query

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// ErrReadOnly means that a statement is not a query.
var ErrReadOnly = errors.New("only queries are answered: SELECT, WITH, FROM, VALUES, DESCRIBE, SHOW, SUMMARIZE or EXPLAIN")

// writingFunctions create tables, write files, or run a string as SQL or keep it for later. That string may be assembled from pieces.
const writingFunctions = `json_execute_serialized_sql|dbgen|dsdgen|enable_profiling|force_checkpoint|\w+_external_resource(_type)?`

var (
	// mayWrite matches these functions, the function query, and COPY, as in WITH a AS (COPY … TO …). It also searches
	// strings and comments, so that it does not depend on where DuckDB sees them end. DuckDB has many kinds of quotes and spaces, so
	// the pattern allows any characters except word characters and commas between a function's name and its arguments.
	mayWrite = regexp.MustCompile(`(?i)\b(copy|` + writingFunctions + `)\b|\bquery[^\w,]*(\(|/\*|--)`)
	// writes matches them in DuckDB's parse tree, as JSON. Within a string there, each quote follows a backslash.
	writes = regexp.MustCompile(`(?i)"type":"\w*copy|"function_name":"(query|` + writingFunctions + `)"`)
)

// refuseWriting returns an error for a text that may write.
func (w *window) refuseWriting(ctx context.Context, text string) error {
	if !mayWrite.MatchString(text) {
		return nil
	}
	if inner, isExplain := explained(text); isExplain {
		text = inner
	}
	tree, err := w.text(ctx, "SELECT json_serialize_sql($1::VARCHAR)::VARCHAR", text)
	if err != nil {
		return err
	}
	if strings.HasPrefix(tree, `{"error":false`) && !writes.MatchString(tree) {
		return nil
	}
	var failure struct {
		Type    string `json:"error_type"`
		Message string `json:"error_message"`
	}
	_ = json.Unmarshal([]byte(tree), &failure) // the text is refused either way
	if failure.Type == "parser" && !changes(text) {
		return newError("Parser Error: " + failure.Message)
	}
	return ErrReadOnly
}

// SyntaxError is what DuckDB's parser says about a text.
type SyntaxError struct {
	Message string `json:"error_message"`
	Offset  int    `json:"position,string"` // in bytes
}

// SyntaxErrorIn returns the first syntax error of a text, if the parser knows its place.
func (c *Conn) SyntaxErrorIn(ctx context.Context, text string) (e SyntaxError, isFound bool) {
	e.Offset = -1
	tree, err := c.text(ctx, "SELECT json_serialize_sql($1::VARCHAR)::VARCHAR", text)
	if err == nil {
		err = json.Unmarshal([]byte(tree), &e)
	}
	return e, err == nil && 0 <= e.Offset && e.Offset <= len(text)
}

// Query runs one query over the newest cut. The caller closes the rows.
func (s *Session) Query(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	tokens, err := s.open(ctx, query)
	if err != nil {
		return nil, err
	}
	if query, err = s.ready(ctx, tokens); err != nil {
		return nil, err
	}
	return withRecall(&s.window, func() (*sql.Rows, error) {
		end, err := s.begin(ctx, query)
		if err != nil {
			return nil, err
		}
		defer end() // duckdb-go collects all rows at once
		text, values := query, args
		if isSelect(query) {
			text, values = boundOnce(len(args)), append(slices.Clip(args), query)
		}
		rows, err := s.conn.QueryContext(ctx, text, values...)
		return rows, translated(err)
	})
}

// open makes the session see the newest cuts that a query needs. It returns the query with the names of the session's views.
func (s *Session) open(ctx context.Context, query string) ([]sqltext.Token, error) {
	if len(query) > TextBytesMax {
		return nil, ErrLong
	}
	if err := s.refuseWriting(ctx, query); err != nil {
		return nil, err
	}
	tokens, err := inSchemas(searchPath(ctx), sqltext.Tokens(query))
	if err != nil {
		return nil, err
	}
	quoteIDs(tokens)
	return tokens, s.moveTo(ctx, nil, sqltext.Join(tokens))
}

// ready returns the text to run for the result of open, and defines what it names.
func (s *Session) ready(ctx context.Context, tokens []sqltext.Token) (query string, err error) {
	chooseViews(tokens)
	castDataAsJSON(tokens)
	query = sqltext.Join(tokens)
	if err := s.check(ctx, query); err != nil {
		return "", err
	}
	return s.runnable(ctx, query, nil)
}

// check returns an error unless the text is exactly one query.
func (s *Session) check(ctx context.Context, query string) error {
	if len(query) > TextBytesMax {
		return ErrLong
	}
	if err := s.refuseWriting(ctx, query); err != nil {
		return err
	}
	// The parser writes out only SELECT statements, and is much quicker than the binder.
	selects, err := s.text(ctx, "SELECT coalesce(json_array_length(json_serialize_sql($1::VARCHAR), 'statements'), 0)::VARCHAR", query)
	if err != nil || selects == "1" {
		return err
	}
	if err := s.show(ctx, query); err != nil {
		return err
	}
	return s.conn.Raw(func(raw any) error {
		c, ok := raw.(*duckdb.Conn)
		if !ok {
			return fmt.Errorf("unknown connection %T", raw)
		}
		st, err := c.Prepare(query)
		if err != nil {
			return err
		}
		defer st.Close()
		kind, err := st.(*duckdb.Stmt).StatementType()
		if err != nil {
			return err
		}
		switch kind {
		case duckdb.STATEMENT_TYPE_SELECT, duckdb.STATEMENT_TYPE_RELATION, duckdb.STATEMENT_TYPE_CALL:
			return nil
		}
		return errNoQuery(query)
	})
}
