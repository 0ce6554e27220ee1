package storagepb

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// Name returns the history's name, which is empty for nil.
func (x *Identity) Name() lineage.Name { return lineage.Name(x.GetHistory()) }

// Bytes encodes an identity, which may be nil. Other messages hold it so, because each .proto file must load without imports.
func (x *Identity) Bytes() []byte {
	b, _ := proto.Marshal(x) // its strings have come through protobuf, so they are valid
	return b
}

// identityOf returns nil for no bytes. Bytes that cannot be read give a name that is foreign to every history.
func identityOf(b []byte) *Identity {
	if len(b) == 0 {
		return nil
	}
	id := new(Identity)
	if proto.Unmarshal(b, id) != nil {
		return &Identity{History: "unreadable"}
	}
	return id
}

// GetIdentity decodes IdentityBytes.
func (x *JournalState) GetIdentity() *Identity { return identityOf(x.GetIdentityBytes()) }

// GetIdentity decodes IdentityBytes.
func (x *ShardPosition) GetIdentity() *Identity { return identityOf(x.GetIdentityBytes()) }

// GetIdentity decodes IdentityBytes.
func (x *InstrumentsResponse) GetIdentity() *Identity { return identityOf(x.GetIdentityBytes()) }

// GetIdentity decodes IdentityBytes.
func (x *StatusResponse) GetIdentity() *Identity { return identityOf(x.GetIdentityBytes()) }

// GetIdentity decodes IdentityBytes.
func (x *Departure) GetIdentity() *Identity { return identityOf(x.GetIdentityBytes()) }

// GetIdentity decodes IdentityBytes.
func (x *Handover) GetIdentity() *Identity { return identityOf(x.GetIdentityBytes()) }

// Site returns the cluster's part among the sites, or nil.
func (x *JournalState) Site() *Site { return x.GetIdentity().GetSite() }

// Level returns the cluster's feature level. One that is not migrated yet has stored none.
func (x *JournalState) Level() feature.Level {
	switch stated := x.GetIdentity().GetLevel(); {
	case stated != 0:
		return feature.Level(stated)
	case x.GetSeq() > 0:
		return feature.Journal
	}
	return feature.Direct
}

// Knows returns the highest feature level that the node can follow.
func (x *StatusResponse) Knows() feature.Level { return feature.Level(x.GetKnowsLevel()) }

// ProblemForeign begins the Member.Problem of a member of another Raft group.
const ProblemForeign = "it is foreign"

// IsForeign reports whether the leader has found the member to be of another Raft group.
func (x *Member) IsForeign() bool { return strings.HasPrefix(x.GetProblem(), ProblemForeign) }
