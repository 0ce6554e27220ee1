package readers

import (
	"net"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

// exchange answers health checks, in the role that the test sets.
type exchange struct {
	mu   sync.Mutex
	role string
}

func (x *exchange) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x.mu.Lock()
	defer x.mu.Unlock()
	switch service := r.URL.Query().Get("service"); {
	case x.role == "mute", x.role == "half mute" && service != "":
		panic(http.ErrAbortHandler)
	case x.role == "starting", x.role == "standby" && service != "":
		w.WriteHeader(http.StatusServiceUnavailable)
	}
}

func (x *exchange) set(role string) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.role = role
}

// Readers are led to the exchange that stands by, through takeovers, and to the active one
// while no other stands by.
func TestReadersGoToTheStandby(t *testing.T) {
	var exchanges [3]exchange
	exchanges[2].set("active") // alone, in another subchart
	var objects []client.Object
	for i, name := range []string{"x-0", "x-1", "y-0"} {
		s := httptest.NewServer(&exchanges[i])
		t.Cleanup(s.Close)
		host, port, err := net.SplitHostPort(s.Listener.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		number, err := strconv.Atoi(port)
		if err != nil {
			t.Fatal(err)
		}
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: name, Labels: map[string]string{labelRelease: "records", resource.LabelReads: "true"}}}
		pod.Spec.Containers = []corev1.Container{{Name: "exchange", Ports: []corev1.ContainerPort{{Name: "metrics", ContainerPort: int32(number)}}}}
		pod.Status.PodIP = host
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		objects = append(objects, pod)
	}
	other := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: "other", Labels: map[string]string{labelRelease: "records"}}}
	c := fake.NewClientBuilder().WithObjects(append(objects, other)...).Build()
	r := &Reconciler{Client: c}
	requests := ofRelease(t.Context(), objects[0])
	want := ctrl.Request{NamespacedName: types.NamespacedName{Namespace: "trading", Name: "records"}}
	if len(requests) != 1 || requests[0] != want || ofRelease(t.Context(), other) != nil {
		t.Fatalf("%v for an exchange, %v for another pod", requests, ofRelease(t.Context(), other))
	}
	for _, step := range []struct{ first, second, readers string }{
		{"starting", "starting", "x-0 x-1"},
		{"active", "starting", "x-0 x-1"},
		{"active", "standby", "x-1"},
		{"mute", "active", "x-0 x-1"}, // the first one was killed
		{"standby", "active", "x-0"},
		{"active", "standby", "x-1"}, // handed over
		{"active", "mute", "x-0 x-1"},
		{"active", "half mute", "x-0 x-1"},
	} {
		exchanges[0].set(step.first)
		exchanges[1].set(step.second)
		if result, err := r.Reconcile(t.Context(), want); err != nil || result.RequeueAfter != pollEvery {
			t.Fatalf("%+v, %v", result, err)
		}
		var pods corev1.PodList
		if err := c.List(t.Context(), &pods, client.MatchingLabels{resource.LabelReads: "true"}); err != nil {
			t.Fatal(err)
		}
		var got []string
		for i := range pods.Items {
			got = append(got, pods.Items[i].Name)
		}
		if strings.Join(got, " ") != step.readers+" y-0" {
			t.Errorf("%s and %s: readers are led to %v, want %s y-0", step.first, step.second, got, step.readers)
		}
	}
}
