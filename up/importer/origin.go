package importer

import (
	"fmt"
	"hash/fnv"

	"github.com/countinghouse/countinghouse/record/imports"
	"github.com/countinghouse/countinghouse/up/tradefile"
)

// One file may end at the time at which another begins. Without ids, an equal row in both is one trade if the files overlap, and
// two if a longer file was cut there. Only the user knows which. To tell this from a second run of the same file, the trades of a
// file's first and last instant are stored with their origin.

// The values of --equal-rows.
const equalAreSame, equalAreDistinct = "same", "distinct"

// origin says where a trade comes from. It is zero for a trade that was stored without it.
type origin struct {
	file  uint64 // the sum of digestOf over the file's trades, so their order and spelling do not count
	marks imports.Marks
}

// digestOf must never change, because its sums are stored.
func digestOf(t tradefile.Trade) uint64 {
	b := append(make([]byte, 0, 32), t.Price.Scale, t.Quantity.Scale)
	for _, n := range [...]int64{t.Time, t.Price.Units, t.Quantity.Units} {
		b = order.AppendUint64(b, uint64(n))
	}
	h := fnv.New64a()
	h.Write(b)
	return h.Sum64()
}

func amountsDigest(t tradefile.Trade) uint64 {
	t.Time = 0
	return digestOf(t)
}

func (s *series) originAt(time int64) origin {
	o := origin{file: s.digest}
	if time == s.opener.Time {
		o.marks |= imports.AtFirst | s.market.marks&imports.Further
	}
	if time == s.closer.Time {
		o.marks |= imports.AtLast | s.market.marks
	}
	return o
}

// storedOrigin returns the origin of a new trade if a later import may need it, or zero.
func (s *series) storedOrigin(r row) origin {
	if r.marks == 0 && s.lacks == nil {
		return origin{}
	}
	return r.origin
}

func (o origin) data() []byte {
	if o == (origin{}) {
		return nil
	}
	return imports.Data(o.file, o.marks)
}

// touches reports whether one of two series ends at the instant at which the other begins.
func (o origin) touches(other origin) bool {
	follows := o.marks&imports.AtFirst != 0 && other.marks&imports.AtLast != 0
	precedes := o.marks&imports.AtLast != 0 && other.marks&imports.AtFirst != 0
	return follows || precedes
}

// relation is what two files are to each other at an instant. The lower it is, the surer are their equal rows one trade.
type relation int

const (
	sameFile relation = iota
	overlapping
	touching
)

// relationOf takes the origin of a file's row first. Files that overlap in any instrument are no pieces of one.
func (j *job) relationOf(a, b origin) relation {
	switch {
	case a.file == b.file:
		return sameFile
	case a.touches(b) && !j.byDigest[a.file].crosses(j.byDigest[b.file]):
		return touching
	}
	return overlapping
}

// guess is a row that is taken for another file's trade, although no id says so.
type guess struct{ row, trade row }

func (j *job) checkSeam() error {
	if j.seam == nil {
		return nil
	}
	return j.errGuess(*j.seam, "One file ends at that time, and the other begins. If they are consecutive pieces of one file, give --equal-rows distinct")
}

func (j *job) errGuess(g guess, ifDistinct string) error {
	return fmt.Errorf("%s equals a trade of another file, and no id says whether it is the same one: %s at %s on %s, in %s. %s. "+
		"If both files list the same trade, give --equal-rows same",
		j.placeOf(g.row), g.row.Quantity, g.row.Price, timeText(g.row.Time), j.placeOf(g.trade), ifDistinct)
}
