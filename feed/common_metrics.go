package feed

import "github.com/prometheus/client_golang/prometheus"

var (
	byCluster         = []string{"name"} // in Prometheus, "cluster" is usually that of Kubernetes
	upDesc            = prometheus.NewDesc("countinghouse_feed_cluster_up", "1 while the journal of a cluster answers. A cluster that has ended has no series.", byCluster, nil)
	storedDesc        = prometheus.NewDesc("countinghouse_feed_stored_global_seq", "The cluster's last final record, when it last answered.", byCluster, nil)
	consumersDesc     = prometheus.NewDesc("countinghouse_feed_consumers", "Consumers that read the cluster.", byCluster, nil)
	transactionsDesc  = prometheus.NewDesc("countinghouse_feed_transactions_total", "Transactions sent, summed over the consumers.", byCluster, nil)
	interruptionsDesc = prometheus.NewDesc("countinghouse_feed_interruptions_total", "Reads of the cluster that have failed, and are tried again.", byCluster, nil)
)

// Describe implements prometheus.Collector.
func (c *Common) Describe(ch chan<- *prometheus.Desc) {
	c.lookups.Describe(ch)
	for _, d := range []*prometheus.Desc{upDesc, storedDesc, consumersDesc, transactionsDesc, interruptionsDesc} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *Common) Collect(ch chan<- prometheus.Metric) {
	c.lookups.Collect(ch)
	for _, cl := range c.all() {
		if cl.HasEnded() {
			continue
		}
		state, up := cl.state.Load(), 0.0
		if state.isUp {
			up = 1
		}
		ch <- prometheus.MustNewConstMetric(upDesc, prometheus.GaugeValue, up, cl.Name)
		ch <- prometheus.MustNewConstMetric(storedDesc, prometheus.GaugeValue, float64(state.end.globalSeq), cl.Name)
		ch <- prometheus.MustNewConstMetric(consumersDesc, prometheus.GaugeValue, float64(cl.consumers.Load()), cl.Name)
		ch <- prometheus.MustNewConstMetric(transactionsDesc, prometheus.CounterValue, float64(cl.transactions.Load()), cl.Name)
		ch <- prometheus.MustNewConstMetric(interruptionsDesc, prometheus.CounterValue, float64(cl.interruptions.Load()), cl.Name)
	}
}
