package replica

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/storagenode/datadir"
)

const namespace = "countinghouse"

// metrics are the replica's own. The log and the store have theirs.
type metrics struct {
	raftRestarts  prometheus.Counter
	abandoned     prometheus.Counter
	failovers     prometheus.Counter
	handOvers     *prometheus.CounterVec
	errorsByCode  *prometheus.CounterVec
	scrubbedBytes prometheus.Counter
	repairs       *prometheus.CounterVec
	proposals     prometheus.Gauge
	inFlightBytes prometheus.Gauge
}

func newMetrics() *metrics {
	counter := func(name, help string) prometheus.Counter {
		return prometheus.NewCounter(prometheus.CounterOpts{Namespace: namespace, Subsystem: "replica", Name: name, Help: help})
	}
	gauge := func(name, help string) prometheus.Gauge {
		return prometheus.NewGauge(prometheus.GaugeOpts{Namespace: namespace, Subsystem: "replica", Name: name, Help: help})
	}
	m := &metrics{
		raftRestarts: counter("raft_restarts_total", "Restarts of the Raft instance to get out of a state that it can not leave."),
		abandoned:    counter("refused_abandoned_messages_total", "Messages of abandoned members that this member refused."),
		failovers:    counter("fast_failovers_total", "Elections called at once because the leader's process had ended."),
		handOvers: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Subsystem: "replica", Name: "hand_overs_total", Help: "Times that the member handed leadership over by itself, by reason.",
		}, []string{"reason"}),
		errorsByCode: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Subsystem: "replica", Name: "refused_proposals_total", Help: "Proposals refused, by reason.",
		}, []string{"code"}),
		scrubbedBytes: counter("scrubbed_bytes_total", "Bytes that the scrubber has read from the disk."),
		repairs: prometheus.NewCounterVec(prometheus.CounterOpts{
			Namespace: namespace, Subsystem: "replica", Name: "repairs_total", Help: "Repairs of damaged data, by what was damaged.",
		}, []string{"what"}),
		proposals:     gauge("proposals_in_flight", "Proposals that Raft has not answered."),
		inFlightBytes: gauge("proposals_in_flight_bytes", "Bytes of proposals that Raft has not answered."),
	}
	for _, what := range []string{"table", "manifest", "snapshot", "log", "file", "member"} {
		m.repairs.WithLabelValues(what) // so that the first repair shows as an increase
	}
	return m
}

func (m *metrics) all() []prometheus.Collector {
	return []prometheus.Collector{
		m.raftRestarts, m.abandoned, m.failovers, m.handOvers,
		m.errorsByCode, m.repairs, m.scrubbedBytes, m.proposals, m.inFlightBytes,
	}
}

// Describe implements prometheus.Collector.
func (r *Replica) Describe(ch chan<- *prometheus.Desc) {
	for _, c := range r.metrics.all() {
		c.Describe(ch)
	}
	for _, d := range descs {
		ch <- d
	}
	r.disk.Describe(ch)
	r.logs.Describe(ch)
	r.transport.Describe(ch)
	r.machine.Describe(ch)
}

// Collect implements prometheus.Collector.
func (r *Replica) Collect(ch chan<- prometheus.Metric) {
	for _, c := range r.metrics.all() {
		c.Collect(ch)
	}
	for _, m := range r.readings() {
		ch <- prometheus.MustNewConstMetric(m.desc, m.kind, m.value, m.labels...)
	}
	r.disk.Collect(ch)
	r.logs.Collect(ch)
	r.transport.Collect(ch)
	r.machine.Collect(ch)
}

type reading struct {
	desc   *prometheus.Desc
	kind   prometheus.ValueType
	value  float64
	labels []string
}

func desc(name, help string, labels ...string) *prometheus.Desc {
	return prometheus.NewDesc(prometheus.BuildFQName(namespace, "raft", name), help, labels, nil)
}

