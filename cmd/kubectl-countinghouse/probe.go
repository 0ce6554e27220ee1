package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// probeBytesMax bounds what is read of a server's probe or metrics.
const probeBytesMax = 16 << 20

// probe asks a server how it is. The pod's conditions would not do: they stay true for most of a minute after its node has died.
func (s *session) probe(ctx context.Context, kind serverKind, pod *corev1.Pod) serverReport {
	r := serverReport{Kind: kind.container, Name: pod.Name, Node: pod.Spec.NodeName, UnsafeToStop: pod.Annotations[resource.UnsafeToStop]}
	runs := slices.ContainsFunc(slices.Concat(pod.Status.ContainerStatuses, pod.Status.InitContainerStatuses), func(c corev1.ContainerStatus) bool {
		return c.Name == kind.container && c.State.Running != nil
	})
	if !runs {
		r.Problem = "does not run: " + cmp.Or(podstate.Failure(pod), "kubectl describe pod says why")
		return r
	}
	ports := kind.in(pod.Labels, &pod.Spec).Ports
	i := slices.IndexFunc(ports, func(p corev1.ContainerPort) bool { return p.Name == kind.port })
	if i < 0 {
		r.Problem = "cannot be asked: give the port of --metrics-listen the name " + kind.port
		return r
	}
	port := int(ports[i].ContainerPort)
	if _, err := s.get(ctx, pod.Name, port, kind.ready); err != nil {
		r.Problem = err.Error()
		return r
	}
	if kind.state == nil {
		return r
	}
	metrics, err := s.get(ctx, pod.Name, port, "/metrics")
	if err != nil {
		r.Problem = err.Error()
		return r
	}
	r.Role, r.Problem = kind.state(gauges(metrics))
	return r
}

// writerState returns the role of a writer that is ready, and its problem if it has one.
func writerState(gauges map[string]float64) (role, problem string) {
	active, isPaired := gauges["countinghouse_pair_active"]
	faulty := gauges["countinghouse_writer_faulty_instruments"]
	switch {
	case gauges["countinghouse_site_replica"] == 1:
		return roleReplica, ""
	case isPaired && active == 0:
		return roleStandby, ""
	case faulty > 0:
		return roleActive, fmt.Sprintf("cannot list %.0f of its instruments: its log names them", faulty)
	case isPaired && gauges["countinghouse_pair_standby_ready"] == 0:
		return roleActive, "has no standby that could take over"
	}
	return roleActive, ""
}

// exporterState is writerState for an exporter, which stays ready while its lake is out of reach.
func exporterState(gauges map[string]float64) (role, problem string) {
	if gauges["countinghouse_exporter_failing"] > 0 {
		return "", "cannot export: its log says why. If the lake is out of reach, queries fail too"
	}
	return "", ""
}

// feedState is writerState for a common feed, which stays ready while clusters are absent.
func feedState(gauges map[string]float64) (role, problem string) {
	var absent []string
	for series, up := range gauges {
		cluster, ok := strings.CutPrefix(series, `countinghouse_feed_cluster_up{name="`)
		if ok && up == 0 {
			absent = append(absent, strings.TrimSuffix(cluster, `"}`))
		}
	}
	if len(absent) == 0 {
		return "", ""
	}
	slices.Sort(absent)
	return "", "cannot read " + strings.Join(absent, ", ") + ": its log says why"
}

// gauges returns the samples of Prometheus' text format. Labels count as part of a name.
func gauges(text string) map[string]float64 {
	all := make(map[string]float64)
	for line := range strings.Lines(text) {
		name, number, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value, err := strconv.ParseFloat(number, 64); err == nil {
			all[name] = value
		}
	}
	return all
}

// get fetches a path from a pod. An error reads as the rest of a sentence about that pod.
func (s *session) get(ctx context.Context, pod string, port int, path string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	transport := http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(context.Context, string, string) (net.Conn, error) { return s.reach(ctx, s.namespace, pod, port) },
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost"+path, nil)
	if err != nil {
		return "", err
	}
	answer, err := transport.RoundTrip(request)
	if err != nil {
		return "", fmt.Errorf("does not answer: %w", err)
	}
	defer answer.Body.Close()
	body, err := io.ReadAll(io.LimitReader(answer.Body, probeBytesMax))
	if err != nil {
		return "", fmt.Errorf("does not answer: %w", err)
	}
	if answer.StatusCode != http.StatusOK {
		return "", fmt.Errorf("is not ready: %s", strings.TrimSpace(string(body)))
	}
	return string(body), nil
}
