package feed

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

var (
	lookupsDesc       = prometheus.NewDesc("countinghouse_feed_lookups_total", "Lookups, by result: answered, refused as wrong or forbidden, overloaded, or failed.", []string{"lookup", "result"}, nil)
	lookupSecondsDesc = prometheus.NewDesc("countinghouse_feed_lookup_seconds_total", "Time that lookups have taken, with their waits.", []string{"lookup"}, nil)
	lookupsNowDesc    = prometheus.NewDesc("countinghouse_feed_lookups", "Lookups that run or wait.", nil, nil)
)

const answered, refused, overloaded, failed = 0, 1, 2, 3

var resultNames = [...]string{answered: "answered", refused: "refused", overloaded: "overloaded", failed: "failed"}

// lookupCounts is a prometheus.Collector. The zero value is ready.
type lookupCounts struct {
	admitted atomic.Int64
	results  [len(lookups)][len(resultNames)]atomic.Int64
	nanos    [len(lookups)]atomic.Int64
}

func (c *lookupCounts) note(l Lookup, err error, took time.Duration) {
	result := failed
	switch status.Code(err) {
	case codes.OK:
		result = answered
	case codes.InvalidArgument, codes.NotFound, codes.PermissionDenied, codes.Unauthenticated:
		result = refused
	case codes.ResourceExhausted:
		result = overloaded
	}
	c.results[l][result].Add(1)
	c.nanos[l].Add(int64(took))
}

// Describe implements prometheus.Collector.
func (*lookupCounts) Describe(ch chan<- *prometheus.Desc) {
	ch <- lookupsDesc
	ch <- lookupSecondsDesc
	ch <- lookupsNowDesc
}

// Collect implements prometheus.Collector.
func (c *lookupCounts) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(lookupsNowDesc, prometheus.GaugeValue, float64(c.admitted.Load()))
	for l := range lookups {
		name := lookups[l].name
		ch <- prometheus.MustNewConstMetric(lookupSecondsDesc, prometheus.CounterValue, time.Duration(c.nanos[l].Load()).Seconds(), name)
		for result, text := range resultNames {
			ch <- prometheus.MustNewConstMetric(lookupsDesc, prometheus.CounterValue, float64(c.results[l][result].Load()), name, text)
		}
	}
}

// Metrics returns the collector of the server's lookups. A Common includes those of its server.
func (s *Server) Metrics() prometheus.Collector { return s.counts }