var (
	descLeader   = desc("leader", "1 while the node leads its shard.")
	descTerm     = desc("term", "Raft term.")
	descTimeline = desc("timeline", "How often the shard was recovered from a lost quorum.")
	descLast     = desc("last_index", "Last index of the Raft log.")
	descCommit   = desc("commit_index", "Raft index up to which entries are committed.")
	descApplied  = desc("applied_index", "Raft index up to which the store shows entries.")
	descLag      = desc("member_lag_entries", "Log entries that another member lacks, as the leader knows it.", "member")
	descSnapshot = desc("snapshot_index", "Raft index of the newest snapshot, 0 for none.")
	descSnapSize = desc("snapshot_bytes", "Size of the newest snapshot; its tables share their disk space with the store.")
	descReading  = desc("snapshots_read", "Snapshots that are being read, and therefore kept.")
	descDiskFree = desc("disk_free_bytes", "Free bytes of the data directory's disk.")
	descDiskFull = desc("disk_full", "1 while appends are refused for lack of disk space.")
	descDoubt    = prometheus.NewDesc(namespace+"_replica_in_doubt", "1 while the member may lack entries that it has acknowledged.", nil, nil)
	descDamaged  = desc("damaged", "1 while the node's data has damage that is not repaired yet.")
	descScrubbed = prometheus.NewDesc(namespace+"_replica_scrub_completed_timestamp_seconds", "When the scrubber last finished reading all that the member stores, 0 before that.", nil, nil)
)

var descs = []*prometheus.Desc{
	descLeader, descTerm, descTimeline, descLast, descCommit, descApplied, descLag, descSnapshot, descSnapSize, descReading, descDiskFree, descDiskFull, descDamaged, descScrubbed, descDoubt,
}

func (r *Replica) readings() []reading {
	ra := r.raft()
	applied, _ := r.machine.Applied()
	out := []reading{
		gauge(descLeader, boolValue(r.IsLeader())),
		gauge(descTerm, float64(ra.CurrentTerm())),
		gauge(descTimeline, float64(datadir.Timeline(ra.CurrentTerm()))),
		gauge(descLast, float64(ra.LastIndex())),
		gauge(descCommit, float64(ra.CommitIndex())),
		gauge(descApplied, float64(applied)),
		gauge(descDiskFree, float64(r.disk.FreeBytes())),
		gauge(descDiskFull, boolValue(r.disk.Full())),
		gauge(descDoubt, boolValue(r.doubt() != "")),
		gauge(descScrubbed, float64(r.scrubbed.Load())/1e9),
		gauge(descDamaged, boolValue(r.damage() != nil)),
	}
	out = append(out, r.snapshotReadings()...)
	return append(out, r.lagReadings()...)
}

func (r *Replica) snapshotReadings() []reading {
	var index, size float64
	if newest, err := r.snapshots.Newest(); err == nil && newest != nil {
		index, size = float64(newest.Raft.Index), float64(newest.Raft.Size)
	}
	return []reading{
		gauge(descSnapshot, index), gauge(descSnapSize, size),
		gauge(descReading, float64(r.snapshots.Pinned())),
	}
}

func (r *Replica) lagReadings() (out []reading) {
	if !r.IsLeader() {
		return nil
	}
	ra := r.raft()
	f := ra.GetConfiguration()
	if f.Error() != nil {
		return nil
	}
	for _, s := range f.Configuration().Servers {
		if string(s.ID) == r.cfg.ID {
			continue
		}
		lag := lagOf(ra.LastIndex(), r.transport.Progress(s.ID, ra.CurrentTerm()).Match)
		out = append(out, reading{descLag, prometheus.GaugeValue, float64(lag), []string{string(s.ID)}})
	}
	return out
}

func gauge(d *prometheus.Desc, v float64) reading {
	return reading{desc: d, kind: prometheus.GaugeValue, value: v}
}

func boolValue(b bool) float64 {
	if b {
		return 1
	}
	return 0
}
