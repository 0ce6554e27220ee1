package pgserver

// The system views whose rows are the server's own state. Their macros in catalog.sql call back, as those of setconfig.go do.

import (
	"encoding/json"
	"maps"
	"net"
	"slices"
	"strings"
	"time"
)

// liveViews has the functions that return the rows of each view, as a session sees them.
var liveViews = map[string]func(*session) any{
	"pg_stat_activity":       (*session).activities,
	"pg_prepared_statements": (*session).preparedStatements,
}

// liveRows returns the rows of the views that a translated statement reads, as JSON.
func (c *session) liveRows(text string) map[string]string {
	byView := make(map[string]string)
	for name, rows := range liveViews {
		if strings.Contains(text, catalogSchema+"."+name+"(") {
			encoded, _ := json.Marshal(rows(c)) // it has only texts, numbers and times of today
			byView[name] = string(encoded)
		}
	}
	return byView
}

// activity is a row of pg_stat_activity.
type activity struct {
	PID              uint32    `json:"pid"`
	User             string    `json:"usename"`
	Application      string    `json:"application_name"`
	Address          string    `json:"client_addr,omitzero"`
	Port             int       `json:"client_port,omitzero"`
	Start            time.Time `json:"backend_start"`
	TransactionStart time.Time `json:"xact_start,omitzero"`
	QueryStart       time.Time `json:"query_start,omitzero"`
	StateChange      time.Time `json:"state_change,omitzero"`
	State            string    `json:"state,omitzero"`
	Query            string    `json:"query"`
}

// shownBytesMax is how much of a statement the views show. It is the default of PostgreSQL's track_activity_query_size.
const shownBytesMax = 1024

func shown(statement string) string {
	return strings.Clone(statement[:min(len(statement), shownBytesMax)])
}

// noteActive notes that the session works on a statement, which is as shown returns it.
func (c *session) noteActive(statement string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	a, now := &c.activity, time.Now()
	a.State, a.Query, a.QueryStart, a.StateChange = "active", statement, now, now
	if a.TransactionStart.IsZero() {
		a.TransactionStart = now
	}
}

var idleStates = map[byte]string{idle: "idle", inTransaction: "idle in transaction", failed: "idle in transaction (aborted)"}

// noteIdle notes that the session waits for its client.
func (c *session) noteIdle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	a := &c.activity
	a.State, a.StateChange, a.Application = idleStates[c.state], time.Now(), shown(c.settings.get("application_name"))
	if c.state == idle {
		a.TransactionStart = time.Time{}
	}
}

// activities returns all sessions. As in PostgreSQL, a user sees only their own statements.
func (c *session) activities() any {
	c.server.mu.Lock()
	defer c.server.mu.Unlock()
	var all []activity
	for _, id := range slices.Sorted(maps.Keys(c.server.sessions)) {
		other := c.server.sessions[id]
		other.mu.Lock()
		a := other.activity
		other.mu.Unlock()
		a.PID, a.User = id, other.user
		if address, isTCP := other.socket.RemoteAddr().(*net.TCPAddr); isTCP {
			a.Address, a.Port = address.IP.String(), address.Port
		}
		if other.user != c.user {
			a.Query = "<insufficient privilege>"
		}
		all = append(all, a)
	}
	return all
}

func (c *session) preparedStatements() any {
	type row struct {
		Name       string    `json:"name"`
		Statement  string    `json:"statement"`
		Prepared   time.Time `json:"prepare_time"`
		Parameters []uint32  `json:"parameter_types"`
	}
	var all []row
	for _, name := range slices.Sorted(maps.Keys(c.statements)) {
		if s := c.statements[name]; name != "" {
			all = append(all, row{shown(name), s.text, s.prepared, append([]uint32{}, s.parameters...)})
		}
	}
	return all
}
