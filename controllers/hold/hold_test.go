package hold

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/events"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

func TestAPodIsMarkedWhileItsExchangeSaysSo(t *testing.T) {
	long.Scenario(t)
	testMarks(t, component)
}

func TestAPodIsMarkedWhileItsWriterSaysSo(t *testing.T) { testMarks(t, resource.ComponentWriter) }

func testMarks(t *testing.T, component string) {
	var code atomic.Int64
	exchange := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if code.Load() == 0 {
			panic(http.ErrAbortHandler)
		}
		http.Error(w, "asked\n"+r.RequestURI, int(code.Load()))
	}))
	defer exchange.Close()
	at := exchange.Listener.Addr().(*net.TCPAddr)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "x-0", Labels: map[string]string{"app.kubernetes.io/instance": "x", resource.LabelComponent: component}}}
	pod.Spec.Containers = []corev1.Container{{Ports: []corev1.ContainerPort{{Name: "metrics", ContainerPort: int32(at.Port)}}}}
	pod.Status = corev1.PodStatus{PodIP: at.IP.String(), Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}
	partner := pod.DeepCopy()
	partner.Name = "x-1"
	ofAnotherPair := pod.DeepCopy()
	ofAnotherPair.Name = "y-1"
	recorder := events.NewFakeRecorder(8)
	r := &Reconciler{Client: fake.NewClientBuilder().WithObjects(pod, partner, ofAnotherPair).Build(), Events: recorder}
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	after := func(answer int64, want string) {
		t.Helper()
		code.Store(answer)
		key := client.ObjectKeyFromObject(pod)
		result, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: key})
		must(err)
		must(r.Get(t.Context(), key, pod))
		if pod.Annotations[Key] != want || (pod.Labels[Key] == "true") != (want != "") || result.RequeueAfter == 0 {
			t.Fatalf("after %d: %v, %v, %v; want %q", answer, pod.Labels, pod.Annotations, result, want)
		}
	}
	after(http.StatusOK, "")
	after(http.StatusConflict, "asked /stoppable")
	after(http.StatusOK, "")
	after(0, resource.CannotAsk)
	after(http.StatusForbidden, resource.CannotAsk) // a mesh's proxy
	after(http.StatusOK, "")
	must(r.Delete(t.Context(), partner))
	after(http.StatusConflict, "asked /stoppable?alone")
	pod.Status.Conditions = nil // it has crashed, and a rollout may be the remedy
	must(r.Status().Update(t.Context(), pod))
	after(0, "")
	pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: component, Ready: true}} // its node is lost
	must(r.Status().Update(t.Context(), pod))
	after(0, "")
	pod.Status.InitContainerStatuses = []corev1.ContainerStatus{{Name: "subscriber"}} // only the sidecar is down
	must(r.Status().Update(t.Context(), pod))
	after(0, resource.CannotAsk)
	if len(recorder.Events) != 4 {
		t.Errorf("%d events for four holds", len(recorder.Events))
	}
}
