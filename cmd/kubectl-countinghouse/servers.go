package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/internal/cli/output"
)

// serverKind is a program that status asks through its probes.
type serverKind struct {
	component string // label of its pod
	container string
	port      string // name of the port with its probes and metrics
	ready     string // path of the probe
	// state judges the metrics of a server that is ready. It is nil for an SQL server, whose probe runs a query.
	state func(gauges map[string]float64) (role, problem string)
}

var serverKinds = []serverKind{
	{resource.ComponentWriter, resource.ComponentWriter, "metrics", "/readyz", writerState},
	{"history", "exporter", "metrics", "/readyz", exporterState},
	{"history", "sql", "sql-metrics", "/readyz?service=clusters", nil},
	{"feed", "feed", "metrics", "/readyz", feedState},
}

// The roles of a writer.
const (
	roleActive  = "active"
	roleStandby = "standby"
	roleReplica = "replica"
)

// serverReport is what status shows of a writer, an exporter, an SQL server or a feed.
type serverReport struct {
	Kind string `json:"kind"`
	// Name is the pod's. For missing pods it names their StatefulSet or Deployment.
	Name         string `json:"name"`
	Node         string `json:"node,omitempty"`
	Role         string `json:"role,omitempty"`
	Healthy      bool   `json:"healthy"`
	Problem      string `json:"problem,omitempty"`
	UnsafeToStop string `json:"unsafe_to_stop,omitempty"`
}

// in returns the kind's container in a pod or a template, or nil.
func (k serverKind) in(labels map[string]string, spec *corev1.PodSpec) *corev1.Container {
	if labels[resource.LabelName] != "countinghouse" || labels[resource.LabelComponent] != k.component {
		return nil
	}
	for _, c := range slices.Concat(spec.Containers, spec.InitContainers) {
		if c.Name == k.container {
			return &c
		}
	}
	return nil
}

// servers reports on the writers, exporters, SQL servers and feeds of the namespace.
func (s *session) servers(ctx context.Context) ([]serverReport, error) {
	var list corev1.PodList
	if err := s.kube.List(ctx, &list, kube.InNamespace(s.namespace), kube.MatchingLabels{resource.LabelName: "countinghouse"}); err != nil {
		return nil, apiError(err)
	}
	pods := slices.DeleteFunc(list.Items, hasEnded)
	slices.SortFunc(pods, func(a, b corev1.Pod) int { return strings.Compare(a.Name, b.Name) })
	workloads, err := s.workloads(ctx)
	if err != nil {
		return nil, err
	}
	all := []serverReport{}
	for _, kind := range serverKinds {
		own := slices.DeleteFunc(slices.Clone(pods), func(pod corev1.Pod) bool { return kind.in(pod.Labels, &pod.Spec) == nil })
		reports := make([]serverReport, len(own))
		var asking sync.WaitGroup
		for i := range own {
			asking.Go(func() { reports[i] = s.probe(ctx, kind, &own[i]) })
		}
		asking.Wait()
		all = append(all, reports...)
		all = append(all, kind.missing(workloads, own)...)
	}
	for i := range all {
		r := &all[i]
		isActivePartner := func(other serverReport) bool { return other.Role == roleActive && r.isPartner(other) }
		if r.Role == roleStandby && !slices.ContainsFunc(all, isActivePartner) {
			r.Problem = "has no active partner; if that lasts, its log says why"
		}
		r.Healthy = r.Problem == ""
	}
	return all, nil
}

// hasEnded reports whether a pod only waits to be removed. Its successor counts, or the lack of one.
func hasEnded(pod corev1.Pod) bool {
	return !pod.DeletionTimestamp.IsZero() || pod.Status.Phase == corev1.PodFailed || pod.Status.Phase == corev1.PodSucceeded
}

// isPartner reports whether two writers' names differ only in the ordinal.
func (r serverReport) isPartner(other serverReport) bool {
	const digits = "0123456789"
	return r.Kind == resource.ComponentWriter && strings.TrimRight(r.Name, digits) == strings.TrimRight(other.Name, digits)
}

// workload is a StatefulSet or a Deployment.
type workload struct {
	kind, name string
	replicas   int32
	template   corev1.PodTemplateSpec
}

// workloads returns those of the namespace that the user may list.
func (s *session) workloads(ctx context.Context) (all []workload, err error) {
	var sets appsv1.StatefulSetList
	var deployments appsv1.DeploymentList
	for _, list := range []kube.ObjectList{&sets, &deployments} {
		err := s.kube.List(ctx, list, kube.InNamespace(s.namespace))
		if err != nil && !apierrors.IsForbidden(err) {
			return nil, apiError(err)
		}
	}
	for _, w := range sets.Items {
		all = append(all, workload{"statefulset", w.Name, *w.Spec.Replicas, w.Spec.Template})
	}
	for _, w := range deployments.Items {
		all = append(all, workload{"deployment", w.Name, *w.Spec.Replicas, w.Spec.Template})
	}
	return all, nil
}

// missing reports the kind's workloads that lack pods.
func (k serverKind) missing(workloads []workload, pods []corev1.Pod) (all []serverReport) {
	for _, w := range workloads {
		if k.in(w.template.Labels, &w.template.Spec) == nil {
			continue
		}
		var has int32
		for i := range pods {
			if strings.HasPrefix(pods[i].Name, w.name+"-") {
				has++
			}
		}
		r := serverReport{Kind: k.container, Name: w.kind + "/" + w.name}
		switch {
		case w.replicas == 0:
			r.Problem = "is scaled to 0"
		case has < w.replicas:
			r.Problem = fmt.Sprintf("has %d of %d pods: one is still ending, as on a dead node, or kubectl describe %s says why none is created", has, w.replicas, r.Name)
		default:
			continue
		}
		all = append(all, r)
	}
	return all
}

// serverFaults names the exchanges and servers that need attention.
func serverFaults(exchanges []exchangeReport, servers []serverReport) (faults []string) {
	for _, x := range exchanges {
		if x.Error != "" {
			faults = append(faults, "exchange "+x.Pod+" needs attention")
		}
	}
	for _, r := range servers {
		if !r.Healthy {
			faults = append(faults, r.Kind+" "+r.Name+" needs attention")
		}
	}
	return faults
}

func printServers(p *output.Printer, all []serverReport) {
	var rows [][]string
	for _, r := range all {
		state := p.Good("healthy")
		if !r.Healthy {
			state = p.Bad("needs attention")
		}
		rows = append(rows, []string{r.Kind, r.Name, output.Clip(orDash(r.Node), 24), orDash(r.Role), state})
	}
	p.Table([]string{"server", "pod", "node", "role", "state"}, rows)
	for i, r := range all {
		if r.Problem != "" {
			printWrapped(p, r.Kind, r.Name+" "+r.Problem)
		}
		if r.UnsafeToStop != "" {
			printWrapped(p, r.Kind, r.Name+" holds up drains and rollouts: "+r.UnsafeToStop)
		}
		isBeside := func(other serverReport) bool { return other.Node == r.Node && r.isPartner(other) }
		if r.Node != "" && slices.ContainsFunc(all[:i], isBeside) {
			printWrapped(p, r.Kind, r.Name+" shares its node with its partner, so both would fail together")
		}
	}
}
