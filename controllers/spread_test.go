package controllers

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/decide"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// scheduler places the members of a world. A pod goes to the first node that it prefers and that is not full, or else
// to the node that its member had.
type scheduler struct {
	w    *world
	on   map[string]string
	full string
}

// placedWorld returns a shard whose members run on the given nodes. The cluster has no nodes yet.
func placedWorld(t *testing.T, on ...string) (*world, *scheduler) {
	w := newWorld(t)
	s := &scheduler{w: w, on: map[string]string{}}
	for i, node := range on {
		s.on[fmt.Sprint("futures-", i)] = node
	}
	w.admit = s.place
	w.runs(int32(len(on)))
	return w, s
}

func (s *scheduler) place(pod *corev1.Pod) {
	pod.Spec.NodeName = s.on[pod.Name]
	if pod.Spec.Affinity == nil {
		return
	}
	if pod.Spec.TopologySpreadConstraints[0].WhenUnsatisfiable != corev1.ScheduleAnyway {
		s.w.violation("pod %s could not return to its node", pod.Name)
	}
	if node := pod.Spec.Affinity.NodeAffinity.PreferredDuringSchedulingIgnoredDuringExecution[0].Preference.MatchFields[0].Values[0]; node != s.full {
		pod.Spec.NodeName, s.on[pod.Name] = node, node
	}
}

// addNodes adds nodes that are given as name or name/zone.
func (w *world) addNodes(change func(*corev1.Node), names ...string) {
	for _, name := range names {
		name, zone, _ := strings.Cut(name, "/")
		n := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{corev1.LabelHostname: name, corev1.LabelTopologyZone: zone}}}
		n.Status.Conditions = []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}
		if change != nil {
			change(n)
		}
		if err := w.client.Create(w.t.Context(), n); err != nil {
			w.t.Fatal(err)
		}
	}
}

// expectPlaced checks the members' nodes, the restarts so far, and the condition.
func (w *world) expectPlaced(nodes string, restarts int, reason, text string) {
	w.t.Helper()
	w.converge()
	w.expect()
	var on []string
	for _, m := range w.shard().Status.Members {
		on = append(on, m.Node)
	}
	slices.Sort(on)
	c := cmp.Or(meta.FindStatusCondition(w.shard().Status.Conditions, v1.ConditionConcentrated), new(metav1.Condition))
	if strings.Join(on, "") != nodes || strings.Count(fmt.Sprint(w.trace), string(decide.StepRestart)) != restarts || c.Reason != reason || !strings.Contains(c.Message, text) {
		w.t.Errorf("on %v after %v: %+v", on, w.trace, c)
	}
	if !meta.IsStatusConditionTrue(w.shard().Status.Conditions, v1.ConditionReady) {
		w.t.Error("the shard is not ready")
	}
}

func TestMembersSpreadAgain(t *testing.T) {
	long.Scenario(t)
	for _, c := range []struct {
		on, cluster, want string
		restarts          int
		reason            string
	}{
		{"a", "a b", "a", 0, "OneMember"},
		{"a a a", "", "aaa", 0, v1.ReasonOneNode},
		{"a a a", "a", "aaa", 0, v1.ReasonTooFewNodes},
		{"a a a", "a b", "aab", 1, v1.ReasonTooFewNodes},
		{"a a a", "a b c", "abc", 2, "Spread"},
		{"a a a a a", "a b c", "aabbc", 3, "Spread"},
		{"a b c", "a/1 b/1 c/2 d/2", "abc", 0, v1.ReasonTooFewZones},
		{"a b c", "a/1 b/1 c/2 d/2 e/3", "ace", 1, "Spread"},
		{"a a a", "a/1 b/1 c/2 d/2 e/3", "ace", 2, "Spread"},
	} {
		t.Run(c.on+" in "+c.cluster, func(t *testing.T) {
			w, _ := placedWorld(t, strings.Fields(c.on)...)
			w.addNodes(nil, strings.Fields(c.cluster)...)
			w.expectPlaced(c.want, c.restarts, c.reason, "")
		})
	}
}

func TestNoMemberRestartsForANodeThatItCannotUse(t *testing.T) {
	long.Scenario(t)
	for what, change := range map[string]func(*corev1.Node){
		"cordoned":  func(n *corev1.Node) { n.Spec.Unschedulable = true },
		"not ready": func(n *corev1.Node) { n.Status.Conditions = nil },
		"tainted": func(n *corev1.Node) {
			n.Spec.Taints = []corev1.Taint{{Key: "gpu", Effect: corev1.TaintEffectNoSchedule}}
		},
	} {
		t.Run(what, func(t *testing.T) {
			w, _ := placedWorld(t, "a", "a", "a")
			w.addNodes(nil, "a")
			w.addNodes(change, "b")
			w.expectPlaced("aaa", 0, v1.ReasonOneNode, "no better place")
		})
	}
}

func TestOnlyAMemberWhoseVolumeCanFollowMoves(t *testing.T) {
	w, _ := placedWorld(t, "a", "a", "a")
	for _, id := range []string{"futures-1", "futures-2"} { // the leader's can
		volume := new(corev1.PersistentVolume)
		if err := w.client.Get(t.Context(), client.ObjectKey{Name: w.claimOf(id).Spec.VolumeName}, volume); err != nil {
			t.Fatal(err)
		}
		volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: []corev1.NodeSelectorTerm{{
			MatchExpressions: []corev1.NodeSelectorRequirement{{Key: corev1.LabelHostname, Operator: corev1.NodeSelectorOpIn, Values: []string{"a"}}},
		}}}}
		if err := w.client.Update(t.Context(), volume); err != nil {
			t.Fatal(err)
		}
	}
	w.addNodes(nil, "a", "b", "c")
	w.expectPlaced("aab", 1, v1.ReasonOneNode, "kubectl delete pvc futures-2")
}

func TestAMemberThatFindsNoRoomIsNotRestartedAgainAndAgain(t *testing.T) {
	w, s := placedWorld(t, "a", "a", "b")
	s.full = "c"
	w.addNodes(nil, "a", "b", "c")
	w.expectPlaced("aab", 1, v1.ReasonOneNode, "tries again")
	s.full = ""
	w.pass(spreadAgainAfter)
	w.expectPlaced("abc", 2, "Spread", "")
}

func TestSpreadingWaitsForAllMembers(t *testing.T) {
	w, _ := placedWorld(t, "a", "a", "a", "a", "a")
	w.problems["futures-4"] = "it lags"
	w.addNodes(nil, "a", "b", "c")
	if w.converge(); strings.Contains(fmt.Sprint(w.trace), string(decide.StepRestart)) {
		t.Errorf("%v", w.trace)
	}
}

func TestSpreadingSurvivesAStopAfterEachWrite(t *testing.T) {
	long.Scenario(t)
	for at, stopped := 1, true; stopped; at++ {
		w, _ := placedWorld(t, "a", "a", "b")
		w.addNodes(nil, "a", "b", "c")
		w.stopAt = at
		w.expectPlaced("abc", 1, "Spread", "")
		stopped = w.writes >= at
	}
}

func TestScalingInKeepsTheMembersApart(t *testing.T) {
	w, _ := placedWorld(t, "a", "a", "b", "b", "c")
	w.spec(func(s *v1.InstrumentShardSpec) { s.Replicas = 3 })
	w.expectPlaced("abc", 0, "Spread", "")
}
