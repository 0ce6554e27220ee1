package replica

import (
	"context"
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/datadir"
)

// abstention keeps a member out of elections while it may lack entries that it has acknowledged. A member that starts
// empty cannot know whether it is new or has lost its directory. DESIGN.md has the argument.
type abstention struct {
	// Invariant: while doubt is set, datadir.AbstainFile exists, or is being written or removed.
	doubt  atomic.Pointer[datadir.Doubt]
	formed atomic.Bool // the shard is known to have had a leader
	ending sync.Mutex

	mu sync.Mutex
	// unknown has the other first voters that have not yet answered that they are empty. It is nil before the first
	// survey. While a call to a voter is under way, its value is a channel that closes when votes stop waiting for it.
	unknown map[raft.Server]<-chan struct{} // guarded by mu
}

// bootstrapIndex is the index of the first membership. Only leaders write later entries.
const bootstrapIndex = 1

// openAbstention begins an abstention if the member is empty, or resumes one. It must run before bootstrap.
func (r *Replica) openAbstention() error {
	d, err := datadir.ReadDoubt(r.fs, r.cfg.DataDir)
	none := errors.Is(err, os.ErrNotExist)
	if err != nil && !none {
		return err
	}
	if d.Reseed == 0 && r.isEmpty() && (r.cfg.Join || len(r.cfg.Peers) > 1) {
		r.abstention.doubt.Store(new(datadir.Doubt))
		return datadir.BeginAbstention(r.fs, r.cfg.DataDir)
	}
	if none {
		return nil
	}
	if d.Tail {
		r.cfg.Logger.Warn("the member may lack entries that it has acknowledged: it needs a leader, or an answer from every voter", "reason", d.Reason)
	}
	r.abstention.doubt.Store(&d)
	r.abstention.formed.Store(d.Reseed != 0)
	return r.resumeReseed(&d)
}

// endAbstention lets the member vote from now on.
func (r *Replica) endAbstention() error {
	a := &r.abstention
	if a.doubt.Load() == nil {
		return nil
	}
	a.ending.Lock()
	defer a.ending.Unlock()
	d := a.doubt.Load()
	if err := r.checkServes(); err != nil || d == nil {
		return err
	}
	if d.Reseed != 0 {
		r.dropDamaged()
	}
	if err := datadir.EndAbstention(r.fs, r.cfg.DataDir); err != nil {
		return err
	}
	switch {
	case d.Reseed != 0:
		r.noteRepaired("member", "the member was reseeded: "+d.Reason)
	case d.Tail && len(r.otherVoters()) > 0:
		r.noteRepaired("log", "the member has all committed entries again: "+d.Reason)
	}
	a.doubt.Store(nil)
	return nil
}

// mayVote implements transport.Options.MayVote. An abstaining member takes part only in the shard's first election.
func (r *Replica) mayVote(candidateLast uint64, preVote bool) error {
	a := &r.abstention
	if err := r.checkServes(); err != nil {
		return err
	}
	if d := a.doubt.Load(); d == nil || d.Tail { // see peers.Supports
		return nil
	}
	if r.raft() == nil {
		return status.Error(codes.Unavailable, "the node is starting")
	}
	if candidateLast > bootstrapIndex || r.raft().LastIndex() != bootstrapIndex {
		a.formed.Store(true)
	}
	if !a.formed.Load() {
		for _, waited := range r.survey(r.cfg.Transport.VoteTimeout / 4) { // candidate and voter both wait, within one election
			<-waited
		}
	}
	switch forming := !a.formed.Load(); {
	case r.ctx.Err() != nil: // cancelled calls look like silence
		return status.Error(codes.Unavailable, "the node is stopping")
	case a.sawAllEmpty(), forming && !preVote:
		return r.endAbstention()
	case forming:
		return nil
	}
	return status.Errorf(codes.FailedPrecondition, "member %s does not vote until a leader has brought it up to date, because it started empty or lost part of its log: "+
		"start the other members, or stop this one and recover from the lost quorum", r.cfg.ID)
}

// sawAllEmpty reports whether each other first voter has been empty at some time since this member started.
func (a *abstention) sawAllEmpty() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.unknown != nil && len(a.unknown) == 0
}

// survey calls each unknown voter, unless a call to it is under way. It returns a channel for each call, which closes
// when the call has ended or has lasted for patience. A later answer counts for later votes.
func (r *Replica) survey(patience time.Duration) (calls []<-chan struct{}) {
	a, ra := &r.abstention, r.raft()
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.unknown == nil {
		f := ra.GetConfiguration()
		if f.Error() != nil || ra.LastIndex() != bootstrapIndex { // it may not be the first membership
			a.formed.Store(true)
			return nil
		}
		a.unknown = make(map[raft.Server]<-chan struct{})
		for _, s := range f.Configuration().Servers {
			if string(s.ID) != r.cfg.ID {
				a.unknown[s] = nil
			}
		}
	}
	for s := range a.unknown {
		if a.unknown[s] == nil {
			wait, cancel := context.WithTimeout(r.ctx, patience)
			a.unknown[s] = wait.Done()
			go func() {
				defer cancel()
				st, _ := r.statusOf(r.ctx, string(s.Address)) // after an error, the next survey asks again
				a.noteAnswer(s, st.GetLastIndex())
			}()
		}
		calls = append(calls, a.unknown[s])
	}
	return calls
}

// noteAnswer ends the call to s. last is where its log ends, or 0 if it has not answered.
func (a *abstention) noteAnswer(s raft.Server, last uint64) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.unknown[s] = nil
	if last == bootstrapIndex {
		delete(a.unknown, s)
	} else if last > bootstrapIndex {
		a.formed.Store(true)
	}
}
