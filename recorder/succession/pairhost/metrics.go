package pairhost

import (
	"github.com/prometheus/client_golang/prometheus"
)

func desc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("countinghouse_pair_"+name, help, nil, nil)
}

var (
	activeDesc   = desc("active", "1 while this exchange or sidecar is the active one of its pair.")
	coveredDesc  = desc("standby_ready", "1 while its partner is the standby and less than a million records behind.")
	takeoverDesc = desc("takeover_seconds", "Duration of the last takeover, from the partner's last heartbeat until requests were accepted; 0 if there was none.")
	missingDesc  = desc("missing_records", "Records that keep this standby from taking over, because only the outbox of its silent partner has them.")
	lostDesc     = desc("lost_records_total", "Records that only this exchange or sidecar had when the other one took over.")
)

// Describe implements prometheus.Collector.
func (m *Member) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{activeDesc, coveredDesc, takeoverDesc, missingDesc, lostDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (m *Member) Collect(ch chan<- prometheus.Metric) {
	s := m.Driver.Status()
	for _, metric := range []struct {
		d *prometheus.Desc
		t prometheus.ValueType
		v float64
	}{
		{activeDesc, prometheus.GaugeValue, number(s.Active)},
		{coveredDesc, prometheus.GaugeValue, number(s.Active && s.Covered)},
		{takeoverDesc, prometheus.GaugeValue, s.Takeover.Seconds()},
		{missingDesc, prometheus.GaugeValue, float64(s.Missing)},
		{lostDesc, prometheus.CounterValue, float64(s.Lost)},
	} {
		ch <- prometheus.MustNewConstMetric(metric.d, metric.t, metric.v)
	}
}

func number(yes bool) float64 {
	if yes {
		return 1
	}
	return 0
}
