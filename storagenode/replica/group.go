package replica

import (
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/record/lineage"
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
		r.metStranger.Store(true)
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
	return fmt.Sprintf(storagepb.ProblemForeign+": its volume belongs to group %016x of history %s, and the shard is group %016x of history %s",
		theirs.id, st.GetIdentity().Name().ID(), own.id, r.History().ID())
}

// CheckBelongs fails with CODE_FOREIGN while most voters are known to be of another group.
func (r *Replica) CheckBelongs() error {
	if err := r.stranger.Load(); err != nil {
		return err
	}
	return nil
}

// findSelfForeign asks the other voters while there is no leader. A verdict stands until there is one.
func (r *Replica) findSelfForeign() *rpcerr.Error {
	f := r.raft().GetConfiguration()
	if id, _ := r.Leader(); id != "" || f.Error() != nil {
		return nil
	}
	if known := r.stranger.Load(); known != nil || !r.metStranger.Load() {
		return known
	}
	voters := votersOf(f.Configuration().Servers)
	others := slices.DeleteFunc(r.askAll(r.ctx, voters), func(st *storagepb.StatusResponse) bool { return r.foreign(st) == "" })
	if len(others) <= len(voters)/2 {
		return nil
	}
	id := others[0].GetIdentity()
	err := rpcerr.Foreign(r.cfg.Shard, id.Name(), r.History())
	err.Message = fmt.Sprintf("member %s is foreign: its volume belongs to group %016x of history %s, and most voters to group %016x of history %s: start it on its own volume, or replace it",
		r.cfg.ID, r.group().id, r.History().ID(), id.GetGroup(), id.Name().ID())
	r.cfg.Logger.Error("this member takes no part in the shard", "error", err)
	return err
}
