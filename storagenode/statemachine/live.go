package statemachine

import (
	"errors"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/store"
)

// closeTimeout is how long Close waits for readers.
const closeTimeout = 5 * time.Second

// liveStore is an open store and the number of its users. When a restored snapshot
// replaces the store, the last user closes and removes it. So neither readers nor Raft
// wait for each other.
type liveStore struct {
	shard *store.Shard
	fs    vfs.FS
	dir   string

	mu      sync.Mutex
	users   int
	retired bool // accepts no more users
	remove  bool
	closed  chan struct{} // closed after shard
	err     error         // error of closing; valid once closed is closed
}

func newLiveStore(fs vfs.FS, dir string, shard *store.Shard) *liveStore {
	return &liveStore{shard: shard, fs: fs, dir: dir, closed: make(chan struct{})}
}

// acquire adds a user. It returns false if the store is retired.
func (l *liveStore) acquire() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.retired {
		return false
	}
	l.users++
	return true
}

func (l *liveStore) release() {
	l.mu.Lock()
	l.users--
	last := l.retired && l.users == 0
	l.mu.Unlock()
	if last {
		l.close()
	}
}

// retire makes the last user close the store, and delete its directory if remove is set.
func (l *liveStore) retire(remove bool) {
	l.mu.Lock()
	last := !l.retired && l.users == 0
	l.retired = true
	l.remove = l.remove || remove
	l.mu.Unlock()
	if last {
		l.close()
	}
}

func (l *liveStore) close() {
	defer close(l.closed)
	l.err = l.shard.Close()
	if l.remove {
		_ = l.fs.RemoveAll(l.dir) // the next start deletes what is left
	}
}

// View is a pinned store. Release it as soon as you have read: until then, a replaced
// store stays on disk.
type View struct {
	Shard *store.Shard
	// AppliedIndex is the Raft index up to which the view shows every entry.
	AppliedIndex uint64
	live         *liveStore
}

// Release unpins the store.
func (v *View) Release() { v.live.release() }

// View returns a view of the live store, nil after Close.
func (m *Machine) View() *View {
	for {
		applied, _ := m.Applied()
		live := m.live.Load()
		if live.acquire() {
			return &View{Shard: live.shard, AppliedIndex: applied, live: live}
		}
		if m.live.Load() == live {
			return nil
		}
	}
}

// Shard returns the live store without pinning it: a restored snapshot may replace and
// close it at any time.
func (m *Machine) Shard() *store.Shard { return m.live.Load().shard }

// Close closes the store once all readers have released it. If they take more than a few
// seconds, it returns an error. No Raft instance may run.
func (m *Machine) Close() error {
	live := m.live.Load()
	live.retire(false)
	select {
	case <-live.closed:
		return live.err
	case <-time.After(closeTimeout):
		return errors.New("store: close timed out waiting for readers")
	}
}

// MendCurrent writes the name of the live store anew if its file says something else, and reports whether it did.
func (m *Machine) MendCurrent() (bool, error) {
	if !m.currentIsWrong() {
		return false, nil
	}
	m.chains.applying.Lock() // a snapshot may be replacing the store
	defer m.chains.applying.Unlock()
	if !m.currentIsWrong() {
		return false, nil
	}
	return true, datadir.SetLiveStore(m.o.FS, m.o.DataDir, m.o.FS.PathBase(m.live.Load().dir))
}

func (m *Machine) currentIsWrong() bool {
	name, err := datadir.LiveStore(m.o.FS, m.o.DataDir)
	return errors.Is(err, record.ErrCorrupt) || name != "" && name != m.o.FS.PathBase(m.live.Load().dir)
}
