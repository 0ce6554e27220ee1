package transport

import "github.com/prometheus/client_golang/prometheus"

// metrics returns the metrics of the running snapshot transfers.
func (t *transferTable) metrics() []prometheus.Collector {
	gauge := func(name, help string, read func() int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Namespace: "countinghouse", Subsystem: "raft", Name: name, Help: help},
			func() float64 { return float64(read()) })
	}
	counter := func(name, help string, read func() int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Namespace: "countinghouse", Subsystem: "raft", Name: name, Help: help},
			func() float64 { return float64(read()) })
	}
	received := func(of func(*transfer) int64) func() int64 {
		return func() int64 {
			if x := t.incoming(); x != nil {
				return of(x)
			}
			return 0
		}
	}
	return []prometheus.Collector{
		gauge("snapshots_sending", "Snapshots that are being sent to members.", func() int64 { n, _, _ := t.totals(); return int64(n) }),
		gauge("snapshot_send_size_bytes", "Size of the snapshots that are being sent.", func() int64 { _, total, _ := t.totals(); return total }),
		gauge("snapshot_send_done_bytes", "Bytes of the snapshots being sent that their receivers already have.", func() int64 { _, _, done := t.totals(); return done }),
		gauge("snapshot_receive_size_bytes", "Size of the snapshot that is being received, 0 for none.", received(func(x *transfer) int64 { return x.total })),
		gauge("snapshot_receive_done_bytes", "Bytes of the snapshot being received that this member already has.", received(func(x *transfer) int64 { return x.done.Load() })),
		counter("snapshot_sent_bytes_total", "Bytes of snapshots that were sent.", t.sent.Load),
		counter("snapshot_received_bytes_total", "Bytes of snapshots that were received.", t.received.Load),
		counter("snapshot_resumed_bytes_total", "Bytes of snapshots that were skipped because an earlier transfer had delivered them.", t.resumed.Load),
	}
}

// Describe implements prometheus.Collector.
func (t *Transport) Describe(ch chan<- *prometheus.Desc) {
	for _, m := range t.metrics {
		m.Describe(ch)
	}
}

// Collect implements prometheus.Collector.
func (t *Transport) Collect(ch chan<- prometheus.Metric) {
	for _, m := range t.metrics {
		m.Collect(ch)
	}
}
