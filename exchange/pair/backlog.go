package pair

import "time"

// backlogTimeout is how long a standby waits for the next record of a backlog. It is twice the time that a subscriber
// may need to reconnect and retry after an outage of the shards.
const backlogTimeout = 3 * time.Second

// noteBacklog records whether the active exchange's external subscriber is late, that is, has not yet delivered due.
// due is the result of the previous call.
func (n *Node) noteBacklog(due uint64) (published uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.active == nil {
		return 0
	}
	n.backlog = n.active.Backlog(due)
	return n.active.Published()
}

// backlogWait is how long a standby has waited for the record after applied.
type backlogWait struct {
	applied uint64
	waited  time.Duration
}

// awaitsBacklog reports whether a takeover must wait for the other exchange's subscriber, which it would fence. It
// measures time by counting its calls, so that time in which the shards are unreachable does not count.
func (n *Node) awaitsBacklog(applied uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.backlog == 0 {
		return false
	}
	if applied = min(applied, n.backlog); applied > n.wait.applied {
		n.wait = backlogWait{applied: applied}
	}
	n.wait.waited += n.sleepMin()
	if applied == n.backlog {
		return n.wait.waited < n.config.TakeoverAfter/4 // for records published after the last Heartbeat
	}
	return n.wait.waited < backlogTimeout
}
