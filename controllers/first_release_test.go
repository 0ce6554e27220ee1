package controllers

import (
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// asFirstRelease changes the shard to what the operator of release 715613b stored.
func (w *world) asFirstRelease() {
	w.t.Helper()
	s := w.shard()
	s.Finalizers = []string{"countinghouse.io/volumes"}
	if err := w.client.Update(w.t.Context(), s); err != nil {
		w.t.Fatal(err)
	}
	s.Status.Conditions = []metav1.Condition{{Type: "Progressing", Status: metav1.ConditionTrue, Reason: "Working", LastTransitionTime: metav1.Now()}}
	s.Status.Operator, s.Status.Checked, s.Status.OwnsClaims = "", nil, false
	if rec := s.Status.Recovery; rec != nil {
		rec.GivenUp, rec.Abandoned = rec.Abandoned, nil
	}
	if err := w.client.Status().Update(w.t.Context(), s); err != nil {
		w.t.Fatal(err)
	}
}

func TestShardOfTheFirstReleaseCanBeDeleted(t *testing.T) {
	for _, upgradedFirst := range []bool{true, false} {
		w := newWorld(t)
		w.runs(3)
		w.asFirstRelease()
		if upgradedFirst {
			w.converge()
			if s := w.shard(); len(s.Finalizers) > 0 || !meta.IsStatusConditionFalse(s.Status.Conditions, v1.ConditionProgressing) {
				t.Errorf("finalizers %v, conditions %v", s.Finalizers, s.Status.Conditions)
			}
		}
		if err := w.client.Delete(t.Context(), w.shard()); err != nil {
			t.Fatal(err)
		}
		w.converge()
		if s := w.shard(); s.Name != "" || !w.claim("futures-0") || len(w.broken) > 0 {
			t.Errorf("upgraded first %t: %+v, %v", upgradedFirst, s.ObjectMeta, w.broken)
		}
	}
}

func TestRecoveryOfTheFirstReleaseGoesOn(t *testing.T) {
	long.Scenario(t)
	recovered := func(afterDecision func(*world)) string {
		w := newWorld(t)
		w.loseThreeOfFive()
		w.recoverFrom("futures-3")
		w.reconcileOnce()
		if rec := w.shard().Status.Recovery; rec == nil || rec.Phase == v1.RecoveryDone {
			t.Fatalf("%+v", rec)
		}
		afterDecision(w)
		w.converge()
		w.expect()
		return w.place()
	}
	if got, want := recovered((*world).asFirstRelease), recovered(func(*world) {}); got != want {
		t.Errorf("%s\nwant:\n%s", got, want)
	}
}
