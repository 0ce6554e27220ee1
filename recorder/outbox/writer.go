package outbox

import (
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/bell"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/outbox/seal"
)

const lockName = "LOCK"

// Writer publishes records. Reserve, Next and Commit are for one goroutine. They neither allocate nor enter the kernel,
// except when Commit wakes a waiter of Grown. The other methods are safe for concurrent use.
type Writer struct {
	// Invariant: committed ≤ globalSeq ≤ room, and slots[at] is the slot of
	// globalSeq+1 unless at == len(slots): then that is in segment current+1.
	slots     []record.Record // of the segment being written
	checks    []uint64
	at        int
	globalSeq uint64 // last handed out by Next
	room      uint64 // last sequence number with a prepared slot; may be stale
	committed uint64
	published *atomic.Uint64
	bell      bell.Bell
	earlier   []part // the open transaction's slots in segments before this one
	current   uint64 // number of the segment being written
	stage     *stage // nil if slots are those of the file
	witness   *witness

	refusedQuota, refusedRoom atomic.Uint64

	dir          string
	options      Options
	control      *control
	preallocator *preallocator
	lock         *os.File
	report       RecoveryReport
	closed       atomic.Bool
}

// part is a run of slots that ends with its segment.
type part struct {
	slots  []record.Record
	checks []uint64
}

// Open creates the outbox in dir or recovers it, and returns its only writer.
// The parent of dir must exist. It returns an error that wraps ErrLocked while
// another Writer, here or in another process, has it open.
func Open(dir string, opts Options) (*Writer, error) {
	if err := opts.complete(); err != nil {
		return nil, err
	}
	dir = filepath.Clean(dir)
	if err := opts.CheckFresh(dir); err != nil {
		return nil, err
	}
	w, err := openWriter(dir, opts)
	if err != nil {
		return nil, err
	}
	w.start()
	return w, nil
}

func (w *Writer) start() {
	w.preallocator.measureQuota()
	go w.preallocator.run(w.Grown)
}

// openWriter opens an outbox whose preallocator does not run yet.
func openWriter(dir string, opts Options) (*Writer, error) {
	if err := files.MakeDir(dir); err != nil {
		return nil, err
	}
	if !files.OverwritesInPlace(dir) {
		opts.staged = true
		files.DisableCopyOnWrite(dir)
	}
	lock, err := lockWriter(dir)
	if err != nil {
		return nil, err
	}
	w := &Writer{dir: dir, options: opts, lock: lock}
	if err := w.open(); err != nil {
		lock.Close()
		return nil, err
	}
	return w, nil
}

func (w *Writer) open() error {
	rec, err := recoverDir(w.dir, &w.options)
	if err != nil {
		return err
	}
	w.control, w.report, w.witness = rec.control, rec.report, rec.witness
	w.preallocator, err = newPreallocator(w.dir, &w.options, rec)
	if err != nil {
		w.witness.close(false)
		return err
	}
	h := &w.control.header
	w.published = w.control.published
	w.committed = w.published.Load()
	w.globalSeq = w.committed
	w.current = h.number(w.globalSeq+1) - 1 // wraps before segment 0
	if w.options.staged {
		w.stage = new(stage)
	} else if at := int(h.slot(w.globalSeq + 1)); at > 0 {
		seg := w.preallocator.ready(w.current + 1)
		w.slots, w.checks, w.at = seg.slots, seg.checks, at
		w.current++
	}
	w.room = w.preallocator.room.Load()
	w.bell.Hang(w.Published, w.preallocator.done)
	return nil
}

// RestAfter is how long the outbox must be idle before a reader stops polling and waits to be woken.
const RestAfter = 100 * time.Millisecond

// Grown returns a channel that is closed at the first record after globalSeq, or a little earlier. It slows down the next
// Commit, so call it only a few times per RestAfter.
func (w *Writer) Grown(globalSeq uint64) <-chan struct{} { return w.bell.After(globalSeq) }

