package controllers

import (
	"testing"
	"time"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// kstatus returns what tools that wait for objects, such as Flux and Helm, think of the
// shard.
func (w *world) kstatus() status.Status {
	w.t.Helper()
	object, err := runtime.DefaultUnstructuredConverter.ToUnstructured(w.shard())
	if err != nil {
		w.t.Fatal(err)
	}
	result, err := status.Compute(&unstructured.Unstructured{Object: object})
	if err != nil {
		w.t.Fatal(err)
	}
	w.t.Logf("%s: %s", result.Status, result.Message)
	return result.Status
}

func TestToolsThatWaitForShards(t *testing.T) {
	long.Scenario(t)
	// pulls sets the state of pods with badImage, as the kubelet does.
	pulls := func(w *world) {
		w.pullsNothingBad()
		before := w.cluster
		w.cluster = func() {
			before()
			for id := range w.dead {
				pod := w.pod(id)
				if pod == nil || !w.dead[id] || len(pod.Status.ContainerStatuses) > 0 {
					continue
				}
				pod.Status.ContainerStatuses = []corev1.ContainerStatus{{State: corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "ImagePullBackOff"}}}}
				if err := w.client.Status().Update(t.Context(), pod); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	for name, c := range map[string]struct {
		do   func(*world)
		want status.Status
	}{
		"runs": {func(*world) {}, status.CurrentStatus},
		"changed, and not seen yet": {func(w *world) {
			w.spec(func(s *v1.InstrumentShardSpec) { s.Image = fixedImage })
		}, status.InProgressStatus},
		"a member is away": {func(w *world) {
			w.ill = func(pod *corev1.Pod) bool { return pod.Name == "futures-1" }
			if err := w.client.Delete(t.Context(), w.pod("futures-1")); err != nil {
				t.Fatal(err)
			}
			w.converge()
		}, status.InProgressStatus},
		"an image that does not exist": {func(w *world) {
			pulls(w)
			w.spec(func(s *v1.InstrumentShardSpec) { s.Image = badImage })
			w.converge()
			if got := w.kstatus(); got != status.InProgressStatus {
				t.Errorf("at first: %s", got)
			}
			w.pass(time.Hour)
		}, status.FailedStatus},
		"the quorum is lost": {func(w *world) {
			w.lose("futures-0")
			w.lose("futures-1")
			w.converge()
		}, status.FailedStatus},
		"the shard map cannot be written": {func(w *world) {
			w.mapObstacle = "exceeded quota"
			w.converge()
		}, status.FailedStatus},
		"another authority": {func(w *world) {
			w.annotate(built.AnnotationRotate, "now")
			w.converge()
		}, status.CurrentStatus},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.runs(3)
			c.do(w)
			if got := w.kstatus(); got != c.want {
				t.Errorf("%s, want %s: %+v", got, c.want, w.shard().Status.Conditions)
			}
		})
	}
}
