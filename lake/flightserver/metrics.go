package flightserver

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/lake/metrics"
)

// meters are the server's metrics. None has a label.
type meters struct {
	*metrics.Set
	running                           prometheus.Gauge
	statements, failed, refused, rows prometheus.Counter
}

func newMeters() *meters {
	s := metrics.New("sql")
	m := &meters{Set: s}
	m.running = s.Gauge("flight_statements_running", "Running statements of Flight SQL clients.")
	m.statements = s.Counter("flight_statements_total", "Statements that Flight SQL clients ran.")
	m.failed = s.Counter("flight_statements_failed_total", "Statements of Flight SQL clients that ended with an error.")
	m.refused = s.Counter("flight_statements_refused_total", "Statements of Flight SQL clients refused because too many ran.")
	m.rows = s.Counter("flight_rows_total", "Rows sent to Flight SQL clients.")
	return m
}
