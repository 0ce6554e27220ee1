package replica

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/statemachine"
)

// A barrier advances the index of the library's next snapshot, but never reaches the state machine.
func TestNoSnapshotIsAheadOfItsIndexAfterARestartOfRaft(t *testing.T) {
	r, cfg, _ := single(t, idleFollower)
	leader := newFakeLeader(t, r, 2)
	owned := statemachine.SetOwnedEntry(cfg.Instruments)
	owned.Index, owned.Term = 4, 2
	snapshotAt := func(commit uint64) (err error) {
		var resp raft.AppendEntriesResponse
		err = leader.tr.AppendEntries("m0", r.transport.LocalAddr(), &raft.AppendEntriesRequest{
			RPCHeader: leader.header(), Term: 2, PrevLogEntry: 1, PrevLogTerm: 1, LeaderCommitIndex: commit,
			Entries: []*raft.Log{{Index: 2, Term: 2, Type: raft.LogBarrier}, {Index: 3, Term: 2, Type: raft.LogBarrier}, &owned},
		}, &resp)
		if err != nil || !resp.Success {
			t.Fatalf("entries: %+v, %v", resp, err)
		}
		await(t, "Raft has applied an entry", func() bool {
			err = r.raft().Snapshot().Error()
			return !errors.Is(err, raft.ErrNothingNewToSnapshot)
		})
		return err
	}
	if err := snapshotAt(2); err != nil {
		t.Fatal(err)
	}
	leader.appendNoops(4, 2, 1, 0, 0, 4)
	if err := r.awaitApplied(t.Context(), 4); err != nil {
		t.Fatal(err)
	}
	r.restartRaft("test")
	refusal := snapshotAt(3)
	newest, err := r.snapshots.Newest()
	if err != nil {
		t.Fatal(err)
	}
	if refusal == nil || newest.Covers > newest.Raft.Index {
		t.Fatalf("the snapshot at %d holds entry %d; refusal: %v", newest.Raft.Index, newest.Covers, refusal)
	}
	await(t, "a snapshot after the replay", func() bool { return snapshotAt(4) == nil })
}
