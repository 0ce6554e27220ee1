package controllers

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	ctrl "sigs.k8s.io/controller-runtime"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	built "github.com/countinghouse/countinghouse/controllers/resource"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// The second new member is held up, and then the first one loses its disk.
func TestGrowthDoesNotRestAtAnEvenNumberOfVoters(t *testing.T) {
	long.Scenario(t)
	for name, hinder := range map[string]func(w *world, id string){
		"does not start":  func(w *world, id string) { w.dead[id] = true },
		"is not ready":    func(w *world, id string) { w.ill = func(pod *corev1.Pod) bool { return pod.Name == id } },
		"has a full disk": func(w *world, id string) { w.problems = map[string]string{id: "its disk is full"} },
	} {
		for _, from := range []int32{1, 3} {
			t.Run(fmt.Sprint(from, " ", name), func(t *testing.T) {
				t.Parallel()
				w := newWorld(t)
				w.runs(from)
				first := built.MemberName("futures", from)
				hinder(w, built.MemberName("futures", from+1))
				w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = from + 2 })
				w.converge()
				if w.voters() != int(from) || w.members[first] == nil {
					t.Fatalf("want %d voters and a learner:\n%s", from, w.place())
				}
				w.lose(first)
				w.converge()
				if w.leader == "" || w.members[first] != nil {
					t.Fatalf("want a leader, and the lost learner gone:\n%s", w.place())
				}
				clear(w.dead)
				w.ill, w.problems = nil, nil
				w.converge()
				w.expect()
			})
		}
	}
}

func TestALostVoterLeavesBeforeTheShardGrows(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.lose("futures-1")
	w.dead["futures-4"] = true
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 5 })
	w.converge()
	if w.voters() != 3 || w.members["futures-1"] != nil {
		t.Errorf("want three voters that have their volumes:\n%s", w.place())
	}
}

func TestTheOperatorDoesNotPauseAtTwoVoters(t *testing.T) {
	w := newWorld(t)
	w.runs(3)
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 1 })
	next, err := w.reconciler().Reconcile(t.Context(), ctrl.Request{NamespacedName: w.name})
	w.must(err)
	if w.voters() != 2 || next.RequeueAfter != requeueAtOnce {
		t.Errorf("%d voters for %v", w.voters(), next.RequeueAfter)
	}
}
