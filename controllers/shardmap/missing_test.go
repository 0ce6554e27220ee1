package shardmap

import (
	"errors"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// Without the admission policy a shard with records can be deleted. No exchange could start with a map that lacks it.
func TestDeletedShardWithRecordsStaysInTheMap(t *testing.T) {
	used, unused := shard("used", []string{"ZZ1"}, v1.RoleLeader), shard("unused", []string{"ZZ2"}, v1.RoleLeader)
	used.Status.HoldsRecords = true
	f := newFixture(t, shard("s1", []string{"IF2501"}, v1.RoleLeader), used, unused)
	recorder := events.NewFakeRecorder(10)
	publish := func(changes ...error) string {
		t.Helper()
		_, err := (&Reconciler{Client: f, Uncached: f, Events: recorder}).Reconcile(t.Context(), demo)
		var c corev1.ConfigMap
		if err := errors.Join(errors.Join(changes...), err, f.Get(t.Context(), types.NamespacedName{Namespace: "trading", Name: "demo-shards"}, &c)); err != nil {
			t.Fatal(err)
		}
		return c.Data["shards.yaml"]
	}
	publish()
	publish(f.Delete(t.Context(), used), f.Delete(t.Context(), unused))
	if text := publish(); !strings.Contains(text, "ZZ1") || strings.Contains(text, "ZZ2") {
		t.Error(text)
	}
	if len(recorder.Events) == 0 || !strings.Contains(<-recorder.Events, "shard used was deleted") {
		t.Error("nobody is told")
	}
	if text := publish(f.Create(t.Context(), shard("restored", []string{"ZZ1"}, v1.RoleLeader))); strings.Contains(text, "used") {
		t.Error(text)
	}
}
