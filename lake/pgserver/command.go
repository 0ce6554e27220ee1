package pgserver

import (
	"strings"

	bindings "github.com/duckdb/duckdb-go-bindings"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

// command is a statement about the session. The engine does not see it.
type command struct {
	tag     string
	ends    bool // it ends a transaction, even a failed one
	columns []query.Column
	formats []int16 // of the columns
	run     func() error
	fetch   func(formats []int16) error // in place of run; formats are those that the client has bound
	// cursor is set for DECLARE, whose parameters are those of its query.
	cursor *cursor
	rows   func() [][]string
}

// commandOf returns the command for a statement, or nil if the engine must run it.
func (c *session) commandOf(tokens []sqltext.Token) (*command, error) {
	word := func(i int) string {
		if i < len(tokens) {
			return tokens[i].Name()
		}
		return ""
	}
	if len(tokens) == 3 && word(1) == "prepared" && tokens[2].Kind == sqltext.String {
		return nil, &failure{code: featureNotSupported, message: "there are no prepared transactions"}
	}
	switch first := word(0); first {
	case "begin", "start":
		return &command{tag: "BEGIN", run: func() error {
			c.enter(inTransaction, false)
			return c.setLevel(isolation, levelIn(tokens))
		}}, nil
	case "commit", "end":
		return c.chained(c.commit(), tokens), nil
	case "rollback", "abort":
		if word(1) == "to" || word(2) == "to" {
			return &command{tag: "ROLLBACK", ends: true, run: func() error { return c.rollBackTo(word(len(tokens) - 1)) }}, nil
		}
		return c.chained(c.rollBack(), tokens), nil
	case "declare":
		return declare(tokens[1:])
	case "fetch", "move":
		return c.fetch(strings.ToUpper(first), tokens[1:])
	case "close":
		return c.closeCursors(tokens[1:])
	case "prepare", "execute":
		return nil, &failure{code: featureNotSupported, message: strings.ToUpper(first) + " is not supported", hint: "Drivers prepare statements without it."}
	case "savepoint":
		return &command{tag: "SAVEPOINT", run: func() error { return c.save(word(1)) }}, nil
	case "release":
		return &command{tag: "RELEASE", run: func() error { return c.forget(word(len(tokens) - 1)) }}, nil
	case "unlisten":
		return &command{tag: "UNLISTEN"}, nil
	case "discard":
		return c.discard(word(1))
	case "deallocate":
		return c.deallocate(tokens[len(tokens)-1]), nil
	case "reset":
		return c.reset(tokens[1:])
	case "set":
		return c.set(tokens[1:])
	case "show":
		return c.show(tokens[1:]), nil
	case "insert", "update", "delete", "merge", "create", "alter", "drop", "truncate", "grant", "revoke", "comment", "vacuum", "analyze",
		"refresh", "reindex", "lock", "call", "do":
		return nil, errReadOnly // DuckDB might report another error first
	}
	return nil, nil
}

func (c *session) rollBack() *command {
	return &command{tag: "ROLLBACK", ends: true, run: func() error { c.enter(idle, false); return nil }}
}

// chained begins another transaction of the same level after a statement that ends with AND CHAIN.
func (c *session) chained(k *command, tokens []sqltext.Token) *command {
	if n := len(tokens); n < 3 || !tokens[n-2].Is("and") || !tokens[n-1].Is("chain") {
		return k
	}
	end := k.run
	k.run = func() error {
		if c.state == idle {
			return errNoTransaction
		}
		level := c.settings.get(isolation)
		if err := end(); err != nil {
			return err
		}
		c.enter(inTransaction, false)
		return c.setLevel(isolation, level)
	}
	return k
}

// commit ends a transaction. One that has failed is rolled back.
func (c *session) commit() *command {
	k := &command{ends: true}
	k.run = func() error {
		if k.tag = "COMMIT"; c.state == failed {
			k.tag = "ROLLBACK"
		}
		c.enter(idle, c.state != failed)
		return nil
	}
	return k
}

func (c *session) discard(what string) (*command, error) {
	switch what {
	case "temp", "temporary":
		return &command{tag: "DISCARD TEMP"}, nil
	case "plans", "sequences":
		return &command{tag: "DISCARD " + strings.ToUpper(what)}, nil
	case "all":
		return &command{tag: "DISCARD ALL", run: func() error {
			if c.state != idle {
				return &failure{code: activeTransaction, message: "DISCARD ALL cannot run in a transaction"}
			}
			clear(c.statements)
			c.closeEveryPortal()
			c.settings.resetAll()
			c.enter(idle, true)
			return nil
		}}, nil
	}
	return nil, &failure{code: syntaxError, message: "DISCARD needs ALL, PLANS, SEQUENCES or TEMP"}
}

func (c *session) deallocate(name sqltext.Token) *command {
	if name.Is("all") {
		return &command{tag: "DEALLOCATE ALL", run: func() error { clear(c.statements); return nil }}
	}
	return &command{tag: "DEALLOCATE", run: func() error {
		_, err := c.statement(name.Name())
		delete(c.statements, name.Name())
		return err
	}}
}

func plain(t sqltext.Token) string {
	if text, isEscaped := cutEscaped(t.Text); isEscaped {
		return unescape(text)
	}
	if t.Kind == sqltext.String {
		return strings.ReplaceAll(strings.TrimSuffix(strings.TrimPrefix(t.Text, "'"), "'"), "''", "'")
	}
	if t.Kind == sqltext.Quoted {
		return t.Name()
	}
	return t.Text
}

// show handles SHOW for settings. It returns nil for others, such as SHOW TABLES, which
// DuckDB runs.
func (c *session) show(tokens []sqltext.Token) *command {
	text := func(names ...string) (columns []query.Column) {
		for _, name := range names {
			columns = append(columns, query.Column{Name: name, Type: &query.Type{ID: bindings.TypeVarchar}})
		}
		return columns
	}
	name, rest := settingName(tokens)
	if len(rest) > 0 {
		return nil
	}
	if name == "all" {
		return &command{tag: "SHOW", columns: text("name", "setting", "description"), rows: func() (rows [][]string) {
			for _, name := range c.settings.names() {
				rows = append(rows, []string{name, c.settings.get(name), ""})
			}
			return rows
		}}
	}
	if _, known := c.settings.values[name]; !known {
		return nil
	}
	return &command{tag: "SHOW", columns: text(name), rows: func() [][]string { return [][]string{{c.settings.get(name)}} }}
}

func (c *session) runCommand(k *command, formats []int16) error {
	if c.state == failed && !k.ends {
		return errFailed
	}
	if k.run != nil {
		if err := k.run(); err != nil {
			return err
		}
	}
	if k.fetch != nil {
		if err := k.fetch(formats); err != nil {
			return err
		}
	}
	if k.rows != nil {
		for _, row := range k.rows() {
			values := make([][]byte, len(row))
			for i, v := range row {
				values[i] = []byte(v)
			}
			c.backend.Send(&pgproto3.DataRow{Values: values})
		}
	}
	c.backend.Send(&pgproto3.CommandComplete{CommandTag: []byte(k.tag)})
	return nil
}
