package up

import (
	"bytes"
	"context"
	"errors"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/countinghouse/countinghouse/internal/system/socket"
	"github.com/countinghouse/countinghouse/writer"
	"github.com/countinghouse/countinghouse/writer/sidecar"
)

var errDown = errors.New("it does not run: see the log")

func partLabels(pod, container string) prometheus.Labels {
	return prometheus.Labels{"pod": pod, "container": container}
}

func (v *venue) parts() (all []part) {
	for _, l := range engines(v.list.Last()) {
		r, podPrefix := l.Member, l.Name+"-"
		if r.dir == v.up.Dir { // the alerts would miss the pods that it had while it was alone
			podPrefix = ""
		}
		select {
		case <-r.opened:
			all = append(all, engineParts(l.Name, podPrefix, r.writer, r.exporterAt)...)
		default:
			all = append(all, engineParts(l.Name, podPrefix, nil, "")...)
		}
	}
	return all
}

// engineParts returns an engine's writer, node and exporter. w is nil if it has not started.
func engineParts(cluster, podPrefix string, w *writer.Writer, exporterAt socket.Path) []part {
	labels := func(container string) prometheus.Labels {
		l := partLabels(podPrefix+container, container)
		l["countinghouse_io_cluster"] = cluster
		return l
	}
	ofWriter, ofNode := labels("writer"), labels("node")
	ofNode["countinghouse_io_shard"] = "embedded"
	exporter := childPart(labels("exporter"), exporterAt)
	if w == nil || w.Err() != nil {
		return []part{downPart(ofWriter), downPart(ofNode), exporter}
	}
	own := prometheus.CollectorFunc(func(ch chan<- prometheus.Metric) { sidecar.CollectWriter(ch, w, true) })
	return []part{ownPart(ofWriter, own, w.Collector()), nodePart(ofNode, w), exporter}
}

func nodePart(labels prometheus.Labels, w *writer.Writer) part {
	server := w.Node().Server()
	if server == nil {
		return downPart(labels)
	}
	return ownPart(labels, server, collectors.NewProcessCollector(collectors.ProcessCollectorOpts{})) // an alert needs a node's start time
}

func feedPart(common prometheus.Collector) part { return ownPart(partLabels("feed", "feed"), common) }

// ownPart returns a part that runs in this process.
func ownPart(labels prometheus.Labels, all ...prometheus.Collector) part {
	gather := func(context.Context) ([]*dto.MetricFamily, error) {
		registry := prometheus.NewRegistry()
		registry.MustRegister(all...)
		return registry.Gather()
	}
	return part{labels, gather, func(context.Context) error { return nil }}
}

func downPart(labels prometheus.Labels) part {
	gather := func(context.Context) ([]*dto.MetricFamily, error) { return nil, errDown }
	return part{labels, gather, func(context.Context) error { return errDown }}
}

// childPart returns the program that serves its metrics at a socket. That is "" if it was not started.
func childPart(labels prometheus.Labels, at socket.Path) part {
	if at == "" {
		return downPart(labels)
	}
	gather := func(ctx context.Context) ([]*dto.MetricFamily, error) {
		text, err := fetch(ctx, at, "/metrics")
		if err != nil {
			return nil, err
		}
		parser := expfmt.NewTextParser(model.UTF8Validation)
		families, err := parser.TextToMetricFamilies(bytes.NewReader(text))
		return slices.Collect(maps.Values(families)), err
	}
	ready := func(ctx context.Context) error {
		_, err := fetch(ctx, at, "/readyz")
		return err
	}
	return part{labels, gather, ready}
}

func fetch(ctx context.Context, at socket.Path, route string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+route, nil)
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) { return at.Dial(ctx) }
	answer, err := (&http.Transport{DialContext: dial, DisableKeepAlives: true}).RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return nil, errors.New(answer.Status)
	}
	return io.ReadAll(answer.Body)
}
