package export

import (
	"errors"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/recorder/history"
)

// lag returns the export lag as docs/reference/lake.md defines it.
func lag(t *testing.T, x *Exporter) float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(x.Collector())
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	gauges := map[string]float64{}
	for _, f := range families {
		gauges[f.GetName()] = f.GetMetric()[0].GetGauge().GetValue()
	}
	return gauges["countinghouse_exporter_stored_global_seq"] - gauges["countinghouse_exporter_exported_global_seq"]
}

func TestTheLagIsNotNegativeWhileShardsDoNotAnswer(t *testing.T) {
	long.Scenario(t)
	s, l := laketest.StartShards(t, 1), openLake(t, t.TempDir())
	s.Store(t, laketest.Day(t, 1, 100))
	running := newExporter(s, l)
	if _, err := running.Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	s.Client.Close() // its calls fail without the timeout
	if err := running.export(t.Context()); !errors.Is(err, history.ErrNoAnswer) {
		t.Fatal(err)
	}
	if got := lag(t, running); got != 0 {
		t.Errorf("a running exporter has a lag of %v", got)
	}
	started := newExporter(s, l)
	if _, err := started.place(t.Context()); err == nil {
		t.Fatal("the shards answer")
	}
	if got := lag(t, started); got != 0 {
		t.Errorf("an exporter that starts now has a lag of %v", got)
	}
}
