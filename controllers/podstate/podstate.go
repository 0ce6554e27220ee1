// Package podstate interprets the status of a storage node's pod.
package podstate

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

// Ready reports whether a pod is ready.
func Ready(pod *corev1.Pod) bool { return has(pod, corev1.PodReady, corev1.ConditionTrue) }

// UnreadySince reports whether the kubelet says that a pod has not been ready since then. It checks the containers too:
// if a kubelet stops reporting, the pod's condition turns false while its containers stay ready.
func UnreadySince(pod *corev1.Pod, then time.Time) bool {
	for _, c := range pod.Status.ContainerStatuses {
		if c.Ready {
			return false
		}
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.Status == corev1.ConditionFalse && !c.LastTransitionTime.After(then)
		}
	}
	return !pod.CreationTimestamp.After(then)
}

// Unready returns 0 for a ready pod, else 1. It is a sort key.
func Unready(pod *corev1.Pod) int {
	if Ready(pod) {
		return 0
	}
	return 1
}

// Unschedulable reports whether no node suits a pod at present.
func Unschedulable(pod *corev1.Pod) bool { return has(pod, corev1.PodScheduled, corev1.ConditionFalse) }

func has(pod *corev1.Pod, condition corev1.PodConditionType, status corev1.ConditionStatus) bool {
	return slices.ContainsFunc(pod.Status.Conditions, func(c corev1.PodCondition) bool { return c.Type == condition && c.Status == status })
}

// HasNode reports whether a pod has a node to run on.
func HasNode(pod *corev1.Pod) bool {
	return pod.Spec.NodeName != "" || pod.Status.Phase == corev1.PodRunning
}

// Running reports whether a container of a pod runs, or may run.
func Running(pod *corev1.Pod) bool {
	if pod.Status.Phase != corev1.PodRunning {
		return pod.Status.Phase != corev1.PodPending && pod.Status.Phase != ""
	}
	return len(pod.Status.ContainerStatuses) == 0 || slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.State.Running != nil
	})
}

// Starting reports whether a pod's container runs and has not finished its start. This may
// take minutes, while the storage node reads its log.
func Starting(pod *corev1.Pod) bool {
	return slices.ContainsFunc(pod.Status.ContainerStatuses, func(c corev1.ContainerStatus) bool {
		return c.State.Running != nil && c.Started != nil && !*c.Started
	})
}

// Initializing returns the first init container of a pending pod that has yet to finish, or "". Sidecars never finish,
// and do not count.
func Initializing(pod *corev1.Pod) string {
	if pod.Status.Phase != corev1.PodPending && pod.Status.Phase != "" {
		return ""
	}
	for _, c := range pod.Spec.InitContainers {
		isSidecar := c.RestartPolicy != nil && *c.RestartPolicy == corev1.ContainerRestartPolicyAlways
		ended := initState(pod, c.Name).Terminated
		if hasFinished := ended != nil && ended.ExitCode == 0; !hasFinished && !isSidecar {
			return c.Name
		}
	}
	return ""
}

// InitRuns reports whether the container that Initializing returns is running.
func InitRuns(pod *corev1.Pod) bool { return initState(pod, Initializing(pod)).Running != nil }

func initState(pod *corev1.Pod, name string) corev1.ContainerState {
	for _, c := range pod.Status.InitContainerStatuses {
		if c.Name == name {
			return c.State
		}
	}
	return corev1.ContainerState{}
}

// stuckAfter is the age from which a pod that is not ready counts as stuck without any
// other sign.
const stuckAfter = time.Minute

// Stuck reports whether a pod may never get ready.
func Stuck(pod *corev1.Pod, now time.Time) bool {
	if Ready(pod) {
		return false
	}
	return now.After(pod.CreationTimestamp.Add(stuckAfter)) || Failure(pod) != ""
}

// Failure returns what keeps a pod from starting, in the words of the scheduler or the
// kubelet, or "". The pod may be nil.
func Failure(pod *corev1.Pod) string {
	if pod == nil {
		return ""
	}
	if pod.Status.Phase == corev1.PodFailed && pod.Status.Reason != "" {
		return pod.Status.Reason
	}
	for _, c := range pod.Status.Conditions {
		if c.Type == corev1.PodScheduled && c.Status == corev1.ConditionFalse {
			return cmp.Or(c.Message, c.Reason, "no node suits it")
		}
	}
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		if w := c.State.Waiting; w != nil && w.Reason != "" && w.Reason != "ContainerCreating" {
			return w.Reason // the message has changing numbers
		}
	}
	return ""
}