// lockWriter takes the writer's lock.
func lockWriter(dir string) (*os.File, error) {
	f, err := files.LockSigned(filepath.Join(dir, lockName), ErrLocked)
	if err != nil {
		return nil, fmt.Errorf("outbox %s: %w", dir, err)
	}
	return f, nil
}

// Reserve reports whether the next n calls of Next will return a slot. It returns false if the quota is used up or the
// next segment is not ready; Stats counts both. It never blocks. Reservations do not add up: n counts from the last
// Next.
func (w *Writer) Reserve(n int) bool {
	need := w.globalSeq + uint64(n)
	return need <= w.room || w.look(need)
}

// AwaitRoom is for a lean outbox after Reserve has failed. It waits for segments that another outbox would have had
// ready, so that a first burst is not refused.
func (w *Writer) AwaitRoom(n int) bool {
	const waitMax = 2 * time.Second
	k := w.preallocator
	isYoung := k.leanFrom != 0 && k.writing.Load() < k.leanFrom+k.ahead
	for began := time.Now(); isYoung && !k.full.Load() && k.lastError() == nil && time.Since(began) < waitMax; time.Sleep(preallocateTickMin) {
		if w.globalSeq+uint64(n) <= k.room.Load() {
			return w.Reserve(n)
		}
	}
	return false
}

// look is the slow path of Reserve: it reloads room from the preallocator. It is not inlined, so that Reserve is.
//
//go:noinline
func (w *Writer) look(need uint64) bool {
	if w.room = w.preallocator.room.Load(); w.stage != nil {
		w.room = min(w.room, w.affordable())
	}
	if need <= w.room {
		return true
	}
	if w.preallocator.full.Load() {
		w.refusedQuota.Add(1)
	} else {
		w.refusedRoom.Add(1)
	}
	w.preallocator.wake()
	return false
}

// Next returns the next slot in mapped memory: a record that is zero except for GlobalSeq. It is invisible until
// Commit, and may be filled until then, even after further calls of Next. Beyond the reservation, Next may return nil.
func (w *Writer) Next() *record.Record {
	if w.at == len(w.slots) && !w.turn() {
		return nil
	}
	r, g := &w.slots[w.at], w.globalSeq+1
	w.at++
	w.globalSeq = g
	files.Storing(files.StepRecord)
	r.GlobalSeq = g
	return r
}

// Upcoming returns the slots that Next will return, as far as they are in the current segment. They are zero. The
// goroutine that publishes may fill them early, and must zero them again if it does not take them.
func (w *Writer) Upcoming() []record.Record { return w.slots[w.at:] }

// turn goes on to the next segment, if that is ready.
func (w *Writer) turn() bool {
	if w.stage != nil {
		return w.turnStage()
	}
	seg := w.preallocator.ready(w.current + 1)
	if seg == nil {
		return false
	}
	if n := min(int(w.globalSeq-w.committed), w.at); n > 0 {
		w.earlier = append(w.earlier, part{w.slots[w.at-n:], w.checks[w.at-n:]})
	}
	w.current++
	w.slots, w.checks, w.at = seg.slots, seg.checks, 0
	w.preallocator.writing.Store(w.current)
	return true
}

// Commit publishes, in one step, every slot handed out since the last Commit,
// as one transaction: its last record gets FlagLast. Without any it does nothing.
func (w *Writer) Commit() {
	n := int(w.globalSeq - w.committed)
	if n == 0 {
		return
	}
	if w.stage != nil {
		w.commitStage(n)
		return
	}
	last := w.at - 1
	files.Storing(files.StepLast)
	w.slots[last].SetLast()
	if n > 1 {
		w.sealBefore(last, n-1)
	}
	files.Storing(files.StepCheck)
	w.checks[last] = seal.Word(&w.slots[last])
	w.committed = w.globalSeq
	files.Storing(files.StepPublish)
	seal.Release(w.published, w.globalSeq, w.ahead(n), min(n, prefetchAhead))
	*w.witness.counter = w.globalSeq
	w.bell.Ring()
}

