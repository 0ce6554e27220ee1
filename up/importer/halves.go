package importer

// A venue's table of fills has a row for each side of a trade. Without a common id, each would count as a trade.

import "fmt"

// pairsMin is how many pairs are unlikely to be chance.
const pairsMin = 3

// halves tells whether all of a file's new trades come in pairs of the same time and amounts.
type halves struct {
	unpaired uint64 // the exclusive or of their digests
	times    span
	rows     int64
}

func (h *halves) add(r row) {
	h.rows++
	h.unpaired ^= digestOf(r.Trade)
	h.times.cover(span{r.Time, r.Time})
}

func (j *job) checkHalves(f *file) error {
	mayBeChance := f.halves.rows < 2*pairsMin || f.halves.times.First == f.halves.times.Last
	if f.halves.unpaired != 0 || mayBeChance || j.equalRows == equalAreDistinct {
		return nil
	}
	return fmt.Errorf("%s: all its new trades come in pairs of the same time, price and quantity. If a trade has a row for each side, first join them into one. "+
		"If each row is a trade, give --equal-rows distinct", f.Name)
}
