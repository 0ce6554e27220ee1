package replica

import (
	"strings"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/transport"
)

func TestNothingOfAnEndedTermIsSent(t *testing.T) {
	r, _, _ := single(t, idleFollower)
	newFakeLeader(t, r, 3).appendNoops(1, 1, 2, 3, 3, 0)
	peer, _ := servePeer(t, transport.Options{})
	answerPeer(t, peer, new(yesMan).respond)
	pipeline, err := r.transport.AppendEntriesPipeline("m2", peer.LocalAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer pipeline.Close()
	request := &raft.AppendEntriesRequest{RPCHeader: headerFrom(r.transport), Term: 2, PrevLogEntry: 2, PrevLogTerm: 2, LeaderCommitIndex: 2}
	_, pipelined := pipeline.AppendEntries(request, new(raft.AppendEntriesResponse))
	for name, err := range map[string]error{
		"pipeline": pipelined,
		"call":     r.transport.AppendEntries("m2", peer.LocalAddr(), request, new(raft.AppendEntriesResponse)),
		"snapshot": r.transport.InstallSnapshot("m2", peer.LocalAddr(), &raft.InstallSnapshotRequest{Term: 2}, new(raft.InstallSnapshotResponse), new(fakeSource)),
	} {
		if err == nil || !strings.Contains(err.Error(), "term has ended") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestADeclinedSnapshotTellsADeposedLeaderTheTerm(t *testing.T) {
	r, _, _ := single(t, idleFollower)
	leader := newFakeLeader(t, r, 5)
	leader.appendNoops(1, 1, 2, 9, 2, 0)
	for _, term := range []uint64{4, 5} {
		var resp raft.InstallSnapshotResponse
		request := &raft.InstallSnapshotRequest{RPCHeader: leader.header(), Term: term, LastLogIndex: 7, LastLogTerm: 2}
		err := leader.tr.InstallSnapshot("m0", r.transport.LocalAddr(), request, &resp, new(fakeSource))
		if err != nil || resp.Term != 5 || resp.Success != (term == 5) {
			t.Errorf("the leader of term %d is told term %d, success %t, %v", term, resp.Term, resp.Success, err)
		}
	}
}
