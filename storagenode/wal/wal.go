package wal

import (
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/hashicorp/raft"
	"github.com/prometheus/client_golang/prometheus"
)

// Defaults and limits of Options.
const (
	DefaultSegmentBytes = 64 << 20
	DefaultCacheBytes   = 64 << 20
	DefaultRecycleFiles = 2

	segmentBytesMin = 2 * frameStart
	segmentBytesMax = 16 << 30 // so that offsets in units of frameAlign fit into 32 bits
)

// Options configure a WAL. The zero value means the defaults.
type Options struct {
	// SegmentBytes is the size of new segment files, a multiple of 4096 from 8192 to 16
	// GiB; 0 means DefaultSegmentBytes. It limits the size of an entry, see
	// WAL.MaxEntryBytes. The WAL also reads segments of other sizes.
	SegmentBytes int64
	// CacheBytes limits the memory for recent entries; 0 means DefaultCacheBytes, a
	// negative number no cache.
	CacheBytes int64
	// ReplayBytes replaces CacheBytes until EndReplay, if it is larger. Open keeps the
	// newest entries that it reads up to this limit, because Raft reads all entries
	// after a start.
	ReplayBytes int64
	// ReplayFrom is the first entry that Raft will read after the start. Open checks the entries before it, but does
	// not cache them: touching fresh memory is most of the cost of a start.
	ReplayFrom uint64
	// RecycleFiles limits how many files of deleted segments are kept for reuse; 0
	// means DefaultRecycleFiles, a negative number none.
	RecycleFiles int
	// OnFatal is called once, in its own goroutine, with the first error of a write or
	// an fsync. The process should exit, because the log takes no more writes.
	OnFatal func(error)
	// BeforeCut is called before Open cuts off the log's end. An error leaves the log unchanged, and fails Open.
	BeforeCut func(Cut) error
	// MetricLabels are constant labels of every metric.
	MetricLabels prometheus.Labels

	zeroRate int64 // 0 means defaultZeroRate
}

func (o Options) withDefaults() (Options, error) {
	if o.SegmentBytes == 0 {
		o.SegmentBytes = DefaultSegmentBytes
	}
	if o.SegmentBytes < segmentBytesMin || o.SegmentBytes > segmentBytesMax || o.SegmentBytes%frameStart != 0 {
		return o, fmt.Errorf("wal: SegmentBytes %d is not a multiple of %d from %d to %d", o.SegmentBytes, frameStart, segmentBytesMin, int64(segmentBytesMax))
	}
	if o.CacheBytes == 0 {
		o.CacheBytes = DefaultCacheBytes
	}
	if o.RecycleFiles == 0 {
		o.RecycleFiles = DefaultRecycleFiles
	}
	if o.zeroRate == 0 {
		o.zeroRate = defaultZeroRate
	}
	if o.OnFatal == nil {
		o.OnFatal = func(error) {}
	}
	return o, nil
}

// Recovery describes what Open found.
type Recovery struct {
	Segments     int
	Entries      uint64
	TornBytesCut int64 // bytes of an unfinished write, cut off
	TornFile     string
	TornOffset   int64
	Committed    uint64 // from NoteCommitted, as of the last write
}

// WAL is a raft.LogStore and raft.MonotonicLogStore. Any goroutine may call its
// methods. Changes to the log run one after another.
//
// Invariant: every entry from first to last is on disk, synced, in exactly one segment
// of segs. A later Open will find no other entry.
type WAL struct {
	fs       vfs.FS
	dir      string
	opts     Options
	lock     io.Closer
	metrics  *metrics
	recycler *recycler
	recovery Recovery
	fatal    atomic.Pointer[error]

	committed atomic.Uint64 // see NoteCommitted
	growth    atomic.Int64  // bytes written since Open, at most zeroGroupBytes counted per group

	writing sync.Mutex // held by the one call that changes the log
	buf     []byte     // of the group being written; guarded by writing
	offsets []uint32   // of the group being written; guarded by writing
	dead    []*segment // to be recycled once the active segment's header is on disk; guarded by writing
	closed  bool       // written under writing and mu, read under either

	mu    sync.RWMutex
	segs  []*segment // ascending by first index; the last one is active
	first uint64     // 0 while the log is empty
	last  uint64
	cache cache
}

var (
	_ raft.LogStore          = (*WAL)(nil)
	_ raft.MonotonicLogStore = (*WAL)(nil)
	_ io.Closer              = (*WAL)(nil)
)

