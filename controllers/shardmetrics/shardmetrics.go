// Package shardmetrics exports the conditions of shards as metrics, so that alerts fire even
// when a shard has no running member.
package shardmetrics

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

var (
	condition = prometheus.NewDesc("countinghouse_shard_condition",
		"1 while the condition of the InstrumentShard is true, else 0. A shard with an outdated status has only the condition Outdated.",
		[]string{"operator", "namespace", "countinghouse_io_cluster", "shard", "condition"}, nil)
	leftBehind = prometheus.NewDesc("countinghouse_operator_cluster_left_behind", "1 for a cluster with records that has lost its writer, its exporter or its place in a view.",
		[]string{"operator", "namespace", "countinghouse_io_cluster"}, nil)
	working = prometheus.NewDesc("countinghouse_operator_working", "1 on the operator that holds the lease.", []string{"operator"}, nil)
)

// exported are the conditions that alerts need.
var exported = []string{v1.ConditionReady, v1.ConditionAvailable, v1.ConditionDegraded, v1.ConditionStalled}

// listTimeout bounds a collection. The cache answers at once, unless it is not filled yet.
const listTimeout = 5 * time.Second

// Collector is a prometheus.Collector for all shards.
type Collector struct {
	Shards client.Reader   // the operator's cache
	Works  <-chan struct{} // closed once this operator is elected; nil if it always is
	// Operator is the lease, which tells the operators of several releases apart.
	Operator string
	// Roster, if set, is the controllers.Reconciler.
	Roster interface{ FaultyClusters() map[string][]string }
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- condition
	ch <- working
	ch <- unreachable
	ch <- sharesNode
	ch <- leftBehind
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	if c.Works != nil {
		select {
		case <-c.Works:
		default:
			return // only the elected operator reports
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), listTimeout)
	defer cancel()
	var shards v1.InstrumentShardList
	if err := c.Shards.List(ctx, &shards, client.UnsafeDisableDeepCopy); err != nil {
		ch <- prometheus.NewInvalidMetric(condition, err)
		return
	}
	ch <- prometheus.MustNewConstMetric(working, prometheus.GaugeValue, 1, c.Operator)
	c.collectExchanges(ctx, ch)
	c.collectClusters(ch)
	for i := range shards.Items {
		s := &shards.Items[i]
		report := func(kind string, is bool) {
			ch <- gauge(condition, is, c.Operator, s.Namespace, s.Spec.Cluster, s.Name, kind)
		}
		if s.Outdated(time.Now()) { // for example because the API server refuses the status
			report("Outdated", true)
			continue
		}
		for _, kind := range exported {
			report(kind, meta.IsStatusConditionTrue(s.Status.Conditions, kind))
		}
		available := meta.FindStatusCondition(s.Status.Conditions, v1.ConditionAvailable)
		report("Hibernated", available != nil && available.Reason == v1.ReasonHibernated)
		if c := meta.FindStatusCondition(s.Status.Conditions, v1.ConditionConcentrated); c != nil {
			report("QuorumOnOneNode", c.Reason == v1.ReasonOneNode || c.Reason == v1.ReasonTooFewNodes)
			report("QuorumInOneZone", c.Reason == v1.ReasonOneZone || c.Reason == v1.ReasonTooFewZones)
		}
	}
}

func (c *Collector) collectClusters(ch chan<- prometheus.Metric) {
	if c.Roster == nil {
		return
	}
	for namespace, names := range c.Roster.FaultyClusters() {
		for _, name := range names {
			ch <- gauge(leftBehind, true, c.Operator, namespace, name)
		}
	}
}

// gauge returns a metric that is 1 or 0.
func gauge(desc *prometheus.Desc, is bool, labels ...string) prometheus.Metric {
	value := 0.0
	if is {
		value = 1
	}
	return prometheus.MustNewConstMetric(desc, prometheus.GaugeValue, value, labels...)
}
