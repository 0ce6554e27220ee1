package replica

import (
	"context"

	"github.com/hashicorp/raft"
)

// replayBytes returns how many bytes of the log to keep in memory for the replay at startup. The replay fills the
// memtables, so their limit is enough. The result is capped at a quarter of the process's memory limit, because the
// memtables need memory at the same time.
func replayBytes(memtables, limit int64) int64 { return min(memtables, limit/4) }

// watchReplay makes the log release the replay's memory when the replay ends, or at once
// if there is nothing to replay.
func (r *Replica) watchReplay() error {
	last, err := r.logs.LastIndex()
	if err != nil {
		return err
	}
	if last, err = r.lastShown(last); err != nil {
		return err
	}
	if last <= r.logs.SnapshotEntry().Index {
		r.endReplay()
		return nil
	}
	r.machine.ExpectReplay(last, r.endReplay)
	return nil
}

// callElectionIfAlone calls an election at once if this member is the only voter: it need
// not wait for another leader's heartbeat, and disturbs none.
func (r *Replica) callElectionIfAlone(ra *raft.Raft) {
	id := raft.ServerID(r.cfg.ID)
	if f := ra.GetConfiguration(); f.Error() != nil || !isOnlyVoter(f.Configuration(), id) {
		return
	}
	// This must happen before the instance starts its own election. Once it leads, it would step down for this one.
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.HeartbeatTimeout/2)
	r.background.Go(func() {
		defer cancel()
		if ctx.Err() == nil && ra.State() == raft.Follower {
			r.transport.CallElection(ctx, id)
		}
	})
}

// isOnlyVoter reports whether id is the only voter.
func isOnlyVoter(c raft.Configuration, id raft.ServerID) bool {
	voters := votersOf(c.Servers)
	return len(voters) == 1 && voters[0].ID == id
}
