package trim

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/lake/metrics"
)

// meters are the trimmer's metrics. None has a label.
type meters struct {
	*metrics.Set
	through, lastTime prometheus.Gauge
	failures          prometheus.Counter
}

func newMeters() *meters {
	s := metrics.New("exporter")
	m := &meters{Set: s}
	m.through = s.Gauge("trimmed_global_seq", "Global sequence number up to which this exporter has trimmed the shards; 0 if it has not since its start.")
	m.lastTime = s.Gauge("last_trim_timestamp_seconds", "Unix time of the last trim round that succeeded or had nothing to do.")
	m.failures = s.Counter("trim_failures_total", "Trim rounds that failed.")
	return m
}

// Collector returns the trimmer's metrics.
func (t *Trimmer) Collector() prometheus.Collector { return t.metrics }
