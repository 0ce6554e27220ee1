package controllers

import (
	"context"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// unreachable is a shard whose members are ready, but do not answer the operator.
type unreachable struct{ *world }

func (unreachable) Leader(context.Context) (*storagepb.StatusResponse, error) {
	return nil, rpcerr.ErrUnavailable
}

// stopPods replaces the pods of members by ones that do not start, and gives them a status.
func (w *world) stopPods(status corev1.ContainerStatus, ids ...string) {
	for _, id := range ids {
		w.dead[id] = true
		w.must(w.client.Delete(w.t.Context(), w.pod(id)))
	}
	w.converge()
	for _, id := range ids {
		pod := w.pod(id)
		pod.Status.Phase, pod.Status.ContainerStatuses = corev1.PodPending, []corev1.ContainerStatus{status}
		w.must(w.client.Status().Update(w.t.Context(), pod))
	}
}

func TestAShardStallsOnceWaitingWillNotHelp(t *testing.T) {
	for name, c := range map[string]struct {
		after time.Duration
		says  string
		fault func(*world)
	}{
		"a crash loop": {0, "exit code 2", func(w *world) {
			crash := &corev1.ContainerStateTerminated{ExitCode: 2, FinishedAt: metav1.NewTime(w.certs.clock)}
			w.stopPods(corev1.ContainerStatus{RestartCount: 3, LastTerminationState: corev1.ContainerState{Terminated: crash}}, "futures-1")
		}},
		"a mistyped image": {90 * time.Second, "ImagePullBackOff", func(w *world) {
			w.stopPods(corev1.ContainerStatus{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}}, "futures-1")
		}},
		"no election":       {electsWithin, "none answers as the leader", func(w *world) { w.ill = func(*corev1.Pod) bool { return true } }},
		"no answer":         {electsWithin, "none answers as the leader", func(w *world) { w.admin = unreachable{w} }},
		"no quorum of pods": {outageMax, "no leader", func(w *world) { w.stopPods(corev1.ContainerStatus{}, "futures-1", "futures-2") }},
		"full disks":        {outageMax, "disks are full", func(w *world) { w.refuses = "the disks are full" }},
		"an unready member": {podstate.StalledAfter, "futures-1 does not get well", func(w *world) { w.ill = func(p *corev1.Pod) bool { return p.Name == "futures-1" } }},
		"a foreign volume":  {podstate.StalledAfter, "another history", func(w *world) { w.problems["futures-1"] = "it is of another history" }},
		"a dropped instrument": {podstate.StalledAfter, "IC2501 holds", func(w *world) {
			w.admin = &keeper{world: w}
			w.spec(func(s *v1.InstrumentShardSpec) { s.Instruments = []string{"IF2501"} })
		}},
		"paused without pods": {outageMax, "paused", func(w *world) {
			w.spec(func(s *v1.InstrumentShardSpec) { s.Paused = true })
			for _, id := range threeMembers {
				w.must(w.client.Delete(w.t.Context(), w.pod(id)))
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := newWorld(t)
			w.runs(3)
			c.fault(w)
			if c.after > 0 {
				w.converge()
				w.pass(c.after - time.Second)
				w.doesNotStall()
			}
			w.pass(time.Second)
			w.stallsWith(c.says)

			w.ill, w.admin, w.refuses = nil, nil, ""
			for id := range w.dead {
				w.must(w.client.Delete(t.Context(), w.pod(id)))
			}
			clear(w.dead)
			clear(w.problems)
			w.spec(func(s *v1.InstrumentShardSpec) { s.Paused = false })
			w.converge()
			w.doesNotStall()
		})
	}
}

func TestAPodOnADeadNodeStalls(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	pod := w.pod("futures-1")
	pod.Finalizers = []string{"example.com/no-kubelet-confirms"}
	w.must(w.client.Update(t.Context(), pod))
	w.must(w.client.Delete(t.Context(), pod))
	w.converge() // the world's clock is far ahead of the deletion
	w.stallsWith("does not end")
}

func TestAMemberThatReadsItsLogStallsNothing(t *testing.T) {
	w := newWorld(t)
	w.runs(1)
	w.ill = func(*corev1.Pod) bool { return true }
	pod := w.pod("futures-0")
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Started: new(false), State: corev1.ContainerState{Running: new(corev1.ContainerStateRunning)}}}
	w.must(w.client.Status().Update(t.Context(), pod))
	w.converge()
	w.pass(20 * time.Minute)
	w.doesNotStall()
}
