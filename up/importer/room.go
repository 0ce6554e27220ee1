package importer

import (
	"slices"

	"github.com/countinghouse/countinghouse/up"
)

// An import takes room in the outbox and the node's log, which reuse their files, and for good in the journal, the tables and
// the lake. These figures are about one and a half times the measured ones.
const (
	reusedBytesMin, reusedBytesMax = 64 << 20, 256 << 20
	reusedBytesOfARow              = 400
	keptBytesOfARow                = 100
	keptBytesOfDetails             = 600 // each fee is a record of its own
	copiesOfAText                  = 6
)

// neededBytes estimates what storing some rows takes, whose ids and details have textBytes on average.
func neededBytes(rows, textBytes int64) int64 {
	if rows == 0 {
		return 0
	}
	reused := min(reusedBytesMin+rows*reusedBytesOfARow, reusedBytesMax)
	return reused + rows*(keptBytesOfARow+copiesOfAText*textBytes)
}

// checkRoom refuses a run that may not fit. What it adds to an existing cluster could not be removed again.
func (j *job) checkRoom() error {
	if !j.extendsLocal {
		return nil
	}
	needed := neededBytes(j.added+j.busted, j.sorter.meanTextBytes())
	if slices.ContainsFunc(j.files, func(f *file) bool { return f.hasDetails }) {
		needed += j.added * keptBytesOfDetails
	}
	return up.CheckRoom(j.dir, needed)
}
