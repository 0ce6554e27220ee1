package sites

import (
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/lab/testkit/combinations"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

func TestASiteGivesWayOnlyWithProof(t *testing.T) {
	combinations.Check(t, func(f rankFacts) int {
		r := f.decide()
		if proven := fact.All(f.sameVenue, f.otherLeads, f.higherTerm) == fact.Yes && f.rivals == fact.No; proven != (r == giveWay) {
			t.Errorf("rank %d with %+v", r, f)
		}
		return int(r)
	})
}

func TestAReplicaEmptiesItselfOnlyWithProof(t *testing.T) {
	combinations.Check(t, func(f abandonFacts) int {
		if f.decide() != noHindrance {
			return 0
		}
		if f.outranked != fact.Yes || f.sendsAll != fact.Yes || f.keepsShared != fact.Yes && !f.forkIsNamed {
			t.Errorf("it empties with %+v", f)
		}
		return 1
	})
}

func TestAPromotionNeedsProof(t *testing.T) {
	combinations.Check(t, func(f promotionFacts) int {
		if f.decide() != promote {
			return 0
		}
		isAway := f.silent == fact.Yes || f.stranger == fact.Yes
		isEqual := f.isReplica == fact.Yes && f.isBehind == fact.Yes
		hasAll := f.isUnemptied == fact.Yes && (f.hasAllHeld == fact.Yes || f.namesEnd)
		mayLeave := hasAll && (isAway || isEqual)
		if !f.hasRecords || f.canTrade != fact.Yes || !f.trades && !mayLeave {
			t.Errorf("it is promoted with %+v", f)
		}
		return 1
	})
}

func TestBothSitesNeverThinkTheOtherLater(t *testing.T) {
	const first, asked = time.Hour, 2 * time.Hour
	steps := []time.Duration{-time.Minute, -2 * time.Second, -time.Millisecond, 0, time.Millisecond, 2 * time.Second, time.Minute}
	for _, gap := range steps {
		for _, skew := range steps { // of the second site's clock
			sees := func(promoted, theirSkew, ownSkew, own time.Duration) fact.Truth {
				at := time.Unix(0, int64(asked+ownSkew))
				status := &pb.SiteStatus{PromotedAt: int64(promoted + theirSkew), Clock: int64(asked + theirSkew)}
				return answer{status, at, at.Add(100 * time.Millisecond)}.isLater(int64(own + ownSkew))
			}
			second, firstOne := sees(first+gap, skew, 0, first), sees(first, 0, skew, first+gap)
			isWrong := second == fact.Yes && gap <= 0 || second == fact.No && gap >= 0 || second != fact.Unknown && second == firstOne
			if isClear := gap.Abs() == time.Minute && skew.Abs() < time.Minute; isWrong || isClear && second == fact.Unknown {
				t.Errorf("promoted %v later, with a clock %v ahead: it is later: %v; the first one is: %v", gap, skew, second, firstOne)
			}
		}
	}
}