// Open opens the log in dir, creates it if it does not exist, and locks it until Close.
// It reads every frame. It cuts off a write that a crash left unfinished, and returns a
// *CorruptError if acknowledged entries are damaged. Other errors match record.ErrVersion or
// ErrLocked, or come from the file system.
func Open(fs vfs.FS, dir string, opts Options) (*WAL, error) {
	opts, err := opts.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := fs.MkdirAll(dir, 0o750); err != nil {
		return nil, fmt.Errorf("wal: %s: %w", dir, err)
	}
	lock, err := fs.Lock(fs.PathJoin(dir, lockName))
	if err != nil {
		return nil, fmt.Errorf("wal: %s: %w: another process has it open (%w)", dir, ErrLocked, err)
	}
	w := &WAL{fs: fs, dir: dir, opts: opts, lock: lock, metrics: newMetrics(opts.MetricLabels)}
	w.cache.bytesMax = max(opts.CacheBytes, opts.ReplayBytes)
	w.recycler = newRecycler(w)
	if err := w.recover(); err != nil {
		w.release()
		return nil, err
	}
	w.publishGauges()
	return w, nil
}

// EndReplay frees the memory that ReplayBytes allows beyond CacheBytes.
func (w *WAL) EndReplay() {
	w.writing.Lock()
	defer w.writing.Unlock()
	w.mu.Lock()
	w.cache.shrink(w.opts.CacheBytes)
	w.mu.Unlock()
	w.publishGauges()
}

// Close waits for running calls, then releases the files and the directory. If an error
// took the log out of service, Close returns it.
func (w *WAL) Close() error {
	w.writing.Lock()
	defer w.writing.Unlock()
	w.mu.Lock()
	closed := w.closed
	w.closed = true
	w.mu.Unlock()
	if closed {
		return nil
	}
	w.release()
	return w.outOfService()
}

func (w *WAL) release() {
	w.recycler.stop()
	for _, s := range w.segs {
		s.close()
	}
	for _, s := range w.dead {
		s.close()
	}
	w.lock.Close()
}

// IsMonotonic returns true: the log has no gaps. When hashicorp/raft restores a
// snapshot, it therefore deletes the whole log before it appends again.
func (w *WAL) IsMonotonic() bool { return true }

// FirstIndex returns the index of the first entry, or 0 if the log is empty.
func (w *WAL) FirstIndex() (uint64, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.first, w.open()
}

// LastIndex returns the index of the last entry, or 0 if the log is empty.
func (w *WAL) LastIndex() (uint64, error) {
	w.mu.RLock()
	defer w.mu.RUnlock()
	return w.last, w.open()
}

// MaxEntryBytes returns the maximum size of an entry's Data and Extensions together.
func (w *WAL) MaxEntryBytes() int64 { return w.opts.SegmentBytes - frameStart - frameHeaderSize }

// Recovery returns what Open found.
func (w *WAL) Recovery() Recovery { return w.recovery }

// Metrics returns the log's collectors. The caller registers them.
func (w *WAL) Metrics() prometheus.Collector { return w.metrics }

// usable returns an error if the log cannot be changed. The caller holds writing or
// mu.
func (w *WAL) usable() error {
	if err := w.outOfService(); err != nil {
		return err
	}
	return w.open()
}

// open returns an error if the log is closed. Reads check nothing else, so they still work after an I/O error. That is
// safe, because acknowledged entries are on disk. It is also necessary: if the Raft library could not read them, it
// would panic before the error is reported. The caller holds writing or mu.
func (w *WAL) open() error {
	if w.closed {
		return fmt.Errorf("wal: %s: %w", w.dir, ErrClosed)
	}
	return nil
}

func (w *WAL) outOfService() error {
	if p := w.fatal.Load(); p != nil {
		return *p
	}
	return nil
}

// fail takes the log out of service and returns the error that every later change
// returns. After a failed write or fsync the state of the disk is unknown, and a second
// fsync would report success for pages that the kernel has dropped.
func (w *WAL) fail(op, path string, cause error) error {
	err := fmt.Errorf("wal: %s: %s: %w: %w", path, op, ErrPoisoned, cause)
	if w.fatal.CompareAndSwap(nil, &err) {
		w.metrics.outOfService.Set(1)
		go w.opts.OnFatal(err)
	}
	return w.outOfService()
}

// publishGauges updates the gauges. The caller holds writing, or is Open.
func (w *WAL) publishGauges() {
	w.metrics.firstIndex.Set(float64(w.first))
	w.metrics.lastIndex.Set(float64(w.last))
	w.metrics.segments.Set(float64(len(w.segs)))
	w.metrics.cacheBytes.Set(float64(w.cache.bytes))
}

// active returns the segment that takes the next group.
func (w *WAL) active() *segment { return w.segs[len(w.segs)-1] }
