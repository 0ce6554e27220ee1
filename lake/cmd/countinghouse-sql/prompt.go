package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/peterh/liner"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/lake/query"
)

// prompt reads and runs queries until the input ends. A query ends with a semicolon.
func (a *asker) prompt(ctx context.Context) error {
	words, err := a.words(ctx)
	if err != nil {
		return err
	}
	l := liner.NewLiner()
	defer l.Close()
	l.SetCtrlCAborts(true)
	l.SetMultiLineMode(true)
	l.SetWordCompleter(func(line string, at int) (head string, found []string, tail string) { return complete(words, line, at) })
	l.SetTabCompletionStyle(liner.TabPrints)
	history := historyFile()
	if f, err := os.Open(history); err == nil {
		_, _ = l.ReadHistory(f)
		f.Close()
	}
	defer func() {
		if f, err := os.OpenFile(history, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600); err == nil {
			_, _ = l.WriteHistory(f)
			f.Close()
		}
	}()
	fmt.Fprintln(a.errors, "A query ends with a semicolon. Tab completes names, help lists what there is, exit ends.")
	for typed := ""; ; {
		mark := "> "
		if typed != "" {
			mark = "… "
		}
		line, err := l.Prompt(mark)
		switch {
		case errors.Is(err, liner.ErrPromptAborted):
			typed = ""
			continue
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		}
		if typed == "" {
			switch strings.ToLower(strings.Trim(line, " ;")) {
			case "exit", "quit", `\q`:
				return nil
			case "help", `\?`, `\d`, `\h`:
				fmt.Fprintln(a.errors, contents)
				continue
			}
		}
		if typed += line + "\n"; !strings.HasSuffix(strings.TrimSpace(line), ";") {
			if strings.TrimSpace(typed) == "" {
				typed = ""
			}
			continue
		}
		l.AppendHistory(strings.Join(strings.Fields(typed), " "))
		began := time.Now()
		if err := a.all(ctx, typed); err != nil {
			fmt.Fprintln(a.errors, output.Visible(err.Error()))
		} else {
			fmt.Fprintf(a.errors, "(%.2f s)\n", time.Since(began).Seconds())
		}
		typed = ""
	}
}

// historyFile returns the file for past queries, following the XDG base directories.
func historyFile() string {
	dir := os.Getenv("XDG_STATE_HOME")
	if dir == "" {
		home, _ := os.UserHomeDir()
		dir = filepath.Join(home, ".local", "state")
	}
	_ = os.MkdirAll(filepath.Join(dir, "countinghouse"), 0o700)
	return filepath.Join(dir, "countinghouse", "sql-history")
}

var keywords = []string{
	"select", "from", "where", "group by", "order by", "limit", "having", "join", "using", "union all", "with", "describe", "summarize", "show tables", "explain analyze",
	"bars(", "daily_bars(", "orders_at(", "book_at(", "positions_at(", "balances_at(", "assets_at(", "find_order(", "order_life(", "statement(",
	"count(*)", "sum(", "min(", "max(", "avg(", "time_bucket(",
}

// namesSQL lists the tables as a statement must name them, and their columns.
const namesSQL = `SELECT DISTINCT unnest([if(r.schema_name = '` + query.PublicSchema + `', name, r.schema_name || '.' || name), column_name])
  FROM (` + query.RelationsSQL + `) r JOIN duckdb_columns() ON table_oid = view_oid`

// words returns the words for completion: keywords, tables and columns.
func (a *asker) words(ctx context.Context) ([]string, error) {
	statement, err := a.conn.Prepare(ctx, namesSQL, nil)
	if err != nil {
		return nil, err
	}
	r, err := a.conn.Run(ctx, statement, nil)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	words := slices.Clone(keywords)
	err = eachRow(r, "", func(values []string) error {
		words = append(words, strings.Clone(values[0]))
		return nil
	})
	slices.Sort(words)
	return slices.Compact(words), err
}

// complete returns the words that begin with the text before the cursor.
func complete(words []string, line string, at int) (head string, found []string, tail string) {
	begin := strings.LastIndexAny(line[:at], " (,=<>+-*/'") + 1
	typed := strings.ToLower(line[begin:at])
	if typed == "" {
		return line[:at], nil, line[at:]
	}
	for _, w := range words {
		if strings.HasPrefix(w, typed) {
			found = append(found, w)
		}
	}
	return line[:begin], found, line[at:]
}
