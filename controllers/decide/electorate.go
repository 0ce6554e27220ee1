package decide

import (
	corev1 "k8s.io/api/core/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/podstate"
)

// Electorate returns the number of voters, and the number of non-voting pods that are ready or will soon be. If no
// leader answers, raft is nil and the last known roles count. spec.replicas would not do, because the actual membership
// may be far from it.
func Electorate(shard *v1.InstrumentShard, raft *View, pods map[string]*corev1.Pod) (voters, others int32) {
	votes := votes(shard.Status.Members, raft)
	if votes == nil {
		return max(shard.Spec.Replicas, int32(len(shard.Status.Members))), 0
	}
	for id, is := range votes {
		// A terminating or unscheduled pod will not be ready soon.
		if pod := pods[id]; is {
			voters++
		} else if pod != nil && pod.DeletionTimestamp.IsZero() && podstate.HasNode(pod) {
			others++
		}
	}
	return voters, others
}

// votes reports for each member whether it votes. If no leader answers, it uses the last known
// roles; it returns nil if there are none.
func votes(members []v1.MemberStatus, raft *View) map[string]bool {
	votes := make(map[string]bool)
	known := raft != nil
	for _, m := range members {
		led := m.Role == v1.RoleLeader || m.Role == v1.RoleFollower
		known = known || led
		votes[m.ID] = raft == nil && (led || m.Role == v1.RoleLost && !m.NonVoter)
	}
	if !known {
		return nil
	}
	if raft != nil {
		for id, m := range raft.Members {
			votes[id] = m.Voter
		}
	}
	return votes
}

// ReadyVoters returns how many voters are ready, and how many there are. Both are 0 if no
// member is known to vote.
func ReadyVoters(shard *v1.InstrumentShard, raft *View, pods map[string]*corev1.Pod) (ready, voters int32) {
	for id, is := range votes(shard.Status.Members, raft) {
		if !is {
			continue
		}
		voters++
		if pod := pods[id]; pod != nil && podstate.Ready(pod) {
			ready++
		}
	}
	return ready, voters
}
