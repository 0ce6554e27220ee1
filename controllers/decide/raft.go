package decide

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// View is the membership that the shard's leader reports.
type View struct {
	Leader      string
	Index       uint64 // index of the membership, for compare-and-set
	Pending     bool   // the membership is not committed yet
	Members     map[string]*storagepb.Member
	Instruments []string
	Refuses     string   // why the leader takes no records, "" if it does
	Recovery    string   // token of the leader's last recovery from a lost quorum
	Abandoned   []string // IDs of the members that this recovery abandoned
	Applied     uint64   // index of the last applied entry
	MovesIndex  uint64   // changes with each step of a move of streams
	Moving      bool     // the shard is the source or the target of such a move

	Backup *storagepb.Backup // nil unless the shard has the journal
}

// ViewOf returns the view of a leader.
func ViewOf(st *storagepb.StatusResponse) *View {
	v := &View{
		Leader: st.Id, Index: st.MembershipIndex, Pending: st.MembershipPending, Members: make(map[string]*storagepb.Member),
		Instruments: st.Instruments, Refuses: st.RefusesAppends, Recovery: st.Recovery.GetToken(),
		Applied: st.AppliedIndex, MovesIndex: st.MovesIndex, Moving: st.Moving, Backup: st.Backup,
	}
	for _, m := range st.Members {
		v.Members[m.Id] = m
	}
	for _, m := range st.Recovery.GetAbandoned() {
		v.Abandoned = append(v.Abandoned, m.Id)
	}
	slices.Sort(v.Instruments)
	return v
}

// Voters returns the number of members that vote.
func (v *View) Voters() (n int32) {
	for _, m := range v.Members {
		if m.Voter {
			n++
		}
	}
	return n
}

// Problems describes the problems of running members, or returns "". The view may be nil.
func (v *View) Problems() string {
	if v == nil {
		return ""
	}
	var out []string
	for _, id := range slices.Sorted(maps.Keys(v.Members)) {
		if problem := v.Members[id].Problem; problem != "" {
			out = append(out, fmt.Sprintf("member %s: %s", id, problem))
		}
	}
	return strings.Join(out, "; ")
}
