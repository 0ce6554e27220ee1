package remote

import (
	"slices"
	"sort"
)

// gate holds back a call that skips numbers, because other goroutines may be about to publish those.
type gate struct {
	early   []*call // by number
	reached uint64  // the numbers up to here have had their turn

	callers       int  // with numbers of their own, whose calls run now
	hasOverlapped bool // there was more than one
	hasBegun      bool // a call has joined what is stored
	hasSkipped    bool // a gap has been waited for in vain
}

// enter returns the calls that may be sent now. If c is not among them, its caller must call force after a while.
func (g *gate) enter(c *call) []*call {
	if c.isChosen {
		return []*call{c}
	}
	g.callers++
	g.hasOverlapped = g.hasOverlapped || g.callers > 1
	g.early = slices.Insert(g.early, g.countUpTo(c.sequence), c)
	isLoneEngineWithGaps := g.hasSkipped && !g.hasOverlapped
	if isLoneEngineWithGaps && c.after > g.reached {
		return g.force(c)
	}
	return g.due()
}

// leave must follow each enter.
func (g *gate) leave(c *call) {
	if !c.isChosen {
		g.callers--
	}
}

// force ends the wait of a call, and of those with lower numbers. Until the writer has begun, what is missing may be lost
// transactions of the engine's last run. So only the sidecar can then let the call pass.
func (g *gate) force(c *call) []*call {
	if !slices.Contains(g.early, c) {
		return nil
	}
	forced := g.cut(g.countUpTo(c.sequence))
	for _, c := range forced {
		c.isStrict = c.isStrict || !g.hasBegun
		g.hasSkipped = g.hasSkipped || !c.isStrict
	}
	return forced
}

// reach notes that a number is stored, and returns the calls that have waited for that.
func (g *gate) reach(stored uint64) []*call {
	if stored <= g.reached {
		return nil
	}
	g.reached, g.hasBegun = stored, true
	return g.due()
}

// pass gives up the turn of a number that will not be sent, and returns the calls that have waited for it.
func (g *gate) pass(sequence uint64) []*call {
	if sequence != g.reached+1 {
		return nil
	}
	return g.reach(sequence)
}

// due removes the calls whose predecessors have had their turn.
func (g *gate) due() []*call {
	count := 0
	for ; count < len(g.early) && g.early[count].after <= g.reached; count++ {
		if sequence := g.early[count].sequence; sequence >= g.reached {
			g.reached, g.hasBegun = sequence, true
		}
	}
	return g.cut(count)
}

func (g *gate) countUpTo(sequence uint64) int {
	return sort.Search(len(g.early), func(i int) bool { return g.early[i].sequence > sequence })
}

func (g *gate) cut(count int) []*call {
	first := slices.Clone(g.early[:count])
	g.early = slices.Delete(g.early, 0, count)
	return first
}
