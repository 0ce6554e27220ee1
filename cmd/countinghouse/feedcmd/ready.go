package feedcmd

import (
	"fmt"
	"net/http"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
)

// ready answers /readyz. The feed is ready while clusters are absent, because it serves the others.
// With ?service=clusters the answer is 503 then, and names them.
func ready(metrics prometheus.Gatherer) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Get("service") == "clusters" {
			if err := checkClusters(metrics); err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
		}
		fmt.Fprintln(w, "ALIVE")
	}
}

// checkClusters goes by the gauge of the alert, so that the two agree.
func checkClusters(metrics prometheus.Gatherer) error {
	families, err := metrics.Gather()
	if err != nil {
		return err
	}
	var absent []string
	for _, family := range families {
		for _, m := range family.GetMetric() {
			if family.GetName() == "countinghouse_feed_cluster_up" && m.GetGauge().GetValue() == 0 {
				absent = append(absent, m.GetLabel()[0].GetValue())
			}
		}
	}
	if len(absent) > 0 {
		return fmt.Errorf("the feed cannot read %s: its log says why", strings.Join(absent, ", "))
	}
	return nil
}
