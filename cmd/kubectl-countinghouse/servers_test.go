package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// serverPod returns a running pod with all servers of a component.
func serverPod(name, component string) *corev1.Pod {
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: name}}
	pod.Labels = map[string]string{built.LabelName: "countinghouse", built.LabelComponent: component}
	running := corev1.ContainerState{Running: new(corev1.ContainerStateRunning)}
	for _, kind := range serverKinds {
		if kind.component == component {
			pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{Name: kind.container, Ports: []corev1.ContainerPort{{Name: kind.port}}})
			pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, corev1.ContainerStatus{Name: kind.container, State: running})
		}
	}
	return pod
}

// answers adds a pod that gives one answer to every request.
func (w *world) answers(pod *corev1.Pod, code int, body string) {
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) { http.Error(out, body, code) }))
	w.t.Cleanup(server.Close)
	w.addrs[pod.Name] = server.Listener.Addr().String()
	w.create(pod)
}

// writers adds a StatefulSet, and a ready pod for each text of metrics.
func writers(replicas int32, metrics ...string) func(*world) {
	return func(w *world) {
		pod := serverPod("spot-writer", "writer")
		template := corev1.PodTemplateSpec{ObjectMeta: pod.ObjectMeta, Spec: pod.Spec}
		w.create(&appsv1.StatefulSet{ObjectMeta: pod.ObjectMeta, Spec: appsv1.StatefulSetSpec{Replicas: &replicas, Template: template}})
		for i, text := range metrics {
			w.answers(serverPod(fmt.Sprint("spot-writer-", i), "writer"), http.StatusOK, text)
		}
	}
}

func TestStatusCoversTheServers(t *testing.T) {
	long.Scenario(t)
	const (
		alone   = "countinghouse_pair_active 1\n"
		active  = alone + "countinghouse_pair_standby_ready 1\n"
		standby = "countinghouse_pair_active 0\n"
		replica = standby + "countinghouse_site_replica 1\n"
	)
	for _, c := range []struct {
		says    string
		healthy bool
		setUp   func(*world)
	}{
		{"spot-writer-0 - active healthy", true, writers(1, "")},
		{"spot-writer-1 - standby healthy", true, writers(2, active, standby)},
		{"spot-writer-1 - replica healthy", true, writers(2, replica, replica)},
		{"spot-writer-0 has no active partner", false, writers(2, standby, standby)},
		{"spot-writer-0 has no standby", false, writers(2, alone, standby)},
		{"statefulset/spot-writer has 1 of 2 pods", false, writers(2, active)},
		{"is scaled to 0", false, writers(0)},
		{"cannot list 2 of its instruments", false, writers(1, "countinghouse_writer_faulty_instruments 2")},
		{"is not ready: it starts", false, func(w *world) { w.answers(serverPod("w-0", "writer"), http.StatusServiceUnavailable, "it starts") }},
		{"does not run: no node fits", false, func(w *world) {
			pod := serverPod("w-0", "writer")
			pod.Status = corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "no node fits"}}}
			w.create(pod)
		}},
		{"exporter h cannot export", false, func(w *world) {
			w.answers(serverPod("h", "history"), http.StatusOK, "countinghouse_exporter_failing 1")
		}},
		{"feed f cannot read spot:", false, func(w *world) {
			w.answers(serverPod("f", "feed"), http.StatusOK, `countinghouse_feed_cluster_up{name="futures"} 1
countinghouse_feed_cluster_up{name="spot"} 0`)
		}},
		{"sql h is not ready: queries fail", false, func(w *world) {
			server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, r *http.Request) {
				if r.URL.Query().Get("service") == "clusters" {
					http.Error(out, "queries fail", http.StatusServiceUnavailable)
				}
			}))
			w.t.Cleanup(server.Close)
			w.addrs["h"] = server.Listener.Addr().String()
			w.create(serverPod("h", "history"))
		}},
		{"exporter h does not answer", false, func(w *world) { w.create(serverPod("h", "history")) }},
		{"sql h does not run: CrashLoopBackOff error: sql h needs attention", false, func(w *world) {
			pod := serverPod("h", "history")
			pod.Status.ContainerStatuses[1].State = corev1.ContainerState{Waiting: &corev1.ContainerStateWaiting{Reason: "CrashLoopBackOff"}}
			w.answers(pod, http.StatusOK, "")
		}},
		{"sql successor - - healthy", true, func(w *world) {
			evicted := serverPod("evicted", "history")
			evicted.Status.Phase = corev1.PodFailed
			w.create(evicted)
			w.answers(serverPod("successor", "history"), http.StatusOK, "countinghouse_sql_failing 0")
		}},
		{"exchange ch-exchange-1 needs attention", false, func(w *world) {
			writers(1, "")(w)
			delete(w.addrs, "ch-exchange-1")
		}},
	} {
		t.Run(c.says, func(t *testing.T) {
			w := newWorld(t)
			c.setUp(w)
			out, err := w.execute("", "status")
			if (err == nil) != c.healthy || !strings.Contains(strings.Join(strings.Fields(out), " "), c.says) {
				t.Error(out)
			}
			out, err = w.execute("", "status", "-o", "json")
			var got struct {
				Healthy bool
				Servers []serverReport
			}
			if err := json.NewDecoder(strings.NewReader(out)).Decode(&got); err != nil {
				t.Fatal(err)
			}
			if (err == nil) != c.healthy || got.Healthy != c.healthy || len(got.Servers) == 0 {
				t.Error(out)
			}
		})
	}
}
