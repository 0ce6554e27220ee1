package podstate

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

// If nobody knows whether a pod's container runs, it counts as running: its member may be
// needed for the quorum.
func TestRuns(t *testing.T) {
	state := func(phase corev1.PodPhase, containers ...corev1.ContainerState) *corev1.Pod {
		pod := new(corev1.Pod)
		pod.Status.Phase = phase
		for _, c := range containers {
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, corev1.ContainerStatus{State: c})
		}
		return pod
	}
	waiting := corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
	running := corev1.ContainerState{Running: &corev1.ContainerStateRunning{}}
	for what, c := range map[string]struct {
		pod  *corev1.Pod
		runs bool
	}{
		"not scheduled":      {state(corev1.PodPending), false},
		"pulls its image":    {state(corev1.PodPending, waiting), false},
		"crashes":            {state(corev1.PodRunning, waiting), false},
		"runs":               {state(corev1.PodRunning, running), true},
		"nobody has said":    {state(corev1.PodRunning), true},
		"seen by no kubelet": {state(corev1.PodUnknown), true},
	} {
		if got := Running(c.pod); got != c.runs {
			t.Errorf("%s: %t", what, got)
		}
	}
}
