package leadrule

import (
	"slices"
	"testing"
	"time"
)

const ms = time.Millisecond

// rounds returns n equal rounds of the leader a and the followers b and c. Without changes, all are alike.
func rounds(n int, changes ...func(*Round)) []Round {
	voter := func(id string) Voter { return Voter{ID: id, Able: true, Write: ms, FromWriter: Unknown} }
	r := Round{Leader: voter("a"), Others: []Voter{voter("b"), voter("c")}, Wrote: true}
	for _, change := range changes {
		change(&r)
	}
	return slices.Repeat([]Round{r}, n)
}

func disks(a, b, c time.Duration) func(*Round) {
	return func(r *Round) { r.Leader.Write, r.Others[0].Write, r.Others[1].Write = a, b, c }
}

func writer(a, b, c time.Duration) func(*Round) {
	return func(r *Round) { r.Leader.FromWriter, r.Others[0].FromWriter, r.Others[1].FromWriter = a, b, c }
}

func apart(b, c time.Duration) func(*Round) {
	return func(r *Round) { r.Others[0].FromLeader, r.Others[1].FromLeader = b, c }
}

func TestDecide(t *testing.T) {
	var (
		slow, nearB = disks(50*ms, ms, 2*ms), writer(20*ms, ms, 20*ms)
		idle        = func(r *Round) { r.Wrote = false }
		unsoundA    = func(r *Round) { r.Leader.Unsound = true }
		unsoundB    = func(r *Round) { r.Others[0].Unsound = true }
		restingB    = func(r *Round) { r.Others[0].Resting = true }
		behindC     = func(r *Round) { r.Others[1].Able = false }
	)
	for _, c := range []struct {
		name   string
		rounds []Round
		to     string
		why    Reason
	}{
		{"all alike", rounds(RoundsMax), "", ""},
		{"a slow disk", rounds(4, slow), "b", Slow},
		{"not for long", rounds(3, slow), "", ""},
		{"now and then", slices.Concat(rounds(3, slow), rounds(3), rounds(3, slow)), "", ""},
		{"most of the time", slices.Concat(rounds(2, slow), rounds(2), rounds(2, slow)), "b", Slow},
		{"no longer", slices.Concat(rounds(9, slow), rounds(1)), "", ""},
		{"one slow write, then none", slices.Concat(rounds(1, slow), rounds(9, slow, idle)), "", ""},
		{"rare writes, all slow", slices.Repeat(slices.Concat(rounds(4, slow, idle), rounds(1, slow)), 4), "b", Slow},
		{"all disks slow", rounds(9, disks(900*ms, 300*ms, 400*ms)), "", ""},
		{"all disks fast", rounds(9, disks(15*ms, ms/10, ms/10)), "", ""},
		{"each quorum has a slow disk", rounds(9, disks(400*ms, ms, 400*ms)), "", ""},
		{"followers of an earlier release", rounds(9, disks(400*ms, Unknown, Unknown)), "", ""},
		{"the fastest is unsound", rounds(4, slow, unsoundB), "c", Slow},
		{"the fastest has just handed over", rounds(4, slow, restingB), "c", Slow},
		{"only a resting one is left", rounds(4, slow, restingB, behindC), "b", Slow},
		{"slow and unsound", rounds(4, slow, unsoundA), "b", Slow},

		{"unsound", rounds(1, unsoundA), "b", Unsound},
		{"unsound, among an earlier release", rounds(1, unsoundA, disks(ms, Unknown, Unknown)), "b", Unsound},
		{"unsound, and the nearest is slow", rounds(1, unsoundA, nearB, disks(ms, 30*ms, ms)), "c", Unsound},
		{"nobody is better", rounds(9, unsoundA, unsoundB, behindC), "", ""},

		{"far from the writer", rounds(6, nearB, apart(20*ms, 20*ms)), "b", Far},
		{"not for long enough", slices.Concat(rounds(9), rounds(4, nearB)), "", ""},
		{"out of its reach", rounds(6, writer(Unknown, 2*ms, ms)), "c", Far},
		{"loopback", rounds(9, writer(2*ms, ms/20, ms/20)), "", ""},
		{"all far", rounds(9, writer(30*ms, 20*ms, 20*ms)), "", ""},
		{"the near one has a slow disk", rounds(9, writer(Unknown, ms, Unknown), disks(ms, 50*ms, ms)), "", ""},
		{"its disk eats the gain", rounds(9, nearB, disks(ms, 15*ms, ms)), "", ""},
		{"it is far from a quorum", rounds(9, nearB, apart(20*ms, ms)), "", ""},
		{"it has just handed over", rounds(9, nearB, restingB), "", ""},
		{"it is unsound", rounds(9, nearB, unsoundB), "", ""},
	} {
		if to, why := Decide(c.rounds); to != c.to || why != c.why {
			t.Errorf("%s: %q for %q, want %q for %q", c.name, to, why, c.to, c.why)
		}
	}
}

func TestMeter(t *testing.T) {
	var m Meter
	for _, c := range []struct {
		name       string
		writes     uint64
		took, mean time.Duration
		busy       bool
	}{
		{"no totals", 0, 0, Unknown, false},
		{"first", 10, 20 * ms, 2 * ms, true},
		{"idle", 10, 20 * ms, 2 * ms, false},
		{"a write hangs", 10, 1020 * ms, 1000 * ms, true},
		{"it ends", 11, 1021 * ms, 1001 * ms, true},
		{"fast again", 13, 1023 * ms, ms, true},
		{"restarted", 2, 6 * ms, 3 * ms, true},
	} {
		if mean, busy := m.Read(c.writes, c.took); mean != c.mean || busy != c.busy {
			t.Errorf("%s: %v, %t", c.name, mean, busy)
		}
	}
}
