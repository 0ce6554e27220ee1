package replica

import "github.com/countinghouse/countinghouse/internal/fact"

// This file has the two decisions by which a member can give up acknowledged entries. DESIGN.md has the arguments.

// voteFacts is what a member in doubt knows when it is asked for its vote.
type voteFacts struct {
	// hasLostEntry says that the candidate's log is as good as the one that this member had. Only the marker of the
	// damaged write can tell.
	hasLostEntry fact.Truth
	others       []voterFacts
}

// voterFacts is what another voter has said. A silent one leaves everything unknown.
type voterFacts struct {
	answers   fact.Truth
	sameGroup fact.Truth
	opensLog  fact.Truth // its answer describes its own log, and not a stand-in's
	keptLog   fact.Truth // it has not been emptied since it last caught up
	noBetter  fact.Truth // than the candidate's log
}

// objection is why a voter may hold the only copy of a committed entry.
type objection int

const (
	noObjection objection = iota
	voterSilent
	voterForeign
	voterCannotOpen
	voterEmptied
	voterMayBeAhead
)

// decide returns the first objection to the vote, and the place of its voter in f.others.
func (f voteFacts) decide() (objection, int) {
	if f.hasLostEntry == fact.Yes {
		return noObjection, 0
	}
	for i, v := range f.others {
		if o := v.objection(); o != noObjection {
			return o, i
		}
	}
	return noObjection, 0
}

func (v voterFacts) objection() objection {
	switch {
	case v.answers != fact.Yes:
		return voterSilent
	case v.sameGroup != fact.Yes:
		return voterForeign
	case v.opensLog != fact.Yes:
		return voterCannotOpen
	case v.keptLog != fact.Yes:
		return voterEmptied
	case v.noBetter != fact.Yes:
		return voterMayBeAhead
	}
	return noObjection
}

// shardFacts say whether the shard can do without this member.
type shardFacts struct {
	hasLeader   fact.Truth
	listsMember fact.Truth
	soundQuorum fact.Truth // of the other voters
}

// reseedFacts is what a member knows before it gives up its files.
type reseedFacts struct {
	shard        shardFacts
	differs      bool       // its records were seen to differ from the shard's
	logEndIsRead fact.Truth // its last entry is known
	storeFitsLog fact.Truth // its store has nothing after that entry
	leaderHasEnd fact.Truth // the leader has that entry, and so all earlier ones
	hasFreeName  fact.Truth // for one more directory that only a person deletes
	hasRoom      fact.Truth // for a second copy
}

// reseedStep is what becomes of the files.
type reseedStep int

const (
	awaitLeader reseedStep = iota
	awaitMembership
	awaitQuorum
	awaitFreeName
	awaitRoom
	keepFiles    // set them aside for a person
	replaceFiles // set them aside, and delete them later
)

// obstacle returns what the member must wait for, if anything.
func (f shardFacts) obstacle() (_ reseedStep, waits bool) {
	switch {
	case f.hasLeader != fact.Yes:
		return awaitLeader, true
	case f.listsMember != fact.Yes:
		return awaitMembership, true
	case f.soundQuorum != fact.Yes:
		return awaitQuorum, true
	}
	return 0, false
}

func (f reseedFacts) decide() reseedStep {
	if step, waits := f.shard.obstacle(); waits {
		return step
	}
	leaderHasAll := fact.All(f.logEndIsRead, f.storeFitsLog, f.leaderHasEnd) == fact.Yes
	switch {
	case leaderHasAll && !f.differs:
		return replaceFiles
	case f.hasFreeName != fact.Yes:
		return awaitFreeName
	case f.hasRoom == fact.No:
		return awaitRoom
	}
	return keepFiles
}
