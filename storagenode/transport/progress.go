package transport

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/countinghouse/countinghouse/storagenode/raftlog"
)

// Progress is what a leader knows about a peer from the peer's answers.
type Progress struct {
	// Match is the last log index known to be on the peer's disk.
	Match uint64
	// Contact is when the peer last answered, zero if it has not answered in this term.
	Contact time.Time
	// Followed is the send time of the last heartbeat that the peer accepted, zero if it has accepted none in this
	// term.
	Followed time.Time
	// CaughtUp is set once the peer has held all committed entries at some time in this term.
	CaughtUp bool
}

// catchesUp reports whether a log that matches the leader's up to last holds all committed entries. A new leader's
// commit index may be stale, but everything that was committed before its term precedes the entries of its term.
func catchesUp(last raftlog.EntryID, leaderTerm, commit uint64) bool {
	return last.Term == leaderTerm && last.Index >= commit
}

// progressTable holds the progress of all peers. The library does not expose it, but the leader needs it to know
// whether a learner has caught up.
type progressTable struct {
	mu    sync.Mutex
	term  uint64 // of the requests that were answered
	peers map[raft.ServerID]Progress
}

func (t *progressTable) answered(id raft.ServerID, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) {
	if resp.Term > args.Term {
		return
	}
	last := raftlog.EntryID{Index: args.PrevLogEntry, Term: args.PrevLogTerm}
	if n := len(args.Entries); n > 0 {
		last = raftlog.EntryID{Index: args.Entries[n-1].Index, Term: args.Entries[n-1].Term}
	}
	t.update(id, args.Term, func(p Progress) Progress {
		switch {
		case isHeartbeat(args):
		case resp.Success:
			p.Match, p.CaughtUp = max(p.Match, last.Index), p.CaughtUp || catchesUp(last, args.Term, args.LeaderCommitIndex)
		case resp.LastLog < p.Match: // it has lost entries
			p.Match, p.CaughtUp = 0, false
		}
		return p
	})
}

// record notes that a peer has acknowledged the entries up to match.
func (t *progressTable) record(id raft.ServerID, term, match uint64) {
	t.update(id, term, func(p Progress) Progress {
		p.Match = max(p.Match, match)
		return p
	})
}

// update notes an answer in a term. It ignores answers of older terms.
func (t *progressTable) update(id raft.ServerID, term uint64, change func(Progress) Progress) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if term < t.term {
		return
	}
	if term > t.term || t.peers == nil {
		t.term, t.peers = term, make(map[raft.ServerID]Progress)
	}
	p := change(t.peers[id])
	p.Contact = time.Now()
	t.peers[id] = p
}

// followed notes that a peer has accepted a heartbeat that was sent at the given time.
func (t *progressTable) followed(id raft.ServerID, term uint64, sent time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p, ok := t.peers[id]; ok && term == t.term {
		p.Followed = sent
		t.peers[id] = p
	}
}

// of returns a peer's progress in the given term.
func (t *progressTable) of(id raft.ServerID, term uint64) Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	if term != t.term {
		return Progress{}
	}
	return t.peers[id]
}

// Progress returns a member's progress in the given term.
func (t *Transport) Progress(id raft.ServerID, term uint64) Progress { return t.progress.of(id, term) }
