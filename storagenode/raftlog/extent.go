package raftlog

import (
	"fmt"

	"github.com/countinghouse/countinghouse/record"
)

// Extent says where a member's log begins and ends.
//
// Everything in the live store came from the log or from a snapshot. The log drops its oldest entries only once a
// snapshot covers them, and its newest only if they were never committed, and so never applied. So, even after a crash,
// the store is never ahead of both the log and the newest snapshot. If it is, the log has lost entries that this member
// has acknowledged.
type Extent struct {
	First, Last uint64 // indices of the log's entries, 0 for an empty log
	Snapshot    uint64 // index of the newest snapshot, 0 for none
}

// Check compares the extent with the highest index whose effect the store holds. Its
// error matches record.ErrCorrupt.
func (e Extent) Check(applied uint64) error {
	switch {
	case e.First > e.Snapshot+1:
		return fmt.Errorf("%w: the log begins at entry %d, and the newest snapshot is at %d: the entries between are lost, or the snapshot that covered them; replace the member",
			record.ErrCorrupt, e.First, e.Snapshot)
	case applied > max(e.Last, e.Snapshot):
		return fmt.Errorf("%w: the log ends at entry %d and the newest snapshot at %d, but the store holds the effect of entry %d: entries that this member has acknowledged are lost, and with its vote a quorum could lose them; replace the member",
			record.ErrCorrupt, e.Last, e.Snapshot, applied)
	}
	return nil
}
