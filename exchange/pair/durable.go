package pair

import "time"

// noteDurable advances the position that the active exchange reports as durable. A standby applies only whole
// transactions, and the durable position may lie within one. So it reports an earlier published position, which is
// always the end of a transaction, once that is durable.
func (n *Node) noteDurable() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.active == nil {
		return
	}
	published, durable := n.active.Published(), n.active.Durable()
	switch {
	case durable >= published:
		n.durable, n.pendingDurable = published, published
	case durable >= n.pendingDurable:
		n.durable, n.pendingDurable = n.pendingDurable, published
	}
}

// lacksLogEvery is how often a standby says that it lacks durable records. It says nothing at first, because it is
// usually just catching up.
const lacksLogEvery = 2 * time.Second

// lacksDurable reports whether the standby has yet to apply records that the other exchange has reported as durable. A
// takeover would void them, and all later ones, if the standby cannot find them.
func (n *Node) lacksDurable(applied uint64) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case applied >= n.durable:
		n.lacksSince = time.Time{}
		return false
	case n.lacksSince.IsZero():
		n.lacksSince = time.Now()
		n.standby.Need(n.durable)
	case time.Since(n.lacksSince) > lacksLogEvery:
		n.lacksSince = time.Now()
		n.log.Error("no takeover yet, because it would void durable records: check that the shard map lists every shard; "+
			"if a shard has lost them, bring the other exchange back, or give both empty directories and start with --accept-loss",
			"applied", applied, "durable", n.durable)
	}
	return true
}
