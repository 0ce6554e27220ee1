package decide

import (
	"slices"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// QuorumLost counts the members that may have a vote, and those of them that have lost their volume. It reports whether
// the others are too few to elect a leader. A member in doubt may wait for a lost one for ever, so it does not help.
// raft is nil if no leader answers.
func QuorumLost(shard *v1.InstrumentShard, raft *View) (lost, voters int32, is bool) {
	st := &shard.Status
	adopted := isAdopted(st)
	doubting := int32(0)
	for _, m := range st.Members {
		counted := voters - lost
		switch m.Role {
		case v1.RoleLost:
			if !m.NonVoter {
				lost++
				voters++
			}
		case v1.RoleLeader, v1.RoleFollower:
			voters++
		case v1.RoleJoining:
			if m.First || adopted { // it votes, though no leader has said so yet
				voters++
			}
		}
		if m.Doubt != "" && voters-lost > counted {
			doubting++
		}
	}
	if expected := shard.Spec.Replicas; adopted && voters < expected {
		// The status was lost and rebuilt from the volumes, so it lacks the members that have none.
		lost, voters = lost+expected-voters, expected
	}
	if lost == 0 {
		doubting = 0 // the doubt ends once all voters answer
	}
	return lost, voters, st.Bootstrapped && raft == nil && voters-lost-doubting < resource.Quorum(voters)
}

// isAdopted reports whether the members were recorded from existing volumes, and none of
// them has been seen in the Raft group since.
func isAdopted(st *v1.InstrumentShardStatus) bool {
	return st.Bootstrapped && !slices.ContainsFunc(st.Members, func(m v1.MemberStatus) bool { return m.First || tookPart(m) })
}

// AwaitsClaims reports whether a shard's members were recorded from existing claims, and nothing has happened since.
// Further claims may then be part of the same restore.
func AwaitsClaims(st *v1.InstrumentShardStatus) bool {
	return isAdopted(st) && !slices.ContainsFunc(st.Members, func(m v1.MemberStatus) bool { return m.Role == v1.RoleLost })
}

// tookPart reports whether a member was seen in the Raft group and has not lost its volume.
func tookPart(m v1.MemberStatus) bool { return m.Role != v1.RoleJoining && m.Role != v1.RoleLost }

// Survivors returns the members from which a shard can be recovered: they have a volume and were in the Raft group. If
// the status was lost, every member with a volume qualifies.
func Survivors(members []v1.MemberStatus) (ids []string) {
	known := slices.ContainsFunc(members, tookPart)
	for _, m := range members {
		if Stays(&m) && m.ClaimUID != "" && (tookPart(m) || !known) {
			ids = append(ids, m.ID)
		}
	}
	return ids
}
