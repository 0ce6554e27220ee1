package recorder

import (
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/statefile"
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

// NoteState writes the state file. After a drop it stores no hash, because no replay could reach that state.
func (r *Recorder) NoteState(globalSeq uint64, hash string) error {
	r.noting.Lock()
	defer r.noting.Unlock()
	r.known.GlobalSeq, r.known.Hash, r.known.Durable = globalSeq, hash, r.Durable() >= globalSeq
	r.known.Dropped, r.known.Time = r.lost(), time.Now().UTC()
	if r.known.Dropped > 0 {
		r.known.Forget()
	}
	return r.known.Store()
}

// NoteDrops notes in the state file that the history is incomplete.
func (r *Recorder) NoteDrops() {
	r.config.Log.Warn("the outbox is full and records are dropped; the exchange can not be restarted or rebuilt any more", "dropped", r.lost())
	if err := r.NoteState(0, ""); err != nil {
		r.config.Log.Error("noting the dropped records in the state file failed", "error", err)
	}
}

// NotedDrops returns how many dropped records the state file notes.
func (r *Recorder) NotedDrops() uint64 {
	r.noting.Lock()
	defer r.noting.Unlock()
	return r.known.Dropped
}

// noteIncarnation stores the incarnation of a fence that came after the start. The grant has it too, but is not synced.
// An exchange that forgot it in a power cut would take its own backlog for its partner's, and wait for that.
func (r *Recorder) noteIncarnation(incarnation uint64) error {
	r.noting.Lock()
	defer r.noting.Unlock()
	if incarnation <= r.known.Incarnation {
		return nil
	}
	r.known.Incarnation = incarnation
	return r.files.StoreState(r.known)
}
