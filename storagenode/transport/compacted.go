package transport

import "github.com/hashicorp/raft"

// A leader that missed a follower's acknowledgements repeats entries, or sends its snapshot if it no longer has them.
// Meanwhile the follower may have compacted those entries. The library cannot compare them and rejects them, so the
// follower gets nothing until the leader's next snapshot, which never comes if the quorum depends on that follower.
//
// Compacted entries are committed, and every leader that is not deposed has the same ones (Leader Completeness, Raft
// paper §5.4). So the follower acknowledges them unseen. Terms never decrease along a log: an entry whose term is later
// than the snapshot's belongs to another history, and is still refused.

// skipCompacted removes from a request the entries that the newest snapshot covers, if the log lacks the entry before
// them.
func (t *Transport) skipCompacted(req *raft.AppendEntriesRequest) *raft.AppendEntriesRequest {
	if isHeartbeat(req) {
		return req
	}
	snapshot, compacted := t.opts.Log.Compacted(req.PrevLogEntry)
	if !compacted {
		return req
	}
	if n := min(snapshot.Index-req.PrevLogEntry, uint64(len(req.Entries))); n > 0 {
		last := req.Entries[n-1]
		req.PrevLogEntry, req.PrevLogTerm, req.Entries = last.Index, last.Term, req.Entries[n:]
	}
	if req.PrevLogEntry < snapshot.Index && req.PrevLogTerm <= snapshot.Term {
		// Nothing is left to compare. As a heartbeat, the request is still rejected if its leader is deposed.
		req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = 0, 0, 0
	}
	return req
}

// hasSnapshot is like Handler.HasSnapshot, but is also true if this member has compacted the snapshot's last entry.
func (t *Transport) hasSnapshot(h Handler, index, term uint64) (bool, error) {
	if own, compacted := t.opts.Log.Compacted(index); compacted && term <= own.Term {
		return true, nil
	}
	return h.HasSnapshot(index, term)
}
