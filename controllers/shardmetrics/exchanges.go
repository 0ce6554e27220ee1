package shardmetrics

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

var (
	unreachable = prometheus.NewDesc("countinghouse_operator_exchange_unreachable",
		"1 while the exchange runs and the operator cannot ask it whether it may stop.", []string{"operator", "namespace", "exchange"}, nil)
	sharesNode = prometheus.NewDesc("countinghouse_operator_exchange_shares_node",
		"1 while the exchange runs on the same node as its partner.", []string{"operator", "namespace", "exchange"}, nil)
)

// collectExchanges reports what only the operator knows of the exchanges' pods.
func (c *Collector) collectExchanges(ctx context.Context, ch chan<- prometheus.Metric) {
	var pods corev1.PodList
	if err := c.Shards.List(ctx, &pods, client.MatchingLabelsSelector{Selector: resource.Publishers()}, client.UnsafeDisableDeepCopy); err != nil {
		ch <- prometheus.NewInvalidMetric(unreachable, err)
		return
	}
	place := func(pod *corev1.Pod) [3]string {
		return [3]string{pod.Namespace, resource.PairOf(pod.Name), pod.Spec.NodeName}
	}
	count := make(map[[3]string]int)
	for i := range pods.Items {
		count[place(&pods.Items[i])]++
	}
	for i := range pods.Items {
		pod := &pods.Items[i]
		ch <- gauge(unreachable, pod.Annotations[resource.UnsafeToStop] == resource.CannotAsk, c.Operator, pod.Namespace, pod.Name)
		ch <- gauge(sharesNode, pod.Spec.NodeName != "" && count[place(pod)] > 1, c.Operator, pod.Namespace, pod.Name)
	}
}
