package succession

import (
	"testing"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/lab/testkit/combinations"
)

func TestTradingWithoutStorageNeedsProof(t *testing.T) {
	combinations.Check(t, func(c ownFiles) int {
		if c.need() != noNeed {
			return 0
		}
		if c.engine || c.outboxHasRecords && !c.outboxHasName || fact.All(c.outboxIsWhole, c.outboxBeginsInTime, c.outboxReachesCheckpoint, c.checkpointIsOwn) != fact.Yes {
			t.Errorf("it starts with %+v", c)
		}
		return 1
	})
}

// An outbox that may have lost its end lets a start go on from storage's further records. That destroys nothing, because
// the start then compares the two.
func TestAStartGivesUpRecordsOnlyWhenToldTo(t *testing.T) {
	combinations.Check(t, func(c conditions) int {
		goesOn := c.refusal() == noRefusal
		if goesOn && (c.isReplica || c.storageIsAhead && c.outboxHasRecords && c.outboxIsWhole == fact.Yes) {
			t.Errorf("it starts with %+v", c)
		}
		givesUpFinal := c.hasFinalRecords != fact.Yes
		if goesOn && givesUpFinal && !c.acceptLoss {
			t.Errorf("it gives up records with %+v", c)
		}
		if goesOn && !c.storageIsAhead {
			return 1
		}
		return 0
	}, "isPromoted", "outboxHasName", "outboxIsWhole", "journalIsSound", "hasAllThatStorageKnew")
}

func TestAHistoryKeepsItsNameOnlyWithProof(t *testing.T) {
	combinations.Check(t, func(c conditions) int {
		if c.mustBranch() {
			return 0
		}
		isNew := !c.storageHasRecords && !c.storageHasName && !c.outboxHasRecords
		if c.isPromoted || c.hasAllThatStorageKnew != fact.Yes || !isNew && c.outboxIsWhole != fact.Yes {
			t.Errorf("no branch with %+v", c)
		}
		return 1
	}, "init", "acceptLoss", "takeover", "isReplica", "storageIsAhead", "journalIsSound", "hasFinalRecords")
}
