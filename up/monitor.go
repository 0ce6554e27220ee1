package up

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

// partWait is how long a part may take to answer. Prometheus gives a whole scrape 10 s.
const partWait = 4 * time.Second

// monitor serves the metrics and probes of all parts of up.
type monitor struct {
	isServing atomic.Bool

	mu      sync.Mutex
	sources []func() []part
}

// watch adds the parts that source returns at each request.
func (m *monitor) watch(source func() []part) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sources = append(m.sources, source)
}

// askParts asks all parts at once, so that a silent one hides no other.
func askParts[T any](m *monitor, ask func(context.Context, part) T) []T {
	var parts []part
	m.mu.Lock()
	for _, source := range m.sources {
		parts = append(parts, source()...)
	}
	m.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), partWait)
	defer cancel()
	answers := make([]T, len(parts))
	var asking sync.WaitGroup
	for i, p := range parts {
		asking.Go(func() { answers[i] = ask(ctx, p) })
	}
	asking.Wait()
	return answers
}

func (m *monitor) probes(log *slog.Logger) program.Probes {
	own := program.Registry()
	own.MustRegister(prometheus.CollectorFunc(func(ch chan<- prometheus.Metric) { sidecar.CollectWriter(ch, nil, m.isServing.Load()) }))
	all := prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		return prometheus.Gatherers(append(askParts(m, scrapePart), own)).Gather()
	})
	options := promhttp.HandlerOpts{ErrorHandling: promhttp.ContinueOnError, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelWarn)}
	return program.Probes{Metrics: promhttp.HandlerFor(all, options), Ready: http.HandlerFunc(m.serveReady)}
}

func (m *monitor) serveReady(w http.ResponseWriter, _ *http.Request) {
	if !m.isServing.Load() {
		http.Error(w, "it starts or stops", http.StatusServiceUnavailable)
		return
	}
	if err := errors.Join(askParts(m, probePart)...); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	fmt.Fprintln(w, "READY")
}

// part is what would be a pod on Kubernetes. It has the labels that the alerts expect of such a target.
type part struct {
	labels prometheus.Labels
	gather func(context.Context) ([]*dto.MetricFamily, error)
	ready  func(context.Context) error
}

func probePart(ctx context.Context, p part) error {
	if err := p.ready(ctx); err != nil {
		return fmt.Errorf("%s: %w", p.labels["pod"], err)
	}
	return nil
}

// scrapePart does what Prometheus does for a target: it adds the labels, and the series up.
func scrapePart(ctx context.Context, p part) prometheus.Gatherer {
	families, err := p.gather(ctx)
	answers := 1.0
	if err != nil {
		families, answers = nil, 0
	}
	families = append(families, &dto.MetricFamily{
		Name: new("up"), Help: new("1 if this part of countinghouse up gives its metrics."), Type: dto.MetricType_GAUGE.Enum(),
		Metric: []*dto.Metric{{Gauge: &dto.Gauge{Value: &answers}}},
	})
	var labels []*dto.LabelPair
	for name, value := range p.labels {
		labels = append(labels, &dto.LabelPair{Name: &name, Value: &value})
	}
	for _, family := range families {
		for _, metric := range family.Metric {
			metric.Label = slices.Concat(metric.Label, labels) // its collector may keep the old slice
		}
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) { return families, nil })
}
