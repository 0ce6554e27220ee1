package recorder

import (
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// History returns the name of the exchange's history.
func (r *Recorder) History() lineage.Name { return r.writer.Permit().History }

// pollEvery is the interval of the journal's upkeep.
const pollEvery = time.Second

// KeepJournal runs a succession.Keeper until Alive ends. failures may be nil.
func (r *Recorder) KeepJournal(holdOrders func(bool) bool, failures *atomic.Uint64) {
	k := &succession.Keeper{Writer: r.writer, HoldOrders: holdOrders, Failures: failures}
	for ; r.alive.Err() == nil; sleep.Together(r.alive, pollEvery) {
		k.Turn(r.alive)
	}
}

var (
	journalOpenDesc  = prometheus.NewDesc("countinghouse_journal_open", "1 while records go through the journal; 0 before it begins, and while it is repaired.", nil, nil)
	journalBytesDesc = prometheus.NewDesc("countinghouse_journal_bytes", "Size of the journal on each member's disk.", nil, nil)
	journalLimitDesc = prometheus.NewDesc("countinghouse_journal_limit_bytes", "Size of the journal at which new orders are refused.", nil, nil)
	journalLagDesc   = prometheus.NewDesc("countinghouse_journal_lag_records", "Published records that are not durable yet.", nil, nil)
)

// journalCollector adds the journal's metrics to the subscriber's.
type journalCollector struct {
	prometheus.Collector
	r *Recorder
}

func (c journalCollector) Describe(ch chan<- *prometheus.Desc) {
	c.Collector.Describe(ch)
	for _, d := range []*prometheus.Desc{journalOpenDesc, journalBytesDesc, journalLimitDesc, journalLagDesc} {
		ch <- d
	}
}

func (c journalCollector) Collect(ch chan<- prometheus.Metric) {
	c.Collector.Collect(ch)
	gauge := func(d *prometheus.Desc, v uint64) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(v))
	}
	use, open, durable := c.r.writer.JournalUse(), uint64(0), c.r.Durable()
	if use.State.IsOpen() {
		open = 1
	}
	gauge(journalOpenDesc, open)
	gauge(journalBytesDesc, use.State.GetBytes())
	gauge(journalLimitDesc, use.Limit)
	gauge(journalLagDesc, c.r.Published()-durable)
}
