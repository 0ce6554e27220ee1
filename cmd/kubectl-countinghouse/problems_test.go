package main

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/controllers/roster"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// commandStep is a command, with a part of its output and its exit code.
type commandStep struct {
	command, says string
	exit          int
}

func (w *world) expectSteps(steps []commandStep) {
	w.t.Helper()
	for _, step := range steps {
		out, err := w.execute("", strings.Fields(step.command)...)
		if program.ExitCode(err) != step.exit || !strings.Contains(out, step.says) {
			w.t.Fatalf("%+v: %v: %s", step, err, out)
		}
	}
}

// worldWithRecords has a shard that a release has made, and that holds records.
func worldWithRecords(t *testing.T) *world {
	w := newWorld(t)
	shard := w.healthy()
	if err := w.kube.Delete(t.Context(), shard); err != nil {
		t.Fatal(err)
	}
	metav1.SetMetaDataAnnotation(&shard.ObjectMeta, v1.AnnotationAppliedWith, shard.Name)
	shard.Status.HoldsRecords = true
	w.create(shard)
	return w
}

func TestStatusNamesAClusterUntilItIsForgotten(t *testing.T) {
	w := worldWithRecords(t)
	r := roster.Roster{"cffex": {HadExporter: true}, "old": {Entries: map[string]clusters.Cluster{"view": {Name: "old", Lake: "/old"}}}}
	w.create(&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: "trading", Name: roster.ConfigMap}, Data: map[string]string{roster.Key: r.String()}})
	w.expectSteps([]commandStep{
		{"status futures", "cluster cffex has lost its exporter", program.ExitFailed},
		{"status -o json", `"healthy":false,"namespace"`, program.ExitFailed},
		{"forget typo", "It names cffex, old", program.ExitUsage},
		{"forget cffex", "is forgotten", 0},
		{"status futures", "cluster old is missing", program.ExitFailed},
		{"status", "cluster old is missing", program.ExitFailed},
		{"forget old", "is forgotten", 0},
		{"status", "healthy", 0},
	})
}

func TestStatusNamesADroppedClusterWithoutARoster(t *testing.T) {
	w := worldWithRecords(t)
	view := metav1.ObjectMeta{Namespace: "trading", Name: "view", Labels: map[string]string{"countinghouse.io/view": "view"}}
	w.create(&corev1.Service{ObjectMeta: view})
	w.create(&corev1.ConfigMap{ObjectMeta: view, Data: map[string]string{"clusters.yaml": "clusters: [{name: old, lake: /old}]"}})
	w.expectSteps([]commandStep{
		{"status futures", "cluster cffex has records that no view reads", program.ExitFailed},
		{"forget cffex", "is forgotten", 0},
		{"status futures", "healthy", 0},
	})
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
