package sites

import "github.com/countinghouse/countinghouse/internal/fact"

// This file has the decisions by which a site gives up final records: its own, or the other site's.

// rankFacts say which of two sites counts. Without an answer of the other site, all are unknown.
type rankFacts struct {
	sameVenue  fact.Truth
	otherLeads fact.Truth // it is no replica
	rivals     fact.Truth // each site has a promotion that the other did not know of
	higherTerm fact.Truth // at the other site
	laterRival fact.Truth // the other site's promotion was the later one
}

// rank is what a site must do about the other one.
type rank int

const (
	goOn    rank = iota
	standBy      // take no requests, and keep all records
	giveWay      // follow the other site, also onto its branch
)

// decide lets terms order the sites, except those of rivals. The later rival then raises its term knowingly; see
// Driver.outbid. If the order is unclear, both go on until a person promotes one again.
func (f rankFacts) decide() rank {
	switch {
	case f.sameVenue != fact.Yes, f.otherLeads != fact.Yes:
		return goOn
	case f.rivals == fact.No && f.higherTerm == fact.Yes:
		return giveWay
	case f.rivals == fact.Yes && f.laterRival == fact.Yes:
		return standBy
	}
	return goOn
}

// abandonFacts is what a replica knows before it empties its shards for the other site's branch.
type abandonFacts struct {
	outranked   fact.Truth // rankFacts says giveWay
	keepsShared fact.Truth // the branch has every record that both sites are known to have had
	forkIsNamed bool       // the person who promoted the other site has named its last record
	sendsAll    fact.Truth // the other site sends its history from the first record
}

// hindrance is why a replica keeps its records.
type hindrance int

const (
	noHindrance hindrance = iota
	notOutranked
	forkTooEarly
	cannotSendAll
)

func (f abandonFacts) decide() hindrance {
	switch {
	case f.outranked != fact.Yes:
		return notOutranked
	case f.keepsShared != fact.Yes && !f.forkIsNamed:
		return forkTooEarly
	case f.sendsAll != fact.Yes:
		return cannotSendAll
	}
	return noHindrance
}

// promotionFacts is what a site knows when a person asks it to count.
type promotionFacts struct {
	hasRecords bool
	trades     bool // the person only declares that it counts

	// What a question to the other site has shown. A call that it refuses leaves all of these unknown.
	silent    fact.Truth // no answer, and no byte of a record
	stranger  fact.Truth // it has another venue's records, or none
	isReplica fact.Truth
	follows   fact.Truth // it has this site's history
	isBehind  fact.Truth // it has no record that this site could still copy

	canTrade    fact.Truth
	isUnemptied fact.Truth // no shard has begun to give up its records
	hasAllHeld  fact.Truth // it has as many records as it ever had, or was to copy
	namesEnd    bool       // the person has named the right last record
}

// verdict is the answer to a promotion.
type verdict int

const (
	promote verdict = iota
	hasNothing
	isUndisputed
	otherIsAlive
	otherHasMore
	isEmptying
	isUnfit
	hasLostGround
)

func (f promotionFacts) decide() verdict {
	switch refusal := f.aboutOther(); {
	case !f.hasRecords:
		return hasNothing
	case refusal != promote:
		return refusal
	case f.canTrade != fact.Yes:
		return isUnfit
	case f.trades:
		return promote
	case f.isUnemptied != fact.Yes:
		return isEmptying
	case f.hasAllHeld != fact.Yes && !f.namesEnd:
		return hasLostGround
	}
	return promote
}

func (f promotionFacts) aboutOther() verdict {
	isAway := f.silent == fact.Yes || f.stranger == fact.Yes
	disputes := f.isReplica == fact.No || f.follows == fact.No
	switch {
	case isAway:
		return promote
	case f.trades && disputes:
		return promote
	case f.trades && f.follows == fact.Yes:
		return isUndisputed
	case f.trades, f.isReplica != fact.Yes:
		return otherIsAlive
	case f.isBehind != fact.Yes:
		return otherHasMore
	}
	return promote
}