// sealBefore writes the check words of the open transaction's n records before slot
// end, also of those in earlier segments.
func (w *Writer) sealBefore(end, n int) {
	if len(w.earlier) > 0 {
		n -= w.sealEarlier()
	}
	for i := end - n; i < end; i++ {
		files.Storing(files.StepCheck)
		w.checks[i] = seal.Word(&w.slots[i])
	}
}

// prefetchAhead is how many slots ahead the writer prefetches. The slots are in the cache of the preallocator's core, which
// cleared them, and the hardware prefetcher stops at every page boundary.
const prefetchAhead = 16

// ahead returns the address of the first slot to prefetch after n records were published.
func (w *Writer) ahead(n int) uintptr {
	return uintptr(unsafe.Pointer(unsafe.SliceData(w.slots))) + uintptr(w.at+prefetchAhead-min(n, prefetchAhead))*record.Size
}

// sealEarlier writes the check words of the open transaction's records in earlier segments, and returns their number.
func (w *Writer) sealEarlier() (n int) {
	for _, p := range w.earlier {
		for i := range p.slots {
			files.Storing(files.StepCheck)
			p.checks[i] = seal.Word(&p.slots[i])
		}
		n += len(p.slots)
	}
	clear(w.earlier)
	w.earlier = w.earlier[:0]
	return n
}

// Published returns the global sequence number of the last published record.
func (w *Writer) Published() uint64 { return w.published.Load() }

// OpenCount returns how many times the outbox was opened, including this time. It is higher than at any earlier Open,
// even after a machine crash.
func (w *Writer) OpenCount() uint64 { return w.control.header.openCount }

// Recovery returns what Open found.
func (w *Writer) Recovery() RecoveryReport { return w.report }

// Dir returns the outbox's directory.
func (w *Writer) Dir() string { return w.dir }

// Close stops the writer, syncs the records and releases the outbox. What was not committed is
// gone. The slots that Next returned must not be touched any more.
func (w *Writer) Close() error {
	if w.closed.Swap(true) {
		return fmt.Errorf("outbox %s: %w", w.dir, ErrClosed)
	}
	w.preallocator.halt()
	w.witness.close(w.options.witnessed && w.markStopped() == nil) // without the mark, the next Open needs the witness
	w.preallocator.unmapAll()
	return w.lock.Close()
}

// Stats describe an outbox at one instant.
type Stats struct {
	Published    uint64 // global sequence number of the last published record
	OldestCursor Cursor // zero when there is none: then nothing is recycled
	// FreeRecords may be published until the quota is used up.
	FreeRecords   uint64
	Segments      int // files, including the prepared ones
	SegmentBytes  int64
	QuotaSegments int
	RefusedQuota  uint64 // times Reserve or Fits returned false because of the quota
	RefusedRoom   uint64 // times Reserve returned false because the next segment was not ready
	Created       uint64 // segments
	Recycled      uint64 // segments
	LastError     error  // of preparing or trimming segments, or of reading the cursors; nil for none
}

// Stats reads the cursors' files; it is meant for a metrics scrape.
func (w *Writer) Stats() Stats {
	s := Stats{
		Published:     w.published.Load(),
		QuotaSegments: w.options.quotaSegments(),
		RefusedQuota:  w.refusedQuota.Load(),
		RefusedRoom:   w.refusedRoom.Load(),
		Created:       w.preallocator.created.Load(),
		Recycled:      w.preallocator.recycled.Load(),
		Segments:      int(w.preallocator.segments.Load()),
		LastError:     w.preallocator.lastError(),
	}
	s.SegmentBytes = int64(s.Segments) * w.options.segmentBytes()
	cursors, err := ListCursors(w.dir)
	if err != nil {
		s.LastError = err
	}
	s.OldestCursor = slowest(cursors)
	s.FreeRecords = w.preallocator.free(s.OldestCursor, s.Published)
	return s
}
