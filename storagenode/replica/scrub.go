package replica

import (
	"encoding/json"
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/internal/scrub"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

const (
	defaultScrubInterval = 20 * time.Second
	// scrubFile, in the live store's directory, holds a scrubProgress as sealed JSON. A pass saves it every
	// scrubSaveInterval, so a small store never has one.
	scrubFile         = "SCRUB"
	scrubSaveInterval = 5 * time.Second
)

// scrubProgress lets a pass continue after a restart.
type scrubProgress struct {
	Cursor             store.ScrubCursor
	CompletedUnixNanos int64 // the end of the last full pass
}

var errStoreReplaced = errors.New("a snapshot has replaced the store")

// keepScrubbing reads all that the member stores, again and again. watchDamage repairs what it finds.
func (r *Replica) keepScrubbing() {
	least := r.cfg.ScrubInterval
	r.scrubbed.Store(r.loadScrub(r.machine.Shard()).CompletedUnixNanos)
	for rest := least / 4; least > 0 && r.standIn == nil && sleep.For(r.ctx, rest); {
		began := time.Now()
		err := r.scrubOnce()
		if rest = scrub.Rest(least, time.Since(began)); errors.Is(err, errStoreReplaced) {
			rest = least
		} else if err != nil && r.ctx.Err() == nil {
			r.cfg.Logger.Warn("a scrub has not read everything; it is tried again", "error", err)
		}
	}
}

// loadScrub returns the zero value if the file is missing or damaged.
func (r *Replica) loadScrub(shard *store.Shard) (p scrubProgress) {
	if b, err := durable.ReadSealed(r.fs, r.fs.PathJoin(shard.Dir(), scrubFile)); err != nil || json.Unmarshal(b, &p) != nil {
		return scrubProgress{}
	}
	return p
}

// scrubPass is one pass over the member's files.
type scrubPass struct {
	r       *Replica
	shard   *store.Shard
	wait    func(bytes int) error
	cursor  store.ScrubCursor
	saved   scrubProgress
	savedAt time.Time
}

func (r *Replica) scrubOnce() error {
	view := r.machine.View()
	if view == nil {
		return errStoreReplaced
	}
	defer view.Release()
	var bytes int64
	if newest, err := r.snapshots.Newest(); err == nil && newest != nil {
		bytes = newest.Raft.Size
	}
	p := &scrubPass{r: r, shard: view.Shard, saved: r.loadScrub(view.Shard), wait: scrub.Pace(r.ctx, bytes), savedAt: time.Now()}
	p.cursor = p.saved.Cursor
	err := p.shard.Scrub(&p.cursor, p.pace)
	if r.ctx.Err() != nil {
		return r.ctx.Err()
	}
	p.cursor = store.ScrubCursor{}
	if err = errors.Join(err, r.snapshots.Scrub(p.shard.Dir(), p.pace), r.scrubLog(p.pace)); err == nil {
		r.scrubbed.Store(r.cfg.WallClock().UnixNano())
	}
	if p.saved != (scrubProgress{}) {
		p.save()
	}
	return err
}

func (p *scrubPass) pace(bytes int) error {
	p.r.metrics.scrubbedBytes.Add(float64(bytes))
	if p.r.machine.Shard() != p.shard {
		return errStoreReplaced
	}
	if p.cursor != p.saved.Cursor && time.Since(p.savedAt) >= scrubSaveInterval {
		p.save()
	}
	return p.wait(bytes)
}

// save ignores errors: they only make a restart read some files again.
func (p *scrubPass) save() {
	p.saved, p.savedAt = scrubProgress{p.cursor, p.r.scrubbed.Load()}, time.Now()
	if b, err := json.Marshal(p.saved); err == nil && !p.r.disk.Full() {
		_ = durable.ReplaceFile(p.r.fs, p.r.fs.PathJoin(p.shard.Dir(), scrubFile), durable.Seal(b))
	}
}
