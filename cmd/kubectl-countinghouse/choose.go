package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

const (
	labelRelease  = "app.kubernetes.io/instance"
	labelSubchart = "countinghouse.io/subchart"
)

// installationOf returns the value of --release that chooses only a pod and its replicas.
func installationOf(pod *corev1.Pod) string {
	return cmp.Or(pod.Labels[labelSubchart], pod.Labels[labelRelease])
}

// pod returns a live pod of the first component that the release has.
func (v *venue) pod(ctx context.Context, s *session, port int, components ...string) (*corev1.Pod, error) {
	for _, component := range components {
		pods, err := v.pods(ctx, s, component)
		if err != nil {
			return nil, err
		}
		if len(pods) == 0 {
			continue
		}
		first := pods[0].Name
		ready := slices.DeleteFunc(pods, func(pod *corev1.Pod) bool { return !isRunning(pod) || !podstate.Ready(pod) })
		if len(ready) == 0 {
			return nil, program.Exit(program.ExitUnavailable, fmt.Errorf("no %s is ready: see the log of pod %s", component, first))
		}
		return s.firstReached(ctx, ready, port)
	}
	return nil, program.Exit(program.ExitUsage, fmt.Errorf("found no %s in namespace %s: give --namespace, or set %s.enabled in the chart",
		strings.Join(components, " or "), s.namespace, components[0]))
}

// pods returns the release's pods of a component. It fails if they belong to several installations.
func (v *venue) pods(ctx context.Context, s *session, component string) ([]*corev1.Pod, error) {
	var all corev1.PodList
	labels := kube.MatchingLabels{resource.LabelName: "countinghouse", resource.LabelComponent: component}
	if err := s.kube.List(ctx, &all, kube.InNamespace(s.namespace), labels); err != nil {
		return nil, apiError(err)
	}
	var named, inSubcharts []*corev1.Pod
	for i := range all.Items {
		switch pod := &all.Items[i]; v.release {
		case "", installationOf(pod):
			named = append(named, pod)
		case pod.Labels[labelRelease]:
			inSubcharts = append(inSubcharts, pod)
		}
	}
	if len(named) == 0 {
		named = inSubcharts
	}
	for _, pod := range named {
		if a, b := installationOf(named[0]), installationOf(pod); a != b {
			return nil, program.Exit(program.ExitUsage, fmt.Errorf("the releases %s and %s both have %ss: choose one with --release", a, b, component))
		}
	}
	return named, nil
}

// firstReached returns the pod whose node answers first. The pod of a dead node counts as ready for most of a minute.
func (s *session) firstReached(ctx context.Context, pods []*corev1.Pod, port int) (*corev1.Pod, error) {
	if len(pods) == 1 {
		return pods[0], nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	reached, failed := make(chan *corev1.Pod, len(pods)), make(chan error, len(pods))
	for _, pod := range pods {
		go func() {
			conn, err := s.reach(ctx, s.namespace, pod.Name, port)
			if err != nil {
				failed <- err
				return
			}
			conn.Close()
			reached <- pod
		}()
	}
	var all error
	for range pods {
		select {
		case pod := <-reached:
			return pod, nil
		case err := <-failed:
			all = errors.Join(all, err)
		}
	}
	return nil, program.Exit(program.ExitUnavailable, all)
}
