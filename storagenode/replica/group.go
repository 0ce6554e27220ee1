package replica

import (
	"fmt"

	"github.com/countinghouse/countinghouse/internal/history/lineage"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// group is what a member knows about its Raft group. Raft takes two entries with the same index and term for equal, so it
// would merge the logs of two groups, or elect the stranger.
type group struct {
	id uint64 // 0 until the member has applied the shard's naming
	// index is that of the naming. Without an id it is the applied index, up to which there was no naming.
	index uint64
}

const groupFormat = "%016x@%d"

func (g group) String() string { return fmt.Sprintf(groupFormat, g.id, g.index) }

// groupOf needs an applied index that was read before the identity.
func groupOf(applied uint64, id *storagepb.Identity) group {
	if id == nil {
		return group{index: applied}
	}
	return group{id.Group, id.GroupIndex}
}

func (r *Replica) group() group {
	applied, _ := r.machine.Applied()
	return groupOf(applied, r.machine.Shard().Identity())
}

// excludes reports whether two members are known to belong to different groups.
func (g group) excludes(other group) bool {
	switch {
	case g.id == other.id:
		return false
	case g.id == 0:
		return g.index >= other.index
	case other.id == 0:
		return other.index >= g.index
	}
	return true
}

// History returns the name of the shard's history, as far as this member has applied the log.
func (r *Replica) History() lineage.Name { return r.machine.Shard().Identity().Name() }

// AdmitGroup fails with CODE_FOREIGN if a transport.MetadataGroup is that of another Raft group.
func (r *Replica) AdmitGroup(sender string) error {
	var theirs group
	if _, err := fmt.Sscanf(sender, groupFormat, &theirs.id, &theirs.index); err != nil {
		return rpcerr.New(storagepb.Code_CODE_INVALID, "metadata %q: %v", transport.MetadataGroup, err)
	}
	if own := r.group(); own.excludes(theirs) {
		return rpcerr.New(storagepb.Code_CODE_FOREIGN, "member %s belongs to Raft group %016x of history %s, and the sender to group %016x: start the foreign one on its own volume, or replace it",
			r.cfg.ID, own.id, r.History().ID(), theirs.id)
	}
	return nil
}

// foreign describes a member of another group, or returns "".
func (r *Replica) foreign(st *storagepb.StatusResponse) string {
	own, theirs := r.group(), groupOf(st.GetAppliedIndex(), st.GetIdentity())
	if !own.excludes(theirs) {
		return ""
	}
	return fmt.Sprintf("it is foreign: its volume belongs to group %016x of history %s, and the shard is group %016x of history %s",
		theirs.id, st.GetIdentity().Name().ID(), own.id, r.History().ID())
}
