package decide

import (
	"cmp"
	"slices"

	v1 "github.com/countinghouse/countinghouse/api/v1"
)

// A learner has caught up if it is within these bounds. The leader checks again when it promotes one.
const (
	learnerLagEntriesMax    = 256
	learnerSilenceMillisMax = 2000
)

// nextJoin returns the next step of the members that have no vote yet, or MoveNone if there are none.
func nextJoin(members []v1.MemberStatus, raft *View, replicas int32) Move {
	var outside, behind, caughtUp []string
	for _, m := range members {
		switch {
		case !Stays(&m) || raft.Members[m.ID].GetVoter():
		case raft.Members[m.ID] == nil:
			outside = append(outside, m.ID)
		case hasCaughtUp(&m, raft):
			caughtUp = append(caughtUp, m.ID)
		default:
			behind = append(behind, m.ID)
		}
	}
	learners := slices.Concat(caughtUp, behind)
	inPairs := growsInPairs(members, raft, replicas)
	switch {
	case !inPairs && len(learners) > 0:
		return Move{MovePromote, learners[0]}
	case len(caughtUp) >= 2:
		// The slower one goes first: if the leader refuses it, the voters stay as they are.
		byLag := func(a, b string) int { return cmp.Compare(raft.Members[a].Lag, raft.Members[b].Lag) }
		return Move{MovePromote, slices.MaxFunc(caughtUp, byLag)}
	case inPairs && len(outside)+len(learners) == 1:
		return Move{Kind: MoveEnlist}
	case len(outside) > 0:
		return Move{MoveLearn, outside[0]}
	case len(behind) > 0:
		return Move{MoveAwait, behind[0]}
	}
	return Move{}
}

// growsInPairs reports whether a new voter needs a second one that can follow at once. An even number of voters survives
// no more failures than one voter less, and has one more that can fail. The replacement of a lost voter needs no second.
func growsInPairs(members []v1.MemberStatus, raft *View, replicas int32) bool {
	replaces := slices.ContainsFunc(members, func(m v1.MemberStatus) bool { return !Stays(&m) && raft.Members[m.ID].GetVoter() })
	isOdd := raft.Voters()%2 == 1
	return isOdd && !replaces && raft.Voters()+2 <= replicas
}

func hasCaughtUp(m *v1.MemberStatus, raft *View) bool {
	seen := raft.Members[m.ID]
	isSound := m.Ready && m.UnsoundSince == nil && seen.Problem == ""
	answers := seen.LastContactMs >= 0 && seen.LastContactMs <= learnerSilenceMillisMax
	hasLog := seen.Receiving == nil && seen.Lag <= learnerLagEntriesMax
	return isSound && answers && hasLog
}

// dispensable returns a lost member that should not wait for a replacement, or "". A lost learner only uses up room that
// its replacement may need. Among an even number of voters, a lost one only raises the quorum.
func dispensable(members []v1.MemberStatus, raft *View) string {
	for _, m := range members {
		seen := raft.Members[m.ID]
		if Stays(&m) || seen == nil {
			continue
		}
		if !seen.Voter || raft.Voters()%2 == 0 {
			return m.ID
		}
	}
	return ""
}
