package decide

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// While a member with a full disk has its old pod, the shard can spare no other member. So the rollout must begin with that one.
func TestOrderOfRestarts(t *testing.T) {
	raft := &View{Leader: "a", Members: map[string]*storagepb.Member{
		"a": {Problem: "its disk is full"}, "b": {}, "c": {Lag: 100}, "d": {Problem: "its disk is full"}, "e": {},
	}}
	pods := map[string]*corev1.Pod{"e": {}}
	for _, id := range []string{"a", "b", "c", "d"} {
		pods[id] = &corev1.Pod{Status: corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}}}
	}
	var got []string
	for range len(pods) {
		id, _ := NextRestart(raft, pods, func(*corev1.Pod) bool { return true })
		got = append(got, id)
		delete(pods, id)
	}
	if want := []string{"e", "d", "c", "b", "a"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v: not ready, full, lagging, healthy, the leader", got, want)
	}
}
