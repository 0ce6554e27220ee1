package importer

// A venue's table of fills has a row for each side of a trade. Without a common id, each would count as a trade.

import "fmt"

const (
	// pairsMin is how many pairs are unlikely to be chance.
	pairsMin = 3
	// pairedPercentMin allows for an export that ends within a trade, and for trades with the house.
	pairedPercentMin = 90
)

// halves counts a file's new trades.
type halves struct {
	rows, paired int64
	times        span // of the paired ones
}

// countHalves takes the new trades of one instant. They are paired if each has a partner with the same amounts.
func (j *job) countHalves(added []row) {
	isPaired := len(added)%2 == 0 && digestsCancel(added)
	for _, r := range added {
		h := j.series[r.series].halves
		h.rows++
		if isPaired {
			h.paired++
			h.times.cover(span{r.Time, r.Time})
		}
	}
}

func digestsCancel(rows []row) bool {
	var odd uint64
	for _, r := range rows {
		odd ^= digestOf(r.Trade)
	}
	return odd == 0
}

func (j *job) checkHalves(f *file) error {
	h := f.halves
	mayBeChance := h.paired < 2*pairsMin || h.times.First == h.times.Last
	isMostlyPaired := 100*h.paired >= pairedPercentMin*h.rows
	if mayBeChance || !isMostlyPaired || j.equalRows == equalAreDistinct {
		return nil
	}
	return fmt.Errorf("%s: %d of its %d new trades come in pairs of the same time, price and quantity. If a trade has a row for each side, first join them into one. "+
		"If each row is a trade, give --equal-rows distinct", f.Name, h.paired, h.rows)
}
