package space

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"
)

func TestOnlyALakeOnADiskHasFreeSpace(t *testing.T) {
	for root, want := range map[string]bool{"file://" + t.TempDir(): true, "s3://bucket/lake": false} {
		registry := prometheus.NewRegistry()
		registry.MustRegister(Collector(root))
		all, err := registry.Gather()
		if got := len(all) == 1 && all[0].GetMetric()[0].GetGauge().GetValue() > 0; got != want || err != nil {
			t.Errorf("%s: %v, %v", root, all, err)
		}
	}
}