// StalledAfter is how long a pod may fail to start before somebody has to look at it.
const StalledAfter = 5 * time.Minute

const (
	// A container is in a crash loop if it is not ready and has exited crashesMin times, the last time within
	// crashedWithin. It may be running at the moment.
	crashesMin    = 3
	crashedWithin = 10 * time.Minute // the kubelet waits up to 5 minutes between two starts
)

// retriedFor is how long the kubelet may try in vain to pull an image or to create a container.
const retriedFor = 90 * time.Second

// LastingFailure is like Failure, but returns "" while waiting may help. It also detects failures that only
// show over time: the kubelet reports a missing secret just like a normal start.
func LastingFailure(pod *corev1.Pod, now time.Time) string {
	for _, c := range slices.Concat(pod.Status.InitContainerStatuses, pod.Status.ContainerStatuses) {
		last := c.LastTerminationState.Terminated
		if last != nil && !c.Ready && c.RestartCount >= crashesMin && now.Before(last.FinishedAt.Add(crashedWithin)) {
			return fmt.Sprintf("it ends again and again, the last time with exit code %d (%s)", last.ExitCode, last.Reason)
		}
	}
	why, patience := Failure(pod), StalledAfter
	switch why {
	case "InvalidImageName", "ErrImageNeverPull":
		return why
	case "ErrImagePull", "ImagePullBackOff", "CreateContainerConfigError", "CreateContainerError":
		patience = retriedFor
	}
	if now.Before(pod.CreationTimestamp.Add(patience)) {
		return ""
	}
	for _, c := range pod.Status.ContainerStatuses {
		if waits := c.State.Waiting; c.LastTerminationState.Terminated == nil && waits != nil && waits.Reason == "ContainerCreating" {
			return "its container is not created: kubectl describe pod says which secret, ConfigMap or volume is missing"
		}
	}
	return why
}

// Admission holds the fields that the API server may set or change when it creates a pod. The values come from the
// service account, the namespace's limit ranges, priority classes, runtime classes and webhooks. No field contains the
// pod's name.
type Admission struct {
	PullSecrets  []corev1.LocalObjectReference
	Resources    corev1.ResourceRequirements
	Image        string
	Priority     *int32
	NodeSelector map[string]string
	Tolerations  []corev1.Toleration
	Affinity     *corev1.Affinity
	Runtime      *string
	Overhead     corev1.ResourceList
	Injected     []string // names and images of containers that the operator did not add
}

// AdmissionOf returns the fields of a pod that admission may have changed.
func AdmissionOf(pod *corev1.Pod) Admission {
	s := &pod.Spec
	out := Admission{
		PullSecrets: s.ImagePullSecrets, Priority: s.Priority, NodeSelector: s.NodeSelector,
		Tolerations: s.Tolerations, Affinity: s.Affinity, Runtime: s.RuntimeClassName, Overhead: s.Overhead,
	}
	own := func(c corev1.Container) bool {
		return c.Name == resource.Container || c.Name == resource.RestoreContainer
	}
	if i := slices.IndexFunc(s.Containers, own); i >= 0 {
		out.Resources, out.Image = s.Containers[i].Resources, s.Containers[i].Image
	}
	for _, c := range slices.Concat(s.InitContainers, s.Containers) {
		if !own(c) {
			out.Injected = append(out.Injected, c.Name+" "+c.Image)
		}
	}
	return out
}

// Lookup resolves the members' host names from their pods, by name, so that the operator needs no DNS.
func Lookup(pods map[string]*corev1.Pod) func(ctx context.Context, host string) ([]string, error) {
	ips := make(map[string]string, len(pods))
	for name, pod := range pods {
		ips[name] = pod.Status.PodIP
	}
	return func(_ context.Context, host string) ([]string, error) {
		name, _, _ := strings.Cut(host, ".")
		if ips[name] == "" {
			return nil, fmt.Errorf("pod %s has no address", name)
		}
		return []string{ips[name]}, nil
	}
}
