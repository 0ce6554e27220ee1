package store

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// errGone means that a compaction or repair has replaced the table since the reader loaded its
// view. The current view has a table with the same records.
var errGone = errors.New("table was replaced by a compaction")

// table is one table file of an instrument. The first read opens it. The cache closes
// it when too many are open.
type table struct {
	cache *tableCache
	sym   record.Symbol
	path  string
	meta  sharddir.Table

	mu sync.Mutex
	// Invariant: the file exists while refs + pins > 0, and open is not nil while pins
	// > 0. The current manifest has one ref.
	refs int
	pins int
	open *sstable.Table
	// abandoned suspends the first invariant: the file goes with its directory or was repaired, and only present pins can read it.
	abandoned bool

	// The last failed repair; guarded by the instrument's replaceMu.
	repairErr    error
	repairFailed time.Time

	touched atomic.Bool // read since the cache's clock hand last passed
	slot    int         // in cache.opened; guarded by cache.mu
}

func (c *tableCache) newTable(dir string, sym record.Symbol, meta sharddir.Table) *table {
	return &table{cache: c, sym: sym, meta: meta, refs: 1, path: c.fs.PathJoin(dir, meta.Name())}
}

// pin returns the open table, which stays open until unpin.
func (t *table) pin() (*sstable.Table, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.abandoned || t.refs == 0 && t.pins == 0 {
		return nil, errGone
	}
	if t.open == nil {
		if err := t.openLocked(); err != nil {
			return nil, err
		}
	}
	t.pins++
	t.touched.Store(true)
	return t.open, nil
}

func (t *table) openLocked() error {
	open, err := t.meta.Open(t.cache.fs, t.path, t.sym)
	if err != nil {
		return err
	}
	t.open = open
	t.cache.admit(t)
	return nil
}

func (t *table) unpin() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.pins--
	if t.pins == 0 && t.cache.closed.Load() {
		t.closeLocked()
	}
	t.removeIfUnused()
}

// hold keeps the file from being deleted until drop. It returns false if the table is
// already gone.
func (t *table) hold() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.abandoned || t.refs == 0 {
		return false
	}
	t.refs++
	return true
}

func (t *table) drop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.refs--
	t.removeIfUnused()
}

// abandon is drop before the table's directory is deleted, or after a repair has given its name to a new file.
func (t *table) abandon() {
	t.mu.Lock()
	t.abandoned = true
	t.mu.Unlock()
	t.drop()
}

// removeIfUnused deletes the file when it has no refs and no pins. If that fails, the
// next Open deletes the orphan.
func (t *table) removeIfUnused() {
	if t.refs > 0 || t.pins > 0 {
		return
	}
	if t.closeLocked(); t.abandoned {
		return
	}
	if err := t.cache.fs.Remove(t.path); err != nil {
		t.cache.removeErrors.Add(1)
	}
}

func (t *table) closeLocked() {
	if t.open != nil {
		t.cache.forget(t)
		_ = t.open.Close() // a read-only mapping; nothing can be lost
		t.open = nil
	}
}

// tableCache limits the number of open tables. It closes unused ones by the clock
// algorithm. Lock order: table.mu, then cache.mu.
type tableCache struct {
	fs           vfs.FS
	max          int
	removeErrors atomic.Uint64
	closed       atomic.Bool // unpin closes tables that have no other reader
	mu           sync.Mutex
	opened       []*table
	hand         int
}

// admit adds t, which was just opened, and closes other tables while too many are open.
// The caller holds t.mu.
func (c *tableCache) admit(t *table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.slot = len(c.opened)
	c.opened = append(c.opened, t)
	for steps := 2 * len(c.opened); len(c.opened) > c.max && steps > 0; steps-- {
		c.hand = (c.hand + 1) % len(c.opened)
		if old := c.opened[c.hand]; old != t && !old.touched.Swap(false) {
			c.tryClose(old)
		}
	}
}

func (c *tableCache) tryClose(t *table) {
	if !t.mu.TryLock() { // its holder may be waiting for c.mu
		return
	}
	defer t.mu.Unlock()
	if t.pins == 0 && t.open != nil {
		c.forgetLocked(t)
		_ = t.open.Close()
		t.open = nil
	}
}

func (c *tableCache) forget(t *table) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.forgetLocked(t)
}

func (c *tableCache) forgetLocked(t *table) {
	last := len(c.opened) - 1
	c.opened[t.slot] = c.opened[last]
	c.opened[t.slot].slot = t.slot
	c.opened[last] = nil
	c.opened = c.opened[:last]
}

func (c *tableCache) len() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.opened)
}

// closeAll closes every table. A table that is being read is closed by its last reader.
func (c *tableCache) closeAll() {
	c.closed.Store(true)
	c.mu.Lock()
	tables := append([]*table(nil), c.opened...)
	c.mu.Unlock()
	for _, t := range tables {
		t.mu.Lock()
		if t.pins == 0 {
			t.closeLocked()
		}
		t.mu.Unlock()
	}
}
