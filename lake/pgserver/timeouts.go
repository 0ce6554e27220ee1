package pgserver

import (
	"strconv"
	"time"
)

const (
	idleTimeout            = "idle_session_timeout"
	idleTransactionTimeout = "idle_in_transaction_session_timeout"
	lockTimeout            = "lock_timeout" // it never expires, because no statement waits for a lock
)

var (
	errIdle            = &failure{code: "57P05", message: "the connection was idle for too long"}
	errIdleTransaction = &failure{code: "25P03", message: "the connection was idle in a transaction for too long"}
)

// patience returns how long the session waits for the next message, and what it reports afterwards.
func (c *session) patience() (time.Duration, *failure) {
	name, expired := idleTimeout, errIdle
	if c.state != idle {
		name, expired = idleTransactionTimeout, errIdleTransaction
	}
	own, _ := parseDuration(c.settings.get(name)) // setDuration has checked it
	if own == 0 || !c.isReady {
		return c.server.config.IdleTimeout, errIdle
	}
	return own, expired
}

// setDuration sets one of the timeouts. A session cannot exceed the server's bounds.
func (s *settings) setDuration(name, value string) error {
	d, err := parseDuration(value)
	if err != nil || d < 0 {
		return &failure{code: invalidValue, message: name + " can not be " + quoteName(value), hint: "Give milliseconds, or a text such as '30s' or '5min'."}
	}
	switch name {
	case "statement_timeout":
		s.setTimeout(d)
	case lockTimeout:
		s.put(name, formatDuration(d))
	default:
		s.put(name, formatDuration(min(d, s.config.IdleTimeout)))
	}
	return nil
}

// formatDuration writes a duration as PostgreSQL does, in its largest whole unit.
func formatDuration(d time.Duration) string {
	d = d.Round(time.Millisecond)
	for _, name := range []string{"d", "h", "min", "s", "ms"} {
		if unit := durationUnits[name]; d > 0 && d%unit == 0 {
			return strconv.FormatInt(int64(d/unit), 10) + name
		}
	}
	return "0"
}
