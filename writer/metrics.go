//go:build linux

package writer

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/system/wallclock"
	"github.com/countinghouse/countinghouse/writer/engine"
)

// ClockJump is exported for the list of all metrics.
var ClockJump = prometheus.NewGaugeFunc(prometheus.GaugeOpts{
	Name: "countinghouse_writer_clock_jump_seconds",
	Help: "Size of a jump of the system clock that the storage nodes have not confirmed.",
}, func() float64 { return wallclock.Refused().Seconds() })

// Collector returns ClockJump, and the Prometheus metrics of delivery and journal, which are those of the exchange.
func (w *Writer) Collector() prometheus.Collector { return metrics{w.recorder.Collector()} }

// Node returns the embedded node, or nil.
func (w *Writer) Node() *engine.Embedded { return w.embedded }

type metrics struct{ delivery prometheus.Collector }

func (m metrics) Describe(ch chan<- *prometheus.Desc) {
	m.delivery.Describe(ch)
	ClockJump.Describe(ch)
}

func (m metrics) Collect(ch chan<- prometheus.Metric) {
	m.delivery.Collect(ch)
	ClockJump.Collect(ch)
}
