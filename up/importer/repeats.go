package importer

import (
	"fmt"
	"hash/fnv"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/up/tradefile"
)

// A recorder that reconnects is sent the last trades again, and may write them with a later time. Some venues begin their
// ids again each day, so only the user knows whether such a row is a further trade.

const (
	repeatWithin = int64(12 * time.Hour)
	// recentMax is how many trades back a repeat is found, at least.
	recentMax = 1 << 15
	// earlyMax bounds job.earlyTrades, and earlyRows what one series adds to it.
	earlyMax, earlyRows = 1 << 17, 1 << 10
)

// recent remembers the latest trades that have an id, without their times.
type recent struct{ newer, older map[twinKey]row }

func timeless(r row) twinKey {
	r.Time = 0
	return twinKey{r.market, r.Trade}
}

func (c *recent) add(r row) {
	if c.newer == nil || len(c.newer) == recentMax {
		c.newer, c.older = make(map[twinKey]row, len(c.newer)), c.newer
	}
	c.newer[timeless(r)] = r
}

// find returns an earlier row with the same id, amounts and side.
func (c *recent) find(r row) (earlier row, found bool) {
	earlier, found = c.newer[timeless(r)]
	if !found {
		earlier, found = c.older[timeless(r)]
	}
	isForTwins := earlier.series != r.series && isZoneShift(r.Time-earlier.Time)
	return earlier, found && r.Time-earlier.Time <= repeatWithin && !isForTwins
}

// dropRepeats takes the repeats out of an instant's rows, or refuses them.
func (j *job) dropRepeats(in *instant, c *recent) error {
	if j.equalRows == equalAreDistinct {
		return nil
	}
	kept := in.rows[:0]
	for _, r := range in.rows {
		earlier, isRepeat := row{}, false
		if r.ID != "" && r.series != inStore && !j.series[r.series].sharesIDs {
			earlier, isRepeat = c.find(r)
		}
		isStored := isRepeat && slices.ContainsFunc(kept, func(k row) bool { return k.series == inStore && k.ID == r.ID })
		if !isRepeat || isStored {
			kept = append(kept, r)
		} else if j.equalRows != equalAreSame {
			return fmt.Errorf("%s has the id %s and the amounts of a trade %v earlier, in %s. If a recorder has got it twice, give --equal-rows same. "+
				"If it is a further trade, give --equal-rows distinct", j.placeOf(r), r.ID, time.Duration(r.Time-earlier.Time), j.placeOf(earlier))
		}
	}
	in.rows = kept
	for _, r := range kept {
		if r.ID != "" {
			c.add(r)
		}
	}
	return nil
}

// repeatDigest stands for a trade's id and amounts. It must never change, because it is stored.
func repeatDigest(t tradefile.Trade) uint64 {
	h := fnv.New64a()
	h.Write([]byte(t.ID))
	return h.Sum64() + amountsDigest(t)
}
