package succession

import (
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

var (
	lagDesc     = prometheus.NewDesc("countinghouse_standby_lag_records", "Records that the shards have and the standby has not applied.", nil, nil)
	silenceDesc = prometheus.NewDesc("countinghouse_standby_silence_seconds", "Time since the shards last answered the standby.", nil, nil)
)

// LagCollector has the metrics of a process while it is a standby.
type LagCollector func() (lag Lag, standsBy bool)

// Describe implements prometheus.Collector.
func (LagCollector) Describe(ch chan<- *prometheus.Desc) {
	ch <- lagDesc
	ch <- silenceDesc
}

// Collect implements prometheus.Collector.
func (c LagCollector) Collect(ch chan<- prometheus.Metric) {
	if lag, standsBy := c(); standsBy {
		ch <- prometheus.MustNewConstMetric(lagDesc, prometheus.GaugeValue, float64(max(lag.Stored, lag.Applied)-lag.Applied))
		ch <- prometheus.MustNewConstMetric(silenceDesc, prometheus.GaugeValue, time.Since(lag.Heard).Seconds())
	}
}
