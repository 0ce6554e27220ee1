// Package leadrule decides when a shard's leader hands over, and to whom. It does no I/O and reads no clock.
package leadrule

import (
	"cmp"
	"slices"
	"time"
)

// Unknown stands for a duration that could not be measured. It is longer than any other.
const Unknown = time.Hour

// Voter is what the leader has found out about one voter.
type Voter struct {
	ID string
	// Able means that it answers and has caught up.
	Able bool
	// Unsound means a full disk, damage, doubt or a repair.
	Unsound bool
	// Resting means that it has handed over lately.
	Resting bool
	// Write is the mean duration of its latest disk writes.
	Write time.Duration
	// FromWriter and FromLeader are round trips.
	FromWriter, FromLeader time.Duration
}

// Round is one look at all voters. Rounds are about a second apart.
type Round struct {
	Leader Voter
	Others []Voter
	// Wrote means that the leader's disk has been busy since the round before.
	Wrote bool
}

// Reason says why the leader hands over.
type Reason string

// The reasons, in order of precedence.
const (
	Slow    Reason = "slow_disk"
	Unsound Reason = "unsound"
	Far     Reason = "far_from_writer"
)

const (
	// RoundsMax is how many rounds are worth keeping.
	RoundsMax = 32

	// A disk is slower than another if its writes take slowFactor times as long, plus SlowMargin.
	slowFactor = 4
	// SlowMargin is thus the shortest write that can count as slow.
	SlowMargin = 20 * time.Millisecond
	slowRounds = 4
	// lapsesMax rounds in between may look otherwise, because fast disks stall too.
	lapsesMax = 2

	// NearMargin is the least that a move towards the writer must save.
	NearMargin = 2 * time.Millisecond
	farRounds  = 5
)

// Decide returns the voter that should lead instead, or "". rounds are those of the current term, oldest first, and at
// least one. So a new leader needs fresh evidence before it hands over for speed.
func Decide(rounds []Round) (to string, why Reason) {
	now := rounds[len(rounds)-1]
	for _, v := range now.ranked() {
		switch {
		case !v.Able || v.Unsound:
		case writesFaster(rounds, v.ID):
			return v.ID, Slow
		case now.Leader.Unsound:
			return v.ID, Unsound
		case !v.Resting && isNearer(rounds, v.ID):
			return v.ID, Far
		}
	}
	return "", ""
}

// Handicap returns 2 for an unsound voter, 1 for one whose disk is known to be slow, and otherwise 0.
func (r Round) Handicap(id string) int {
	v, fastest := r.voter(id), r.Leader.Write
	for _, other := range r.Others {
		fastest = min(fastest, other.Write)
	}
	switch {
	case v.Unsound:
		return 2
	case v.Write != Unknown && slower(v.Write, fastest):
		return 1
	}
	return 0
}

// ranked returns the other voters, the best successor first.
func (r Round) ranked() []Voter {
	cost := func(v Voter) time.Duration {
		if v.Resting {
			return v.FromWriter + v.Write + Unknown
		}
		return v.FromWriter + v.Write
	}
	return slices.SortedStableFunc(slices.Values(r.Others), func(a, b Voter) int {
		return cmp.Or(cmp.Compare(r.Handicap(a.ID), r.Handicap(b.ID)), cmp.Compare(cost(a), cost(b)))
	})
}

func slower(a, b time.Duration) bool { return a >= slowFactor*b+SlowMargin }

// Nearer reports whether the round trip a is clearly shorter than b.
func Nearer(a, b time.Duration) bool { return a <= b/2 && a <= b-NearMargin }

// writesFaster reports whether the voter and a quorum had faster disks than the leader, in slowRounds of the latest
// rounds with writes, including the last. A new leader gains nothing if its quorum needs a slow disk.
func writesFaster(rounds []Round, id string) bool {
	found, lapses := 0, 0
	for _, r := range slices.Backward(rounds) {
		if !r.Wrote {
			continue
		}
		if slower(r.Leader.Write, max(r.voter(id).Write, r.quorum(func(v Voter) time.Duration { return v.Write }))) {
			found++
		} else if lapses++; found == 0 || lapses > lapsesMax {
			return false
		}
		if found == slowRounds {
			return true
		}
	}
	return false
}

// isNearer reports whether the voter was nearer to the writer in each of the last farRounds rounds, and would not lose
// that gain on its disk or on the way to its quorum.
func isNearer(rounds []Round, id string) bool {
	if len(rounds) < farRounds {
		return false
	}
	gain, toVoter, toQuorum := Unknown, Unknown, Unknown
	var ownWrite, itsWrite time.Duration
	for _, r := range rounds[len(rounds)-farRounds:] {
		v := r.voter(id)
		if !Nearer(v.FromWriter, r.Leader.FromWriter) {
			return false
		}
		gain, toVoter = min(gain, r.Leader.FromWriter-v.FromWriter), min(toVoter, v.FromLeader)
		toQuorum = min(toQuorum, r.quorum(func(v Voter) time.Duration { return v.FromLeader }))
		ownWrite, itsWrite = ownWrite+r.Leader.Write/farRounds, itsWrite+v.Write/farRounds
	}
	// The voter's quorum is taken to be as far from it as this leader is.
	loss := max(toVoter-toQuorum, 0) + max(itsWrite-ownWrite, 0)
	return loss <= gain/2 && !slower(itsWrite, ownWrite)
}

func (r Round) voter(id string) Voter {
	if i := slices.IndexFunc(r.Others, func(v Voter) bool { return v.ID == id }); i >= 0 {
		return r.Others[i]
	}
	return Voter{Write: Unknown, FromWriter: Unknown, FromLeader: Unknown}
}

// quorum returns the duration that a majority of the voters stays within.
func (r Round) quorum(of func(Voter) time.Duration) time.Duration {
	all := []time.Duration{of(r.Leader)}
	for _, v := range r.Others {
		all = append(all, of(v))
	}
	slices.Sort(all)
	return all[len(all)/2]
}

// Meter turns a disk's totals into the mean duration of its latest writes. The zero value is ready for use.
type Meter struct {
	writes     uint64
	took, mean time.Duration
}

// Read takes how many writes have finished, and how long they and those under way have taken. If the disk has been idle
// since the last call, it returns the same mean again.
func (m *Meter) Read(writes uint64, took time.Duration) (mean time.Duration, busy bool) {
	if writes < m.writes { // the process has restarted
		*m = Meter{}
	}
	if busy = took > m.took; busy {
		m.mean = (took - m.took) / time.Duration(max(writes-m.writes, 1))
	}
	if writes > m.writes { // otherwise one write is still under way, and counts in full next time
		m.writes, m.took = writes, took
	}
	return cmp.Or(m.mean, Unknown), busy
}
