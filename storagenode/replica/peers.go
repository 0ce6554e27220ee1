package replica

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/raftlog"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/snapshots"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// abandonedAdvice is a format for the member's id, its timeline and the shard's.
const abandonedAdvice = "the shard was recovered from a lost quorum without member %s: what it holds ends in timeline %d, the shard is in timeline %d; " +
	"keep its directory aside or delete it, and join under another id"

// peers answers the other members. It implements Handler.
type peers struct{ r *Replica }

// Admit implements Handler. It keeps members of different timelines apart; see datadir.Timeline. Only an empty member
// may join a later timeline. Any other member may hold different entries at the same indices as the recovered shard,
// and Raft would not notice.
func (p peers) Admit(term uint64, from raft.ServerID) error {
	r := p.r
	if r.broken.Load() || r.ctx.Err() != nil { // Raft may be in a state in which entries make it panic
		return status.Error(codes.Unavailable, "the node is stopping")
	}
	if err := r.checkServes(); err != nil {
		return err
	}
	current := r.raft().CurrentTerm()
	own, theirs := datadir.Timeline(current), datadir.Timeline(term)
	if own == theirs || theirs > own && r.isEmpty() {
		return nil
	}
	if theirs > own {
		r.fatal(fmt.Errorf(abandonedAdvice, r.cfg.ID, own, theirs))
	} else {
		r.metrics.abandoned.Inc()
	}
	e := rpcerr.New(storagepb.Code_CODE_ABANDONED, "member %s is in timeline %d of shard %s, the message of %s in timeline %d",
		r.cfg.ID, own, r.cfg.Shard, from, theirs)
	e.Term = current
	return e.GRPCStatus().Err()
}

// Refused implements Handler. If a later timeline refuses this member, the member stops. Otherwise it could reach a
// quorum with others of its timeline and accept records that the recovered shard will never have.
func (p peers) Refused(err error) {
	e := rpcerr.FromError(err)
	if e == nil || e.Code != storagepb.Code_CODE_ABANDONED {
		return
	}
	if own, theirs := p.r.Timeline(), datadir.Timeline(e.Term); theirs > own && !p.r.isEmpty() {
		p.r.fatal(fmt.Errorf(abandonedAdvice, p.r.cfg.ID, own, theirs))
	}
}

// YieldsTo implements Handler.
func (p peers) YieldsTo(ctx context.Context, leader raft.ServerID, term uint64, c transport.Candidate) (bool, error) {
	return failover(p).yieldsTo(ctx, leader, term, c)
}

// ReceiveSnapshot implements Handler. A later release's snapshot stops the member, which could never catch up.
func (p peers) ReceiveSnapshot(data io.Reader, size int64, want func([]snapshots.Held, int64) error) ([]byte, func(), error) {
	head, release, err := p.r.snapshots.Receive(data, size, want)
	if errors.Is(err, record.ErrVersion) {
		p.r.fatal(fmt.Errorf("the leader's snapshot: %w", err))
	}
	return head, release, err
}

// Timeline returns how often the shard was recovered from a lost quorum, as far as this
// member knows.
func (r *Replica) Timeline() uint64 { return datadir.Timeline(r.raft().CurrentTerm()) }

// isEmpty reports whether the member has neither a log entry nor a snapshot.
func (r *Replica) isEmpty() bool {
	last, err := r.logs.LastIndex()
	return err == nil && last == 0 && r.logs.SnapshotEntry() == raftlog.EntryID{}
}

// HasSnapshot implements Handler. If the log holds the snapshot's last entry, the member
// has everything in the snapshot and tells the leader so. Installing the snapshot would
// drop later entries that this member has acknowledged and that a quorum may depend on.
func (p peers) HasSnapshot(index, term uint64) (bool, error) {
	r := p.r
	losses := r.logs.Losses()
	if held, err := r.logs.TermAt(index); err == nil && held == term {
		return true, r.logs.AwaitSince(r.ctx, losses, index)
	}
	applied, _ := r.machine.Applied()
	if committed := max(applied, r.raft().CommitIndex()); index <= committed {
		if r.contradicts(index, term) {
			r.differs(fmt.Sprintf("its committed entry %d is not the one of term %d in the leader's snapshot", index, term))
		}
		return false, fmt.Errorf("member %s has committed entries up to %d: it can not go back to a snapshot at %d of term %d", r.cfg.ID, committed, index, term)
	}
	return false, nil
}

// AfterInstall implements Handler. If the snapshot was stored, it waits until the live store holds it. If the log had
// reached the snapshot's index, or could not be emptied, Raft's last index is now wrong; see restartRaft.
func (p peers) AfterInstall(index uint64) error {
	r := p.r
	if r.logs.SnapshotEntry().Index != index {
		return nil
	}
	if err := r.awaitLive(index); err != nil {
		return err
	}
	last, err := r.logs.LastIndex()
	if believed := r.believedLast(); believed >= index || 0 < last && last < index {
		r.restartRaft(fmt.Sprintf("after a snapshot at %d, raft believes in a last entry %d and the log ends at %d", index, believed, last))
	}
	return err
}
