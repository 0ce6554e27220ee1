package storagepb

import (
	"strings"

	"github.com/countinghouse/countinghouse/internal/feature"
	"github.com/countinghouse/countinghouse/internal/history/lineage"
)

// Name returns the history's name, which is empty for nil.
func (x *Identity) Name() lineage.Name { return lineage.Name(x.GetHistory()) }

// Level returns the cluster's feature level.
func (x *JournalState) Level() feature.Level {
	return levelOf(x.GetIdentity().GetLevel(), x.GetSeq() > 0)
}

// Knows returns the highest feature level that the node can follow.
func (x *StatusResponse) Knows() feature.Level {
	return levelOf(x.GetKnowsLevel(), x.GetKnowsJournal())
}

// levelOf also covers the releases that state no level.
func levelOf(stated uint32, journal bool) feature.Level {
	switch {
	case stated != 0:
		return feature.Level(stated)
	case journal:
		return feature.Journal
	}
	return feature.Direct
}

// ProblemForeign begins the Member.Problem of a member of another Raft group.
const ProblemForeign = "it is foreign"

// IsForeign reports whether the leader has found the member to be of another Raft group.
func (x *Member) IsForeign() bool { return strings.HasPrefix(x.GetProblem(), ProblemForeign) }
