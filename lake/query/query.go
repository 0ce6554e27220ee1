package query

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"regexp"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// ErrReadOnly means that a statement is not a query.
var ErrReadOnly = errors.New("only queries are answered: SELECT, WITH, FROM, VALUES, DESCRIBE, SHOW, SUMMARIZE or EXPLAIN")

// writing matches parts of a query that can write files or tables. These are COPY, as in
// WITH a AS (COPY … TO …), functions that create tables, and functions that run a string
// as SQL or keep it for later, which may assemble any of this from pieces. It also searches strings and
// comments, so that it does not depend on where DuckDB sees them end. DuckDB has many kinds of quotes and spaces, so
// the pattern allows any characters except word characters and commas between a function's name and its arguments.
var writing = regexp.MustCompile(`(?i)\b(copy|json_execute_serialized_sql|dbgen|dsdgen|enable_profiling|force_checkpoint|\w+_external_resource(_type)?)\b|\bquery[^\w,]*(\(|/\*|--)`)

// refuseWriting returns an error for a text that may write.
func refuseWriting(text string) error {
	if word := writing.FindString(text); word != "" {
		return fmt.Errorf("%w; leave out %q, also in strings and comments", ErrReadOnly, word)
	}
	return nil
}

// Query runs one query over the newest cut. The caller closes the rows.
func (s *Session) Query(ctx context.Context, query string, args ...any) (*sql.Rows, error) {
	if err := s.open(ctx, query); err != nil {
		return nil, err
	}
	if err := s.check(ctx, query); err != nil {
		return nil, err
	}
	tokens := sqltext.Tokens(query)
	chooseViews(tokens)
	castDataAsJSON(tokens)
	query, err := s.unrounded(ctx, sqltext.Join(tokens), nil)
	if err != nil {
		return nil, err
	}
	if err := s.show(ctx, query); err != nil {
		return nil, err
	}
	end, err := s.begin(ctx, query)
	if err != nil {
		return nil, err
	}
	defer end() // duckdb-go collects all rows at once
	rows, err := s.conn.QueryContext(ctx, query, args...)
	return rows, translated(err)
}

// open makes the session see the newest cuts that a query needs.
func (s *Session) open(ctx context.Context, query string) error {
	if len(query) > TextBytesMax {
		return ErrLong
	}
	if err := refuseWriting(query); err != nil {
		return err
	}
	return s.moveTo(ctx, nil, query)
}

// check returns an error unless the text is exactly one query.
func (s *Session) check(ctx context.Context, query string) error {
	if len(query) > TextBytesMax {
		return ErrLong
	}
	if err := refuseWriting(query); err != nil {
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
