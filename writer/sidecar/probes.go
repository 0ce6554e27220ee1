package sidecar

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/writer"
)

// stoppableWait is how long storage may take to catch up before a stop counts as unsafe.
const stoppableWait = time.Second

func (s *server) probes(registry *prometheus.Registry) program.Probes {
	if s.engine != nil {
		registry.MustRegister(metrics{s})
	}
	return program.Probes{Metrics: program.Handler(registry), Ready: http.HandlerFunc(s.serveReady), Stoppable: http.HandlerFunc(s.serveStoppable)}
}

// unready returns why the sidecar does not do its job, or "".
func (s *server) unready() string {
	if !s.announced.Load() {
		return "it starts: its log says what it waits for"
	}
	if p := s.engine.paired(); p != nil {
		return p.unready()
	}
	if writer := s.engine.writer(); writer != nil && writer.Err() != nil {
		return writer.Err().Error()
	}
	return ""
}

// unready counts a sidecar between two roles as ready while it can relay.
func (p *pair) unready() string {
	hasRole := p.standsBy() || p.leased() != nil || p.seat.server.site.Refusal() == recorderpb.ReplicaRefusal
	if hasRole || p.partnerTakes(p.process) {
		return ""
	}
	return "it is neither the active sidecar nor the standby: its log says what it waits for"
}

func (s *server) serveReady(w http.ResponseWriter, _ *http.Request) {
	if why := s.unready(); why != "" {
		http.Error(w, why, http.StatusServiceUnavailable)
	}
}

// serveStoppable answers like an exchange: 200 if the process can stop without harm, otherwise 409 and the reason.
func (s *server) serveStoppable(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), stoppableWait)
	defer cancel()
	var err error
	if p := s.engine.paired(); p != nil {
		err = p.Driver.Stoppable(ctx, r.URL.Query().Has("alone"))
	} else if writer := s.engine.writer(); writer != nil {
		err = writer.Stoppable(ctx)
	}
	if err != nil {
		http.Error(w, strings.ReplaceAll(err.Error(), " exchange", " writer"), http.StatusConflict)
		return
	}
	fmt.Fprintln(w, "STOPPABLE")
}

var (
	readyDesc     = prometheus.NewDesc("countinghouse_writer_ready", "1 while the sidecar takes or relays transactions, or is the replica of another site.", nil, nil)
	sequenceDesc  = prometheus.NewDesc("countinghouse_writer_sequence", "The engine's number of the last published transaction.", nil, nil)
	publishedDesc = prometheus.NewDesc("countinghouse_writer_published_records", "Global sequence number of the last record.", nil, nil)
	refusedDesc   = prometheus.NewDesc("countinghouse_writer_refused_total", "Transactions refused because the backlog or the journal had no room.", nil, nil)
	faultyDesc    = prometheus.NewDesc("countinghouse_writer_faulty_instruments", "Instruments of --instrument that the writer skips, because it cannot list them as they are given.", nil, nil)
)

// metrics reports on the writer of a sidecar.
type metrics struct{ s *server }

// Metrics returns the collector of a sidecar that has not started, for the list of all metrics.
func Metrics() prometheus.Collector { return metrics{new(server)} }

func (metrics) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{readyDesc, sequenceDesc, publishedDesc, refusedDesc, faultyDesc} {
		ch <- d
	}
}

func (m metrics) Collect(ch chan<- prometheus.Metric) {
	CollectWriter(ch, m.s.engine.writer(), m.s.unready() == "")
}

// CollectWriter sends the metrics that a sidecar adds to those of its writer, which may be nil.
func CollectWriter(ch chan<- prometheus.Metric, writer *writer.Writer, isReady bool) {
	ready := 0.0
	if isReady {
		ready = 1
	}
	ch <- prometheus.MustNewConstMetric(readyDesc, prometheus.GaugeValue, ready)
	if writer != nil {
		stats := writer.Stats()
		ch <- prometheus.MustNewConstMetric(sequenceDesc, prometheus.GaugeValue, float64(stats.Sequence))
		ch <- prometheus.MustNewConstMetric(publishedDesc, prometheus.GaugeValue, float64(stats.Published))
		ch <- prometheus.MustNewConstMetric(refusedDesc, prometheus.CounterValue, float64(stats.Refused))
		ch <- prometheus.MustNewConstMetric(faultyDesc, prometheus.GaugeValue, float64(len(writer.InstrumentFaults())))
	}
}
