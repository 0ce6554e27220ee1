// Package checked remembers which local files have passed a check of their content, so that a reader need not repeat it.
// A check counts until the file system shows a change of the file. A disk's own faults show none, so it also expires.
package checked

import (
	"hash/maphash"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// Lifetime is how long a check counts at most.
	Lifetime = time.Hour
	// tick is more than the step of the clock that stamps files. A file that was changed so recently may change again, and keep its stamp.
	tick = 20 * time.Millisecond
)

// Files is safe for concurrent use.
type Files struct {
	filesMax int
	seed     maphash.Seed
	began    time.Time

	mu     sync.RWMutex
	passed map[uint64]pass // by the hash of the path; two paths with one hash have different stamps
}

type pass struct {
	stamp
	at time.Duration // since began
}

// stamp changes when a file is written or replaced. Unlike the time of modification, no program can set ctime back.
type stamp struct {
	inode        uint64
	bytes, ctime int64
}

// New returns a memory for so many files. Each takes less than 100 bytes.
func New(filesMax int) *Files {
	return &Files{filesMax: filesMax, seed: maphash.MakeSeed(), began: time.Now(), passed: make(map[uint64]pass)}
}

func stampOf(path string) (stamp, error) {
	var s unix.Stat_t
	if err := unix.Stat(path, &s); err != nil {
		return stamp{}, &os.PathError{Op: "stat", Path: path, Err: err}
	}
	return stamp{inode: s.Ino, bytes: s.Size, ctime: s.Ctim.Nano()}, nil
}

// Has reports whether a file has passed a check that still counts.
func (f *Files) Has(path string) bool {
	f.mu.RLock()
	p, found := f.passed[maphash.String(f.seed, path)]
	f.mu.RUnlock()
	if !found || time.Since(f.began)-p.at >= Lifetime {
		return false
	}
	now, err := stampOf(path)
	return err == nil && now == p.stamp
}

// Check returns the result of check, or nil if Has says so. A failure is not remembered, so a mended file passes at once.
func (f *Files) Check(path string, check func() error) error {
	if f.Has(path) {
		return nil
	}
	before, err := stampOf(path)
	isSettled := err == nil && time.Since(time.Unix(0, before.ctime)).Abs() > tick
	if err := check(); err != nil {
		return err
	}
	if isSettled {
		f.keep(path, before)
	}
	return nil
}

// Add counts a file as checked that the caller has just written, and that nobody else writes.
func (f *Files) Add(path string) {
	if s, err := stampOf(path); err == nil {
		f.keep(path, s)
	}
}

// keep makes room by forgetting any file. If it forgot the oldest, a repeated scan of too many files would find none.
func (f *Files) keep(path string, s stamp) {
	key := maphash.String(f.seed, path)
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.passed, key)
	for other := range f.passed {
		if len(f.passed) < f.filesMax {
			break
		}
		delete(f.passed, other)
	}
	f.passed[key] = pass{s, time.Since(f.began)}
}
