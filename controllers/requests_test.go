package controllers

import (
	"maps"
	"strings"
	"testing"

	"github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// A hibernated shard has no pods, keeps its volumes, and wakes up with its members.
func TestHibernation(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	before := w.place()
	w.spec(func(s *v1.InstrumentShardSpec) { s.Hibernated = true })
	w.converge()
	var pods corev1.PodList
	var claims corev1.PersistentVolumeClaimList
	if err := w.list(&pods); err != nil {
		t.Fatal(err)
	}
	if err := w.list(&claims); err != nil {
		t.Fatal(err)
	}
	if len(pods.Items) != 0 || len(claims.Items) != 3 || len(w.broken) > 0 {
		t.Errorf("%d pods, %d volumes, %v", len(pods.Items), len(claims.Items), w.broken)
	}
	conditions := w.shard().Status.Conditions
	if c := meta.FindStatusCondition(conditions, v1.ConditionAvailable); c.Status != "False" || c.Reason != v1.ReasonHibernated {
		t.Errorf("%+v", c)
	}
	if got := w.kstatus(); got != status.CurrentStatus {
		t.Errorf("%s: %+v", got, conditions)
	}
	w.spec(func(s *v1.InstrumentShardSpec) { s.Hibernated = false })
	w.converge()
	w.expect()
	if after := w.place(); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

func TestRestartOnRequest(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	before := w.podUIDs()
	w.annotate(v1.AnnotationRestart, "2027-03-01T09:00:00Z")
	w.converge()
	w.expect()
	w.expectSpec()
	for id, uid := range w.podUIDs() {
		if before[id] == uid {
			t.Errorf("%s was not restarted", id)
		}
	}
	between := w.podUIDs()
	w.converge()
	if !maps.Equal(w.podUIDs(), between) {
		t.Error("they were restarted twice")
	}
}

// A fenced member has an idle pod. The other members form the quorum, and changes continue as far as that quorum allows.
func TestFencedMember(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.leader = "futures-1"
	w.converge()
	w.annotate(v1.AnnotationFence, "futures-1")
	w.converge()
	if pod := w.pod("futures-1"); pod.Spec.Containers[0].Command[0] != "/countinghouse" || w.leader == "futures-1" {
		t.Errorf("%v; %s leads", pod.Spec.Containers[0].Command, w.leader)
	}
	if c := meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionDegraded); !strings.Contains(c.Message, "out of service: futures-1") {
		t.Errorf("%+v", c)
	}
	// Fencing a second member would break the quorum.
	w.annotate(v1.AnnotationFence, "futures-1,futures-0")
	w.converge()
	if pod := w.pod("futures-0"); pod.Spec.Containers[0].Command[0] != "/storagenode" {
		t.Error("the quorum was fenced")
	}
	w.annotate(v1.AnnotationFence, "")
	w.converge()
	w.expect()
}
