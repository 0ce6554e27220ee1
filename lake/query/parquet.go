package query

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
)

// WriteParquet writes the result of a query to a Parquet file and returns its number of
// rows. It replaces an existing file.
func (e *Engine) WriteParquet(ctx context.Context, query, path string) (rows int64, err error) {
	s, err := e.Session(ctx)
	if err != nil {
		return 0, err
	}
	defer s.Close()
	tokens, err := s.open(ctx, query)
	if err == nil {
		tokens, err = e.rewritten(ctx, tokens)
	}
	if err == nil {
		tokens, err = exactCasts(tokens, nil)
	}
	if err == nil {
		query, err = s.ready(ctx, tokens)
	}
	if err != nil {
		return 0, err
	}
	return withRecall(&s.window, func() (int64, error) { return s.writeParquet(ctx, query, path) })
}

func (s *Session) writeParquet(ctx context.Context, query, path string) (rows int64, _ error) {
	end, err := s.begin(ctx, query)
	if err != nil {
		return 0, err
	}
	defer end()
	// DuckDB may write only to the engine's directory.
	made := filepath.Join(s.engine.dir, "answer.parquet")
	defer os.Remove(made) //nolint:errcheck // it is gone if all went well
	query = strings.TrimRight(strings.TrimSpace(query), ";")
	if query, err = s.withColumnNames(ctx, query); err != nil {
		return 0, err
	}
	result, err := s.conn.ExecContext(ctx, fmt.Sprintf("COPY (%s\n) TO %s (FORMAT parquet, COMPRESSION zstd)", query, quote(made)))
	if err != nil {
		return 0, translated(err)
	}
	if rows, err = result.RowsAffected(); err != nil {
		return 0, err
	}
	return rows, move(made, path)
}

// move moves a file, even to another file system.
func move(from, to string) error {
	if os.Rename(from, to) == nil {
		return nil
	}
	in, err := os.Open(from)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.Create(to)
	if err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return errors.Join(err, out.Close())
}
