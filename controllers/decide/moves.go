package decide

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/countinghouse/countinghouse/api/v1"
	"github.com/countinghouse/countinghouse/controllers/podstate"
	"github.com/countinghouse/countinghouse/controllers/resource"
)

// MoveKind is a kind of membership change.
type MoveKind int

// The kinds.
const (
	MoveNone    MoveKind = iota // nothing is due
	MovePromote                 // a learner becomes a voter, once it has caught up
	MoveLearn                   // a member with a pod becomes a learner
	MoveRemove                  // a member leaves; a leader hands over the leadership first
	MoveEnlist                  // a new member is recorded
	MoveAwait                   // no learner gets a vote before this one has caught up
)

// Move is one membership change. ID is empty for MoveNone and MoveEnlist.
type Move struct {
	Kind MoveKind
	ID   string
}

// NextMove returns the membership change that is due. In order of priority, it cancels additions that are no longer
// wanted, removes lost members that are in the way, completes changes that have begun, replaces lost members, and scales
// to replicas. It is a pure function, because MakePlan uses it too.
func NextMove(members []v1.MemberStatus, raft *View, replicas int32) Move {
	joined := staying(members)
	if joined > replicas {
		for _, m := range slices.Backward(members) { // youngest first
			if Stays(&m) && !raft.Members[m.ID].GetVoter() {
				return Move{MoveRemove, m.ID}
			}
		}
	}
	if id := dispensable(members, raft); id != "" {
		return Move{MoveRemove, id}
	}
	if m := nextJoin(members, raft, replicas); m.Kind != MoveNone {
		return m
	}
	for _, m := range members {
		if Stays(&m) || raft.Members[m.ID] == nil {
			continue
		}
		// Remove a lost one once its replacement votes, or at once if it needs no replacement.
		if m.Role == v1.RoleLeaving || raft.Voters() > replicas || joined >= replicas {
			return Move{MoveRemove, m.ID}
		}
	}
	if joined < replicas {
		return Move{Kind: MoveEnlist}
	}
	if joined > replicas {
		return Move{MoveRemove, surplus(members, raft)}
	}
	return Move{}
}

// surplus returns the voter to remove when scaling in: the newest impaired one, so that the healthy copies stay, or else
// the newest in the fullest zone and on the fullest node. A fenced member does not count as impaired: it was stopped on
// purpose.
func surplus(members []v1.MemberStatus, raft *View) (id string) {
	var most []int
	for _, m := range slices.Backward(members) {
		if !Stays(&m) {
			continue
		}
		if !m.Fenced && (raft.Members[m.ID].GetProblem() != "" || !m.Ready || m.UnsoundSince != nil) {
			return m.ID
		}
		if beside := company(members, &m); slices.Compare(beside, most) > 0 {
			id, most = m.ID, beside
		}
	}
	return id
}

// company counts the members that stay in the zone of m, and on its node.
func company(members []v1.MemberStatus, m *v1.MemberStatus) []int {
	inZone, onNode := 0, 0
	for _, other := range members {
		if Stays(&other) && m.Zone != "" && other.Zone == m.Zone {
			inZone++
		}
		if Stays(&other) && m.Node != "" && other.Node == m.Node {
			onNode++
		}
	}
	return []int{inZone, onNode}
}

// Stays reports whether a member is in the shard or will join it.
func Stays(m *v1.MemberStatus) bool { return m.Role != v1.RoleLost && m.Role != v1.RoleLeaving }

func staying(members []v1.MemberStatus) (n int32) {
	for i := range members {
		if Stays(&members[i]) {
			n++
		}
	}
	return n
}

// Enlisted returns the members with a new one added, and the next unused number.
func Enlisted(shard string, members []v1.MemberStatus, next int32) ([]v1.MemberStatus, int32) {
	return append(members, v1.MemberStatus{ID: resource.MemberName(shard, next), Role: v1.RoleJoining}), next + 1
}

// NextRestart returns the member whose pod must be replaced next. The leader comes last. Among the followers, the least
// healthy comes first: not ready, then with a problem, then with the most lag. outdated reports whether a pod differs
// from the spec.
func NextRestart(raft *View, pods map[string]*corev1.Pod, outdated func(*corev1.Pod) bool) (id string, ok bool) {
	var ids []string
	for id := range raft.Members {
		if pods[id] != nil && outdated(pods[id]) {
			ids = append(ids, id)
		}
	}
	if len(ids) == 0 {
		return "", false
	}
	last := func(id string) int {
		if id == raft.Leader {
			return 1
		}
		return 0
	}
	return slices.MinFunc(ids, func(a, b string) int {
		return cmp.Or(cmp.Compare(last(a), last(b)), cmp.Compare(podstate.Unready(pods[b]), podstate.Unready(pods[a])),
			cmp.Compare(raft.Members[b].Problem, raft.Members[a].Problem), // members with a problem first
			cmp.Compare(raft.Members[b].Lag, raft.Members[a].Lag), cmp.Compare(a, b))
	}), true
}
