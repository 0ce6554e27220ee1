package pgserver

import (
	"slices"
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
		return &command{tag: "DISCARD " + strings.ToUpper(word(1)), run: func() error {
			clear(c.statements)
			c.settings.reset("all")
			if word(1) == "all" {
				c.closeEveryPortal()
			}
			return nil
		}}, nil
	case "deallocate":
		name := word(len(tokens) - 1)
		return &command{tag: "DEALLOCATE", run: func() error {
			if name == "all" {
				clear(c.statements)
			}
			delete(c.statements, name)
			return nil
		}}, nil
	case "reset":
		return &command{tag: "RESET", run: func() error { c.settings.reset(word(1)); return nil }}, nil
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

// set parses the tokens after SET: SESSION or LOCAL, a name, TO or =, and a value.
func (c *session) set(tokens []sqltext.Token) (*command, error) {
	local := len(tokens) > 0 && tokens[0].Is("local")
	if local || len(tokens) > 0 && tokens[0].Is("session") {
		tokens = tokens[1:]
	}
	nothing := &command{tag: "SET"}
	if len(tokens) < 2 {
		return nil, &failure{code: syntaxError, message: "SET needs a name and a value"}
	}
	name, value := tokens[0].Name(), tokens[1:]
	switch name {
	case "transaction":
		return &command{tag: "SET", run: func() error { return c.setLevel(isolation, levelIn(tokens)) }}, nil
	case "characteristics":
		return &command{tag: "SET", run: func() error { return c.setLevel(defaultIsolation, levelIn(tokens)) }}, nil
	case "authorization", "role", "constraints":
		return nothing, nil // they have no effect here
	case "time": // SET TIME ZONE
		name, value = "timezone", tokens[2:]
	case "names":
		name = "client_encoding"
	}
	if len(value) > 0 && (value[0].Is("=") || value[0].Is("to")) {
		value = value[1:]
	}
	if strings.EqualFold(name, "timezone") {
		return &command{tag: "SET", run: func() error { return c.settings.setFor(local, name, zoneText(value)) }}, nil
	}
	var parts []string
	for _, t := range value {
		if t.Is(",") {
			continue
		}
		parts = append(parts, plain(t))
	}
	text := strings.Join(parts, ", ")
	return &command{tag: "SET", run: func() error {
		before := c.settings.get(name)
		if strings.EqualFold(text, "default") {
			c.settings.reset(name)
		} else if err := c.settings.setFor(local && c.state != idle, name, text); err != nil {
			return err
		}
		i := slices.IndexFunc(reportedSettings, func(s string) bool { return strings.EqualFold(s, name) })
		if after := c.settings.get(name); i >= 0 && after != before {
			c.backend.Send(&pgproto3.ParameterStatus{Name: reportedSettings[i], Value: after})
		}
		if hint := fixedSettings[name]; hint != "" && !strings.EqualFold(text, c.settings.get(name)) {
			c.backend.Send(&pgproto3.NoticeResponse{
				Severity: "WARNING", SeverityUnlocalized: "WARNING", Code: "01000", Message: name + " stays " + c.settings.get(name), Hint: hint,
			})
		}
		return nil
	}}, nil
}

func plain(t sqltext.Token) string {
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
	words := make([]string, len(tokens))
	for i, t := range tokens {
		words[i] = t.Name()
	}
	name := strings.Join(words, " ")
	switch name {
	case "all":
		return &command{tag: "SHOW", columns: text("name", "setting", "description"), rows: func() (rows [][]string) {
			for _, name := range c.settings.names() {
				rows = append(rows, []string{name, c.settings.get(name), ""})
			}
			return rows
		}}
	case "transaction isolation level":
		name = "transaction_isolation"
	case "time zone":
		name = "timezone"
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
