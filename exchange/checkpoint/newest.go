package checkpoint

import (
	"sync/atomic"

	"github.com/countinghouse/countinghouse/exchange/core"
)

// Newest tracks the newest checkpoint. It is safe for concurrent use.
type Newest struct{ globalSeq, time atomic.Int64 }

// Note records that s was saved as a checkpoint.
func (n *Newest) Note(s *core.Snapshot) {
	n.globalSeq.Store(int64(s.GlobalSeq))
	n.time.Store(s.Time)
}

// Copy copies the values of from.
func (n *Newest) Copy(from *Newest) {
	n.globalSeq.Store(from.globalSeq.Load())
	n.time.Store(from.time.Load())
}

// GlobalSeq returns the global sequence number of the last record that the checkpoint reflects, 0 if there is none.
func (n *Newest) GlobalSeq() uint64 { return uint64(n.globalSeq.Load()) }

// Time returns the time of its last record, in Unix nanoseconds.
func (n *Newest) Time() int64 { return n.time.Load() }
