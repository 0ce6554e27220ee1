package transport

import (
	"errors"

	"github.com/hashicorp/raft"
)

var errTermEnded = errors.New("not sent: the request's term has ended")

// instance returns the member's Raft instance, nil if it is unknown.
func (t *Transport) instance() *raft.Raft {
	if t.opts.Raft == nil {
		return nil
	}
	return t.opts.Raft()
}

// term returns the member's current term, 0 if it is unknown.
func (t *Transport) term() uint64 {
	if ra := t.instance(); ra != nil {
		return ra.CurrentTerm()
	}
	return 0
}

// checkTerm returns an error if the member has left the term of a request that it is about to send. The library's
// replicators read the log entry by entry, and outlive their leadership. If the next leader overwrites the log
// meanwhile, a request mixes both logs, and a follower that is still in the old term accepts it. The member raises its
// term before its log changes, so a finished request of the current term comes from one log.
func (t *Transport) checkTerm(term uint64) error {
	if t.term() > term {
		return errTermEnded
	}
	return nil
}
