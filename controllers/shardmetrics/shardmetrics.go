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

var condition = prometheus.NewDesc("countinghouse_shard_condition",
	"1 while the condition of the InstrumentShard is true, else 0. The working operator reports all shards that it looks after.",
	[]string{"namespace", "shard", "condition"}, nil)

// exported are the conditions that alerts need.
var exported = []string{v1.ConditionReady, v1.ConditionAvailable, v1.ConditionDegraded, v1.ConditionStalled}

// listTimeout bounds a collection. The cache answers at once, unless it is not filled yet.
const listTimeout = 5 * time.Second

// Collector is a prometheus.Collector for all shards.
type Collector struct {
	Shards client.Reader   // the operator's cache
	Works  <-chan struct{} // closed once this operator is elected; nil if it always is
}

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) { ch <- condition }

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
	for i := range shards.Items {
		s := &shards.Items[i]
		for _, kind := range exported {
			value := 0.0
			if meta.IsStatusConditionTrue(s.Status.Conditions, kind) {
				value = 1
			}
			ch <- prometheus.MustNewConstMetric(condition, prometheus.GaugeValue, value, s.Namespace, s.Name, kind)
		}
		hibernated := 0.0
		if c := meta.FindStatusCondition(s.Status.Conditions, v1.ConditionAvailable); c != nil && c.Reason == v1.ReasonHibernated {
			hibernated = 1
		}
		ch <- prometheus.MustNewConstMetric(condition, prometheus.GaugeValue, hibernated, s.Namespace, s.Name, "Hibernated")
	}
}
