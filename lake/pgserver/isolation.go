package pgserver

import (
	"context"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

const isolation, defaultIsolation = "transaction_isolation", "default_transaction_isolation"

// levelIn returns the isolation level that a statement names, or "".
func levelIn(tokens []sqltext.Token) string {
	i := slices.IndexFunc(tokens, func(t sqltext.Token) bool { return t.Is("level") })
	switch {
	case i < 0 || i+1 == len(tokens):
		return ""
	case tokens[i+1].Is("serializable") || i+2 == len(tokens):
		return tokens[i+1].Name()
	}
	return tokens[i+1].Name() + " " + tokens[i+2].Name()
}

func isLevel(level string) bool {
	return slices.Contains([]string{"read uncommitted", "read committed", "repeatable read", "serializable"}, strings.ToLower(level))
}

func noLevel(level string) error {
	return &failure{code: invalidValue, message: "there is no isolation level " + quoteName(level)}
}

// setLevel sets isolation or defaultIsolation, unless level is empty.
func (c *session) setLevel(name, level string) error {
	if level == "" {
		return nil
	}
	return c.change(change{name: name, value: level})
}

// pin returns the state that the transaction reads, or nil if each statement reads the newest. Nobody writes, so one state
// is serializable too.
func (c *session) pin(ctx context.Context) (_ *query.Pinned, err error) {
	level := strings.ToLower(c.settings.get(isolation))
	if c.pinned == nil && c.state != idle && (level == "repeatable read" || level == "serializable") {
		c.pinned, err = c.server.engine.Pin(ctx)
	}
	return c.pinned, err
}

// unpin ends a transaction's state and level.
func (c *session) unpin() {
	if c.pinned != nil {
		c.pinned.Release()
	}
	c.pinned = nil
	c.settings.put(isolation, c.settings.get(defaultIsolation))
}
