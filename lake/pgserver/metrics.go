package pgserver

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/lake/metrics"
)

// meters are the server's metrics. None has a label.
type meters struct {
	*metrics.Set
	connections, running                         prometheus.Gauge
	accepted, refused, statements, failed, rows  prometheus.Counter
	sentBytes, canceled, timedOut, idle, denials prometheus.Counter
	seconds                                      prometheus.Observer
}

func newMeters() *meters {
	s := metrics.New("sql")
	m := &meters{Set: s}
	m.connections = s.Gauge("connections", "Connections of PostgreSQL clients.")
	m.running = s.Gauge("statements_running", "Running statements, including those whose rows the client has not read yet.")
	m.accepted = s.Counter("connections_total", "Connections that logged in successfully.")
	m.refused = s.Counter("connections_refused_total", "Connections refused because there were too many.")
	m.denials = s.Counter("logins_refused_total", "Logins that failed authentication or authorization.")
	m.statements = s.Counter("statements_total", "Statements that clients sent.")
	m.failed = s.Counter("statements_failed_total", "Statements that ended with an error.")
	m.canceled = s.Counter("statements_canceled_total", "Statements that their client canceled.")
	m.timedOut = s.Counter("statements_timed_out_total", "Statements that exceeded their timeout.")
	m.idle = s.Counter("connections_idle_closed_total", "Connections closed because their client sent nothing for too long.")
	m.rows = s.Counter("rows_total", "Rows sent.")
	m.sentBytes = s.Counter("row_bytes_total", "Bytes of rows sent.")
	m.seconds = s.Seconds("statement_seconds", "Time of a query until its last row was sent.").WithLabelValues()
	return m
}

// Collector returns the server's metrics.
func (s *Server) Collector() prometheus.Collector { return s.metrics }
