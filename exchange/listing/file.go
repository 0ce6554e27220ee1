package listing

import (
	"bytes"
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/system/atomicfile"
)

// Cache parses each version of an instrument file once, because a large one takes seconds. It is safe for concurrent
// use, and its zero value is empty.
type Cache struct {
	mu    sync.Mutex
	seen  os.FileInfo
	fault error    // of that version
	valid *version // the last one that could be parsed
}

// version is the content of a valid file. It is never changed.
type version struct {
	text []byte
	set  order.Set
}

// largeFileBytes is the size from which the parser's garbage, about 50 times the text, goes back to the system at once.
const largeFileBytes = 1 << 20

// Load is order.LoadSet. With an error it returns the last valid set, or nil. The caller must not change the set.
func (c *Cache) Load(path string) (*order.Set, error) {
	v, err := c.load(path)
	if v == nil {
		return nil, err
	}
	return &v.set, err
}

func (c *Cache) load(path string) (*version, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	info, _ := os.Stat(path) // ReadFile reports the error
	if atomicfile.Unchanged(info, c.seen) {
		return c.valid, c.fault
	}
	text, err := order.ReadFile(path)
	if err != nil { // not remembered: permissions can change while the file stays the same
		return c.valid, err
	}
	c.seen, c.fault = info, nil
	if c.valid != nil && bytes.Equal(text, c.valid.text) {
		return c.valid, nil
	}
	if set, err := order.ParseSet(text); err != nil {
		c.fault = fmt.Errorf("%s: %w", path, err)
	} else {
		c.valid = &version{text, set}
	}
	if len(text) > largeFileBytes {
		go debug.FreeOSMemory()
	}
	return c.valid, c.fault
}

// File is an instrument file that is reloaded when it changes. Path may be empty. Its currency
// must match the accounts'.
type File struct {
	Path  string
	Money order.Asset
	Cache *Cache // optional; shared with other readers of the file

	seen  os.FileInfo
	last  *version // that Next returned
	fault error
}

// writtenFor is how long a file must be unchanged before it is used. A half-written file can
// be valid, and would delist the missing instruments.
const writtenFor = time.Second

// Next returns the file's content if it has changed since the last call. It returns the same
// error only once in a row.
func (f *File) Next() (set order.Set, changed bool, err error) {
	if f.Path == "" {
		return set, false, nil
	}
	info, err := os.Stat(f.Path)
	first := f.seen == nil && f.fault == nil
	if err == nil && (f.fault == nil && atomicfile.Unchanged(info, f.seen) || !first && time.Since(info.ModTime()).Abs() < writtenFor) {
		return set, false, nil
	}
	if f.Cache == nil {
		f.Cache = new(Cache)
	}
	v, err := f.Cache.load(f.Path)
	if err == nil {
		err = CheckCurrency(f.Money, &v.set)
	}
	if err != nil && f.fault != nil && err.Error() == f.fault.Error() {
		return set, false, nil
	}
	if f.fault = err; err != nil {
		return set, false, err
	}
	f.seen, f.last = info, v
	return v.set, true, nil
}

// Fault returns why Next cannot use the file as it is now, or nil.
func (f *File) Fault() error { return f.fault }

// CopyTo saves the text of the last set that Next has returned, if any.
func (f *File) CopyTo(path string) error {
	if f.last == nil {
		return nil
	}
	if has, err := os.ReadFile(path); err == nil && bytes.Equal(has, f.last.text) {
		return nil
	}
	return atomicfile.Write(path, f.last.text)
}
