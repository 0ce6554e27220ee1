package export

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/lake/metrics"
)

// meters are the exporter's metrics. None has a label.
type meters struct {
	*metrics.Set
	lagGauges
	stuck, lastTime, damaged, failing        prometheus.Gauge
	unfinished, waitsForRoom, scrubbed       prometheus.Gauge
	records, bytes                           prometheus.Counter
	commits, retries, failures, compacted    prometheus.Counter
	upkeepFailures, repairs, presentFailures prometheus.Counter
}

func newMeters() *meters {
	s := metrics.New("exporter")
	m := &meters{Set: s}
	m.through = s.Gauge("exported_global_seq", "Global sequence number up to which the lake is complete.")
	m.stored = s.Gauge("stored_global_seq", "Highest global sequence number in the shards.")
	m.stuck = s.Gauge("missing_seconds", "How long the export has waited for a missing record while later ones are stored; 0 if none is missing.")
	m.lastTime = s.Gauge("last_commit_timestamp_seconds", "Unix time of the last commit that advanced the lake.")
	m.damaged = s.Gauge("damaged_files", "Files of the lake that are known to be missing or damaged, and are not mended yet.")
	m.scrubbed = s.Gauge("scrub_completed_timestamp_seconds", "Unix time when the scrub last ended a pass over the lake's files.")
	m.repairs = s.Counter("repairs_total", "Repairs of the lake's tables.")
	m.failing = s.Gauge("failing", "1 while the last export has failed.")
	m.unfinished = s.Gauge("unfinished_rows", "Rows of a user's engine that still lack their texts, fees or quantity in the lake's files.")
	m.waitsForRoom = s.Gauge("upkeep_waits_for_room", "1 while the lake's disk has too little room to merge files or finish rows.")
	m.records = s.Counter("records_total", "Records exported to the lake.")
	m.bytes = s.Counter("written_bytes_total", "Bytes of data files written, compactions included.")
	m.commits = s.Counter("commits_total", "Commits to tables.")
	m.retries = s.Counter("commit_retries_total", "Attempts to commit that failed, or lost against another writer, and were repeated.")
	m.failures = s.Counter("failures_total", "Exports that failed in spite of retries.")
	m.upkeepFailures = s.Counter("upkeep_failures_total", "Compactions, clean-ups and checks of a table that failed, and reports to the journal.")
	m.presentFailures = s.Counter("present_failures_total", "Attempts to fold the present, or to write its checkpoint, that failed.")
	m.compacted = s.Counter("compacted_files_total", "Data files that a compaction has replaced by larger ones.")
	return m
}

// Collector returns the exporter's metrics.
func (x *Exporter) Collector() prometheus.Collector { return x.metrics }
