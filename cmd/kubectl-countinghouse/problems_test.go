package main

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/shards/roster"
)

func TestStatusNamesAClusterUntilItIsForgotten(t *testing.T) {
	w := newWorld(t)
	r := roster.Roster{"cffex": {Faults: []string{"has lost its exporter"}}, "old": {Faults: []string{"is missing"}}}
	w.create(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: roster.ConfigMap}, Data: map[string]string{roster.Key: r.String()}})
	for _, step := range []struct {
		command, says string
		exit          int
	}{
		{"status futures", "cluster cffex has lost its exporter", program.ExitFailed},
		{"status -o json", `"healthy":false,"namespace"`, program.ExitFailed},
		{"forget typo", "It names cffex, old", program.ExitUsage},
		{"forget cffex", "is forgotten", 0},
		{"status futures", "healthy", 0},
		{"status", "cluster old is missing", program.ExitFailed},
		{"forget old", "is forgotten", 0},
		{"status", "healthy", 0},
	} {
		out, err := w.execute("", strings.Fields(step.command)...)
		if program.ExitCode(err) != step.exit || !strings.Contains(out, step.says) {
			t.Fatalf("%+v: %v: %s", step, err, out)
		}
	}
}

func TestStatusNamesAVolumeThatHasNotGrown(t *testing.T) {
	for has, isWell := range map[string]bool{"1Gi": false, "2Gi": true} {
		w := newWorld(t)
		meta := metav1.ObjectMeta{Namespace: "trading", Name: "data", Labels: built.ExchangeLabels(), Annotations: map[string]string{"countinghouse.io/claim": "data=2Gi"}}
		w.create(&corev1.Service{ObjectMeta: meta})
		status := corev1.PersistentVolumeClaimStatus{Phase: corev1.ClaimBound, Capacity: corev1.ResourceList{corev1.ResourceStorage: resource.MustParse(has)}}
		w.create(&corev1.PersistentVolumeClaim{ObjectMeta: meta, Status: status})
		out, err := w.execute("", "status")
		if (err == nil) != isWell || strings.Contains(out, "has 1Gi, and the values ask for 2Gi") == isWell {
			t.Errorf("with %s: %s", has, out)
		}
	}
}
