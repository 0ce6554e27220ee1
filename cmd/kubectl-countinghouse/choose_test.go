package main

import (
	"context"
	"net"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/countinghouse/countinghouse/controllers/resource"
)

func TestCommandsReachALiveWriterOfTheirSubchart(t *testing.T) {
	objects := fake.NewClientBuilder()
	for name, ready := range map[string]corev1.ConditionStatus{"a-0": "True", "a-1": "True", "b-0": "False"} {
		labels := map[string]string{resource.LabelName: "countinghouse", resource.LabelComponent: resource.ComponentWriter, labelRelease: "x", labelSubchart: name[:1]}
		objects.WithObjects(&corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels},
			Status:     corev1.PodStatus{Phase: corev1.PodRunning, Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready}}},
		})
	}
	s := &session{kube: objects.Build(), timeout: time.Hour, reach: func(ctx context.Context, _, pod string, _ int) (net.Conn, error) {
		if pod == "a-0" { // its node has just died
			<-ctx.Done()
			return nil, ctx.Err()
		}
		conn, _ := net.Pipe()
		return conn, nil
	}}
	choose := func(release string) (*corev1.Pod, error) {
		return (&venue{release: release}).pod(t.Context(), s, exchangePort, "exchange", resource.ComponentWriter)
	}
	if pod, err := choose("a"); err != nil || pod.Name != "a-1" {
		t.Errorf("%v, %v", pod, err)
	}
	for release, want := range map[string]string{"": "choose one", "x": "choose one", "b": "no writer is ready", "c": "found no exchange or writer"} {
		if _, err := choose(release); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("--release=%s: %v", release, err)
		}
	}
}
