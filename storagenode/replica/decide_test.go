package replica

import (
	"testing"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/lab/testkit/combinations"
)

func TestAVoteInDoubtNeedsProof(t *testing.T) {
	type facts struct {
		hasLostEntry fact.Truth
		others       [2]voterFacts
	}
	cleared := voterFacts{fact.Yes, fact.Yes, fact.Yes, fact.Yes, fact.Yes}
	combinations.Check(t, func(f facts) int {
		o, i := voteFacts{f.hasLostEntry, f.others[:]}.decide()
		if proven := f.hasLostEntry == fact.Yes || f.others == [2]voterFacts{cleared, cleared}; proven != (o == noObjection) {
			t.Errorf("objection %d with %+v", o, f)
		}
		if o == noObjection {
			return 1
		}
		if f.others[i] == cleared || objections[o] == "" {
			t.Errorf("objection %d blames voter %d of %+v", o, i, f)
		}
		return 0
	})
}

func TestAReseedDeletesOnlyWithProof(t *testing.T) {
	combinations.Check(t, func(f reseedFacts) int {
		step, spared := f.decide(), f.shard == shardFacts{fact.Yes, fact.Yes, fact.Yes}
		proven := spared && !f.differs && f.logEndIsRead == fact.Yes && f.storeFitsLog == fact.Yes && f.leaderHasEnd == fact.Yes
		if proven != (step == replaceFiles) || step == keepFiles && (!spared || f.hasFreeName != fact.Yes) {
			t.Errorf("step %d with %+v", step, f)
		}
		if step == replaceFiles {
			return 1
		}
		return 0
	}, "hasFreeName", "hasRoom") // they choose between two ways to keep the files
}
