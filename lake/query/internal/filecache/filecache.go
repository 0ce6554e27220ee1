// Package filecache keeps local copies of files that never change, within a bound. It removes the copies that have been
// unused for the longest time.
package filecache

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"
)

// ErrFull means that a file does not fit into the cache.
var ErrFull = errors.New("no room for a copy")

// Config says how large a cache is.
type Config struct {
	BytesMax int64
	// Patience is how long Use waits for room while no copy is given back. Two users may wait for each other.
	Patience time.Duration
	// Grown is told every change of the size.
	Grown func(bytes float64)
}

// Cache is safe for concurrent use.
type Cache struct {
	config Config

	mu      sync.Mutex
	copies  map[string]*entry // by path
	unused  list.List         // of the entries without users, the oldest first
	bytes   int64             // Invariant: the sum over copies, and at most BytesMax.
	changed chan struct{}     // closed and replaced when a copy is complete or given back
}

type entry struct {
	path     string
	bytes    int64
	users    int
	complete bool
	unused   *list.Element
}

// New returns an empty cache.
func New(c Config) *Cache {
	return &Cache{config: c, copies: make(map[string]*entry), changed: make(chan struct{})}
}

// Use keeps a copy of the given size at path until the caller calls done. If there is none, it calls fetch to write it.
func (c *Cache) Use(ctx context.Context, path string, bytes int64, fetch func() error) (done func(), err error) {
	if bytes > c.config.BytesMax {
		return nil, fmt.Errorf("%w: the file has %d bytes, and all copies may take %d", ErrFull, bytes, c.config.BytesMax)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.copies[path]
	for ; e == nil && !c.makeRoom(bytes) || e != nil && !e.complete; e = c.copies[path] {
		if err := c.wait(ctx, e == nil); err != nil {
			return nil, err
		}
	}
	if e == nil {
		e = &entry{path: path, bytes: bytes}
		if err := c.add(e, fetch); err != nil {
			return nil, err
		}
	} else if e.users == 0 {
		c.unused.Remove(e.unused)
	}
	e.users++
	return func() { c.giveBack(e) }, nil
}

// add fetches a copy. It unlocks mu meanwhile.
func (c *Cache) add(e *entry, fetch func() error) error {
	defer c.wake()
	c.copies[e.path] = e
	c.grow(e.bytes)
	c.mu.Unlock()
	err := fetch()
	c.mu.Lock()
	if e.complete = err == nil; !e.complete {
		c.remove(e)
	}
	return err
}

// wait waits for the next change. It unlocks mu meanwhile.
func (c *Cache) wait(ctx context.Context, forRoom bool) error {
	changed := c.changed
	c.mu.Unlock()
	defer c.mu.Lock()
	var late <-chan time.Time
	if forRoom {
		late = time.After(c.config.Patience)
	}
	select {
	case <-changed:
		return nil
	case <-late:
		return fmt.Errorf("%w: the files that are being read fill the %d bytes", ErrFull, c.config.BytesMax)
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (c *Cache) wake() {
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *Cache) giveBack(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e.users--; e.users == 0 {
		e.unused = c.unused.PushBack(e)
		c.wake()
	}
}

func (c *Cache) makeRoom(bytes int64) bool {
	for c.bytes+bytes > c.config.BytesMax && c.unused.Len() > 0 {
		c.remove(c.unused.Front().Value.(*entry))
	}
	return c.bytes+bytes <= c.config.BytesMax
}

func (c *Cache) remove(e *entry) {
	if e.unused != nil {
		c.unused.Remove(e.unused)
	}
	_ = os.Remove(e.path) // a fetch that failed may have written nothing
	delete(c.copies, e.path)
	c.grow(-e.bytes)
}

func (c *Cache) grow(bytes int64) {
	c.bytes += bytes
	c.config.Grown(float64(bytes))
}

// Has reports whether there is a copy at a path.
func (c *Cache) Has(path string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.copies[path] != nil
}

// Drop removes a copy, unless it is in use.
func (c *Cache) Drop(path string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.copies[path]; e != nil && e.isUnused() {
		c.remove(e)
	}
}

// DropAll removes the unused copies whose paths have a prefix.
func (c *Cache) DropAll(prefix string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for path, e := range c.copies {
		if e.isUnused() && strings.HasPrefix(path, prefix) {
			c.remove(e)
		}
	}
}

func (e *entry) isUnused() bool { return e.complete && e.users == 0 }
