package controllers

import (
	"slices"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/shards/placement"
)

// holdLongNames keeps a shard's first long names out of its status until all members say that they can read their
// symbols. A member of an earlier release would stop at such an entry of the log.
func (p *pass) holdLongNames() {
	st := p.status()
	if p.answers == nil || len(p.layout.Incoming()) > 0 || !slices.ContainsFunc(st.Instruments, placement.Derived) ||
		slices.ContainsFunc(p.before.Instruments, placement.Derived) || p.raft != nil && slices.ContainsFunc(p.raft.Instruments, placement.Derived) {
		return
	}
	for _, m := range st.Members {
		if p.answers[m.ID].Knows() < feature.Named {
			st.Instruments = slices.DeleteFunc(st.Instruments, placement.Derived)
			p.later("names of more than 16 characters wait until member %s answers, and runs a release that knows them", m.ID)
			return
		}
	}
}
