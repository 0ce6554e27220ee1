package gateway

import "math"

// endRecords is the most that a trader's cancel writes: the cancel, and its id if that is a text.
const endRecords = 2

// quota is a Sink that has more room than Reserve grants at once; *outbox.Writer is one.
type quota interface {
	// Fits reports whether n more records will find room.
	Fits(n int) bool
	// Spare returns how many records may be kept free for good.
	Spare() int
}

// ends is the part of a quota that only the class Ends may use.
type ends struct {
	quota quota
	spare int
	live  func() int
}

// KeepRoomForEnds makes all other classes leave room for the class Ends. live returns how many orders and countdowns
// will need an end. It has no effect on a sink without a quota, or under the policy Drop, which refuses nothing.
func (g *Gateway) KeepRoomForEnds(live func() int) {
	if q, has := g.sink.(quota); has && g.policy == Reject {
		g.ends = &ends{quota: q, spare: q.Spare(), live: live}
	}
}

// EndsMax returns for how many orders and countdowns the sink can keep a record free.
func (g *Gateway) EndsMax() int {
	if g.ends == nil {
		return math.MaxInt
	}
	return g.ends.spare
}

// KeptForEnds returns how many records all other classes must leave free now.
func (g *Gateway) KeptForEnds() int {
	if g.ends == nil {
		return 0
	}
	return g.ends.kept()
}

func (e *ends) kept() int { return min(endRecords*e.live(), e.spare) }

// remainAfter reports whether the ends still have their room after n more records.
func (e *ends) remainAfter(n int) bool {
	return e == nil || e.quota.Fits(n+e.kept())
}
