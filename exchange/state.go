package exchange

import (
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/exchange/statefile"
	"github.com/countinghouse/countinghouse/record"
)

// loadState reads the state file. A start can do without a damaged one, but then only the shards know whether the outbox
// is whole.
func (c *Config) loadState() (*statefile.State, error) {
	known, err := statefile.Load(c.OutboxDir, c.Shards.Cluster)
	if !errors.Is(err, record.ErrCorrupt) {
		return known, err
	}
	if c.Log != nil {
		c.Log.Warn("the state file is damaged, so the next start needs the shards", "error", err)
	}
	known = statefile.New(c.OutboxDir, c.Shards.Cluster)
	known.NeedsShards = true
	return known, nil
}

// noteState writes the state file. After a drop it stores no hash, because no replay could reach that state.
func (x *Exchange) noteState(globalSeq uint64, hash string) error {
	x.noting.Lock()
	defer x.noting.Unlock()
	x.known.GlobalSeq, x.known.Hash, x.known.Durable = globalSeq, hash, x.Durable() >= globalSeq
	x.known.Dropped, x.known.Time = x.lost(), time.Now().UTC()
	if x.known.Dropped > 0 {
		x.known.Forget()
	}
	return x.known.Store()
}

// noteDrops notes in the state file that the history is incomplete.
func (x *Exchange) noteDrops() {
	x.config.Log.Warn("the outbox is full and records are dropped; the exchange can not be restarted or rebuilt any more", "dropped", x.lost())
	if err := x.noteState(0, ""); err != nil {
		x.config.Log.Error("noting the dropped records in the state file failed", "error", err)
	}
}

// noteIncarnation stores the incarnation of a fence that came after the start. The grant has it too, but is not synced.
// An exchange that forgot it in a power cut would take its own backlog for its partner's, and wait for that.
func (x *Exchange) noteIncarnation(incarnation uint64) error {
	x.noting.Lock()
	defer x.noting.Unlock()
	if incarnation <= x.known.Incarnation {
		return nil
	}
	x.known.Incarnation = incarnation
	return x.files.StoreState(x.known)
}
