package host

import "github.com/prometheus/client_golang/prometheus"

var (
	replicaDesc    = prometheus.NewDesc("countinghouse_site_replica", "1 while this site is a replica, 0 while it trades. Absent without a second site.", nil, nil)
	lagRecordsDesc = prometheus.NewDesc("countinghouse_site_lag_records", "Records that a replica lacks of those that the other site last had.", nil, nil)
	lagSecondsDesc = prometheus.NewDesc("countinghouse_site_lag_seconds", "Time since a replica was last seen to have all records of the other site. It is sampled five times a second.", nil, nil)
	silenceDesc    = prometheus.NewDesc("countinghouse_site_silence_seconds", "Time since the other site last answered.", nil, nil)
	warningsDesc   = prometheus.NewDesc("countinghouse_site_warnings", "Reasons why a replica might not trade as the other site does. The command site status lists them.", nil, nil)
	unansweredDesc = prometheus.NewDesc("countinghouse_site_unanswered_total", "Questions to the other site that failed or timed out.", nil, nil)
	bothDesc       = prometheus.NewDesc("countinghouse_site_both_trade", "1 while the other site trades too, and this one does not give way.", nil, nil)
)

// expiryDesc is a further series of package identity's metric, and must have the same help. Describe leaves it out,
// because a registry takes only one set of labels for a name.
var expiryDesc = prometheus.NewDesc("countinghouse_tls_certificate_expiry_timestamp_seconds", "When the certificate in use expires, in seconds since 1970.",
	nil, prometheus.Labels{"certificate": "other-site"})

// Describe implements prometheus.Collector.
func (*Site) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{replicaDesc, lagRecordsDesc, lagSecondsDesc, silenceDesc, warningsDesc, unansweredDesc, bothDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (s *Site) Collect(ch chan<- prometheus.Metric) {
	at, both := s.driver.LastStatus()
	if s.options.Other == "" && !at.Replica {
		return
	}
	gauge := func(d *prometheus.Desc, v float64) { ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, v) }
	flag := map[bool]float64{true: 1}
	gauge(replicaDesc, flag[at.Replica])
	gauge(lagRecordsDesc, float64(at.LagRecords))
	gauge(lagSecondsDesc, at.LagSeconds)
	gauge(silenceDesc, at.SilenceSeconds)
	gauge(warningsDesc, float64(len(at.Warnings)))
	ch <- prometheus.MustNewConstMetric(unansweredDesc, prometheus.CounterValue, float64(s.driver.Unanswered()))
	gauge(bothDesc, flag[both && at.SilenceSeconds < staleSeconds])
	if s.certificate != nil {
		gauge(expiryDesc, s.certificate.expiry())
	}
}

// staleSeconds is the age from which the other site's last answer says nothing about the present.
const staleSeconds = 10
