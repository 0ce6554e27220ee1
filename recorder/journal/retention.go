package journal

import (
	"cmp"
	"time"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Retention decides what the journal keeps.
type Retention struct {
	Keep     time.Duration // records stay this long before the newest one, while there is room
	BytesMax uint64
}

// Holders are the positions up to which others do without the journal. State.Exported is the lake's.
type Holders struct {
	Shards     uint64 // the lowest of all, freshly read; 0 if one does not answer
	Checkpoint uint64 // one that both exchanges can load
}

// Limit returns the size at which new orders are refused. It leaves half of the free disk space to cancels and to the
// shard's own instruments.
func (r Retention) Limit(s *State) uint64 {
	if s.DiskFreeBytes == 0 {
		return r.BytesMax
	}
	return min(r.BytesMax, (s.Bytes+s.DiskFreeBytes)/2)
}

// Full reports whether the journal has reached its limit.
func (r Retention) Full(s *State) bool { return s.Bytes >= r.Limit(s) }

// Tight reports whether the journal is so close to its limit that only the last copy of a record may hold it.
func (r Retention) Tight(s *State) bool { return s.Bytes >= r.Limit(s)/4*3 }

// Trim returns what may be dropped now.
func (r Retention) Trim(s *State, h Holders) *storagepb.JournalTrimRequest {
	if r.Tight(s) {
		// What only the lake has must be behind a checkpoint, because no exchange reads the lake.
		copied := max(h.Shards, min(s.Exported, h.Checkpoint))
		through := min(copied, s.Start+(s.End-s.Start)/2)
		if r.Full(s) { // one transaction may be more than the older half
			through = max(through, h.Shards)
		}
		return &storagepb.JournalTrimRequest{Through: through}
	}
	return &storagepb.JournalTrimRequest{Through: min(h.Shards, h.Checkpoint, cmp.Or(s.Exported, s.End)), KeepFromTime: s.Time - int64(r.Keep)}
}
