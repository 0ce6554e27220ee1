package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// abstention keeps a member out of elections while it may lack entries that it has acknowledged. A member that starts
// empty cannot know whether it is new or has lost its directory. DESIGN.md has the argument.
type abstention struct {
	// Invariant: while on is set, datadir.AbstainFile exists or is being removed.
	on     atomic.Bool
	formed atomic.Bool // the shard is known to have had a leader
	ending sync.Mutex
}

// bootstrapIndex is the index of the first membership. Only leaders write later entries.
const bootstrapIndex = 1

// openAbstention begins an abstention if the member is empty, or resumes one. It must run before bootstrap.
func (r *Replica) openAbstention() error {
	if r.isEmpty() && (r.cfg.Join || len(r.cfg.Peers) > 1) {
		if err := datadir.BeginAbstention(r.fs, r.cfg.DataDir); err != nil {
			return err
		}
	}
	_, err := r.fs.Stat(r.path(datadir.AbstainFile))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	r.abstention.on.Store(true)
	return err
}

// endAbstention lets the member vote from now on.
func (r *Replica) endAbstention() error {
	a := &r.abstention
	if !a.on.Load() {
		return nil
	}
	a.ending.Lock()
	defer a.ending.Unlock()
	if !a.on.Load() {
		return nil
	}
	if err := datadir.EndAbstention(r.fs, r.cfg.DataDir); err != nil {
		return err
	}
	a.on.Store(false)
	return nil
}

// mayVote implements transport.Options.MayVote. An abstaining member takes part only in the shard's first election.
func (r *Replica) mayVote(candidateLast uint64, preVote bool) error {
	a := &r.abstention
	if !a.on.Load() {
		return nil
	}
	if r.raft() == nil {
		return status.Error(codes.Unavailable, "the node is starting")
	}
	if !a.formed.Load() && candidateLast <= bootstrapIndex && r.isForming() {
		if preVote {
			return nil
		}
		return r.endAbstention()
	}
	a.formed.Store(true)
	return status.Errorf(codes.FailedPrecondition, "member %s does not vote until a leader has brought it up to date, because it started empty or lost part of its log: "+
		"start the other members, or stop this one and recover from the lost quorum", r.cfg.ID)
}

// isForming reports whether this member holds the first membership, and no member that answers holds more.
func (r *Replica) isForming() bool {
	ra := r.raft()
	f := ra.GetConfiguration()
	if ra.LastIndex() != bootstrapIndex || f.Error() != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(r.ctx, r.cfg.Transport.VoteTimeout/4) // candidate and voter both ask, within one election
	defer cancel()
	return !slices.ContainsFunc(r.askAll(ctx, f.Configuration().Servers), func(st *storagepb.StatusResponse) bool {
		return st.GetLastIndex() > bootstrapIndex
	})
}
