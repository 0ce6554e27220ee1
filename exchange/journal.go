package exchange

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// ErrNotUpgraded means that the journal cannot begin, because a program is of a release without it, or does not answer.
var ErrNotUpgraded = succession.ErrNotUpgraded

// BeginJournal switches a cluster of an earlier release to the journal while trading goes on, and returns once it is
// open. From then on, programs of that release can neither store nor write. A new cluster begins by itself.
func (x *Exchange) BeginJournal(ctx context.Context) error {
	return x.writer.Begin(ctx)
}

// UsesJournal reports whether records go through the journal, or will once the subscriber has begun it.
func (x *Exchange) UsesJournal() bool { return x.writer.Permit().Journals() }

// History returns the name of the exchange's history. It is empty until the upgrade from a release without names is complete.
func (x *Exchange) History() lineage.Name { return x.writer.Permit().History }

// Level returns the cluster's feature level, which says what may be written.
func (x *Exchange) Level() feature.Level { return x.writer.Permit().Level }

// pastRollback reports whether records may be written that a release without the journal cannot replay.
func (x *Exchange) pastRollback() bool { return x.Level() >= feature.Journal }

// complete reports whether authors, rejections and corrections may be recorded.
func (x *Exchange) complete() bool { return x.Level() >= feature.Named }

// keepJournal runs the succession.Keeper.
func (x *Exchange) keepJournal() {
	k := &succession.Keeper{Writer: x.writer, HoldOrders: x.gateway.Load().HoldOrders, Failures: &x.upkeepFailures}
	for ; x.alive.Err() == nil; sleep.Together(x.alive, pollEvery) {
		for _, shard := range x.client.Map().Shards { // a move lists nothing in its target, whose cursor counts while the journal is repaired
			if x.UsesJournal() {
				_ = x.delivery.Add(shard.Name) // it fails until the shard's sender runs
			}
		}
		k.Turn(x.alive)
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
	x *Exchange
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
	use, open, durable := c.x.writer.JournalUse(), uint64(0), c.x.Durable()
	if use.State.IsOpen() {
		open = 1
	}
	gauge(journalOpenDesc, open)
	gauge(journalBytesDesc, use.State.GetBytes())
	gauge(journalLimitDesc, use.Limit)
	gauge(journalLagDesc, c.x.Published()-durable)
}
