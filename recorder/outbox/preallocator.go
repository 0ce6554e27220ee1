package outbox

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

const (
	preallocateTickMin = 500 * time.Microsecond // while many records are published
	preallocateTickMax = 5 * time.Millisecond   // while few or none are
	trimEvery          = 200 * time.Millisecond
	preallocateRetry   = 100 * time.Millisecond // after an error
	spareSegments      = 2                      // kept for recycling, in addition to the prepared segments

	// freshRecords is how many slots ahead of the writer are kept writable. It lasts a few milliseconds at the highest
	// rate.
	freshRecords = 1 << 15
	// freshFor is how long prefaulted pages are trusted to stay writable. The kernel writes a page back after it has
	// been dirty for many seconds.
	freshFor = time.Second
)

// preallocator prepares segments before the writer needs them. Its goroutine does everything that can block in the kernel.
type preallocator struct {
	dir      string
	h        *header
	ahead    uint64
	leanFrom uint64 // the number after this run's first segment, or 0 unless Options.Lean
	quota    int
	keep     int           // segments kept after every cursor has passed them; see Options.Keep
	saved    func() uint64 // Options.Checkpoint
	live     []*segment    // by number without gaps; only run and newPreallocator touch it
	ring     []atomic.Pointer[segment]
	public   *atomic.Uint64    // published
	synced   map[string]uint64 // by cursor, a position that is on the disk
	syncedAt time.Time

	freshAt    uint64 // value of published at the last freshen
	freshSince time.Time
	freshFor   time.Duration // the constant, except in tests that count steps

	// See writeback.go.
	turnedTo uint64 // value of writing at turnedAt
	turnedAt time.Time
	hurried  bool
	filled   chan uint64 // numbers of segments

	room    atomic.Uint64 // last global sequence number whose segment is in ring
	writing atomic.Uint64 // number of the segment being written
	full    atomic.Bool   // the quota allows no further segment

	// See quota.go.
	quotaEnd   atomic.Uint64 // last global sequence number for which the quota has room
	refusedEnd atomic.Uint64 // last global sequence number of the last request that Fits has refused

	created, recycled atomic.Uint64
	segments          atomic.Int64

	reserveBytes int64 // when it is whole
	reserveLeft  atomic.Int64

	mu         sync.Mutex
	prepareErr error
	freshErr   error
	trimErr    error

	kick, stop, done chan struct{}
}

func newPreallocator(dir string, o *Options, rec *recovered) (*preallocator, error) {
	k := &preallocator{
		freshFor: freshFor, dir: dir, h: &rec.control.header, ahead: uint64(o.AheadSegments), quota: o.quotaSegments(), keep: o.keepSegments(),
		saved: o.Checkpoint, live: rec.segments, public: rec.control.published, freshAt: rec.control.published.Load(),
		ring: make([]atomic.Pointer[segment], o.AheadSegments+2),
		kick: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
	}
	current := k.h.number(k.public.Load() + 1)
	if k.writing.Store(current); o.Lean {
		k.leanFrom = current + 1
	}
	k.turnedTo, k.turnedAt, k.filled = current, time.Now(), make(chan uint64, writebackQueue)
	k.room.Store(k.public.Load())
	if n := len(k.live); n > 0 && k.live[n-1].number == current {
		k.offer(k.live[n-1])
	}
	k.segments.Store(int64(len(k.live)))
	k.reserveBytes = o.reserveBytes()
	hasSegments := len(k.live) > 0 // then it opens on a full disk too, because only delivery frees them
	if !k.prepareUpTo(min(k.ahead, AheadMin)) && k.lastError() != nil && (!hasSegments || !isRefusal(k.lastError())) {
		k.unmapAll()
		return nil, k.lastError()
	}
	// Recovery maps the current segment without prefaulting it. A staged writer can do without that.
	if !k.freshen(k.public.Load()) && !o.staged {
		k.unmapAll()
		return nil, k.lastError()
	}
	k.fillReserve()
	return k, nil
}

// isRefusal reports whether the disk had no room for a file, or for a page of a mapping.
func isRefusal(err error) bool { return files.IsFull(err) || errors.Is(err, unix.EFAULT) }

func (k *preallocator) fillReserve() {
	if k.reserveBytes > 0 {
		k.reserveLeft.Store(files.FillReserve(k.dir, k.reserveBytes))
	}
}

// isShort reports whether a write has needed the reserve, and the disk has had no room since.
func (k *preallocator) isShort() bool { return k.reserveLeft.Load() < k.reserveBytes }

// ready returns the segment of that number, or nil when it is not ready.
func (k *preallocator) ready(number uint64) *segment {
	s := k.ring[number%uint64(len(k.ring))].Load()
	if s == nil || s.number != number {
		return nil
	}
	return s
}

func (k *preallocator) offer(s *segment) {
	k.ring[s.number%uint64(len(k.ring))].Store(s)
	k.room.Store(k.h.last(s.number))
}

func (k *preallocator) wake() {
	select {
	case k.kick <- struct{}{}:
	default:
	}
}

// run maintains the segments until close. When idle, it waits on grown; see Writer.Grown.
func (k *preallocator) run(grown func(uint64) <-chan struct{}) {
	defer close(k.done)
	var writeback sync.WaitGroup
	writeback.Go(k.writeBack)
	defer writeback.Wait()
	tick, last, trimmed := preallocateTickMin, k.public.Load(), time.Now()
	timer := time.NewTimer(tick)
	defer timer.Stop()
	used := time.Now() // when the counter was last seen to move
	for {
		var next <-chan struct{}
		if time.Since(used) > RestAfter && k.settled(last) && !k.isCramped() {
			next = grown(last)
			timer.Stop()
		}
		select {
		case <-k.stop:
			return
		case <-k.kick:
			time.Sleep(preallocateTickMin) // refused orders may come by the million
		case <-next:
		case <-timer.C:
		}
		if k.public.Load() != last {
			used = time.Now()
		}
		roomBefore := k.room.Load()
		ok := k.refresh()
		ok = k.prepare() && ok
		isDue := time.Since(trimmed) >= trimEvery
		if isDue {
			k.trim()
			k.fillReserve()
			trimmed = time.Now()
		}
		if isDue || k.room.Load() != roomBefore || k.isCramped() {
			k.measureQuota()
		}
		tick, last = k.nextTick(tick, last, ok)
		timer.Reset(tick)
	}
}

// settled reports whether the preallocator has nothing to do until a record follows published.
func (k *preallocator) settled(published uint64) bool {
	return k.freshAt == published && !k.full.Load() && k.lastError() == nil && !k.isShort() && k.room.Load() >= k.h.last(k.writing.Load()+k.wanted()) && !k.surplus()
}

// nextTick returns the next polling interval and the current published counter. tick is the previous interval, and last
// the counter before it. The preallocator polls about four times while the writer uses up the prepared slots, and no more,
// because a wake-up may take the core from the trading path.
func (k *preallocator) nextTick(tick time.Duration, last uint64, ok bool) (time.Duration, uint64) {
	p := k.public.Load()
	if !ok && k.lastError() != nil {
		return preallocateRetry, p
	}
	quarter := min(freshRecords, k.ahead*k.h.segmentRecords) / 4
	tick = time.Duration(uint64(tick) * quarter / max(p-last, 1))
	return min(max(tick, preallocateTickMin), preallocateTickMax), p
}

// leanGrowth is how many segments a lean outbox adds to those ahead for each one that it has filled.
const leanGrowth = 4

// wanted returns how many segments should be ready now.
func (k *preallocator) wanted() uint64 {
	if k.leanFrom == 0 {
		return k.ahead
	}
	return min(k.ahead, AheadMin+leanGrowth*(k.writing.Load()+1-k.leanFrom))
}

// prepare creates segments until the wanted ones are ready, and reports whether it got there.
func (k *preallocator) prepare() bool { return k.prepareUpTo(k.wanted()) }

// prepareUpTo creates segments until ahead of them are ready, or the preallocator stops. Between segments it refreshes the
// pages in front of the writer.
func (k *preallocator) prepareUpTo(ahead uint64) bool {
	for !k.stopping() {
		k.noteTurn(time.Now())
		next := k.writing.Load()
		if n := len(k.live); n > 0 {
			next = max(next, k.live[n-1].number+1)
		}
		if next > k.writing.Load()+ahead {
			k.full.Store(false)
			return true
		}
		s, err := k.obtain(next)
		k.setError(&k.prepareErr, err)
		if s == nil {
			k.full.Store(err == nil)
			return false
		}
		k.live = append(k.live, s)
		k.segments.Store(int64(len(k.live)))
		k.offer(s)
		k.refresh()
	}
	return false
}

func (k *preallocator) stopping() bool {
	select {
	case <-k.stop:
		return true
	default:
		return false
	}
}

// obtain recycles the oldest segment if every cursor has passed it, or else creates one if the quota allows. It returns
// nil, nil if neither is possible. Segments retained for Options.Keep are recycled only when the quota or the disk is
// full, and those for Options.Checkpoint only when the disk is.
func (k *preallocator) obtain(number uint64) (*segment, error) {
	atQuota := len(k.live) >= k.quota
	if atQuota && (k.saved == nil || k.live[0].number != k.h.number(k.saved()+1)) {
		return k.recycle(number, 0)
	}
	s, err := k.recycle(number, k.keep)
	if s != nil || err != nil || atQuota {
		return s, err
	}
	if s, err = createSegment(k.dir, k.h, number, k.isDistant(number)); err == nil {
		k.created.Add(1)
	} else if s, _ = k.recycle(number, 0); s != nil {
		err = nil
	}
	return s, err
}

// recycle reuses the oldest segment if more than keep segments are passed.
func (k *preallocator) recycle(number uint64, keep int) (*segment, error) {
	if len(k.live) == 0 || k.live[0].number >= k.writing.Load() {
		return nil, nil
	}
	lock, err := files.Lock(filepath.Join(k.dir, cursorLockName))
	if err != nil {
		return nil, err
	}
	defer lock.Close()
	if passed, err := k.passed(keep); passed == 0 {
		return nil, err
	}
	s, err := k.live[0].recycle(k.dir, k.h, number, k.isDistant(number))
	switch {
	case err == nil:
		k.drop(1)
		k.recycled.Add(1)
	case errors.Is(err, errGone):
		files.Unmap(k.live[0].data)
		k.drop(1)
	}
	return s, err
}

// refresh calls freshen if records were published since the last freshen, and either they number freshRecords/2 or
// more, or freshFor has passed. It returns false if freshen fails.
func (k *preallocator) refresh() bool {
	p := k.public.Load()
	if p == k.freshAt || p < k.freshAt+freshRecords/2 && time.Since(k.freshSince) < k.freshFor {
		return true
	}
	if k.freshErr != nil && !files.HasRoom(k.dir, k.reserveBytes) { // it would use up what the reserve frees
		return false
	}
	return k.freshen(p)
}

// freshen prefaults the pages of the slots after published. The kernel write-protects clean pages: those of a distant
// segment, and those that it has written back. The writer's next store would then fault, and could block on a busy file
// system.
func (k *preallocator) freshen(published uint64) bool {
	var err error
	for g, last := published+1, published+freshRecords; g <= last && err == nil; g = k.h.last(k.h.number(g)) + 1 {
		s := k.ready(k.h.number(g))
		if s == nil {
			break
		}
		first := k.h.slot(g)
		err = s.prefault(k.dir, first, min(first+last-g+1, k.h.segmentRecords))
	}
	k.setError(&k.freshErr, err)
	if err == nil {
		k.freshAt, k.freshSince = published, time.Now()
	}
	return err == nil
}

// passed returns how many of the oldest segments may be removed: those that all cursors have passed, less keep. It syncs
// the cursors first. Otherwise a power failure could leave one before a missing segment, and recovery would discard all
// later records. Without a cursor it returns 0. The caller holds the cursor lock.
func (k *preallocator) passed(keep int) (int, error) {
	cursors, err := ListCursors(k.dir)
	done, writing := min(slowest(cursors).GlobalSeq, k.public.Load()), k.writing.Load()
	n := 0
	for n < len(k.live) && k.live[n].number < writing && k.h.last(k.live[n].number) <= done {
		n++
	}
	if n -= keep; err != nil || n <= 0 {
		return 0, err
	}
	if time.Since(k.syncedAt) > k.freshFor { // a cursor may have been rewound, and written back, since
		k.synced, k.syncedAt = map[string]uint64{}, time.Now()
	}
	for _, c := range cursors {
		if k.synced[c.Name] < k.h.last(k.live[n-1].number) {
			if err := files.Sync(cursorPath(k.dir, c.Name)); err != nil {
				return 0, err
			}
			k.synced[c.Name] = c.GlobalSeq
		}
	}
	return n, nil
}

// trim deletes passed segments beyond those needed for recycling, which frees the disk space of a past backlog.
func (k *preallocator) trim() {
	if !k.surplus() {
		return
	}
	lock, err := files.Lock(filepath.Join(k.dir, cursorLockName))
	if err != nil {
		k.setError(&k.trimErr, err)
		return
	}
	defer lock.Close()
	n, err := k.passed(max(spareSegments, k.keep))
	gone := 0
	for ; err == nil && gone < n; gone++ {
		err = files.Remove(segmentPath(k.dir, k.live[gone].number))
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("outbox: %w", err)
			break // it still takes up space: the next trim tries again
		}
		err = nil
		files.Unmap(k.live[gone].data)
	}
	k.drop(gone)
	k.setError(&k.trimErr, err)
}

// surplus reports whether there are more segments than a drained outbox keeps.
func (k *preallocator) surplus() bool { return len(k.live) > int(k.ahead)+1+max(spareSegments, k.keep) }

func (k *preallocator) drop(n int) {
	rest := copy(k.live, k.live[n:])
	clear(k.live[rest:])
	k.live = k.live[:rest]
	k.segments.Store(int64(rest))
}

func (k *preallocator) setError(which *error, err error) {
	k.mu.Lock()
	*which = err
	k.mu.Unlock()
}

func (k *preallocator) lastError() error {
	k.mu.Lock()
	defer k.mu.Unlock()
	return cmp.Or(k.prepareErr, k.freshErr, k.trimErr)
}

// free returns how many records fit before the quota is used up.
func (k *preallocator) free(oldest Cursor, published uint64) uint64 {
	kept := k.h.base + 1 // the first record that is still needed
	if oldest.Name != "" {
		kept = max(kept, oldest.GlobalSeq+1)
	}
	first := k.h.number(min(kept, published+1))
	if k.saved != nil {
		if n := k.h.number(k.saved() + 1); n < first && first-n <= uint64(k.keep) {
			first = n
		}
	}
	end := k.h.last(first + uint64(k.quota) - 1)
	return end - min(end, published)
}

func (k *preallocator) halt() {
	close(k.stop)
	<-k.done
}

func (k *preallocator) unmapAll() {
	for _, s := range k.live {
		files.Unmap(s.data)
	}
	k.live = nil
}

// slowest returns the cursor that is furthest behind, or a zero Cursor.
func slowest(cursors []Cursor) Cursor {
	if len(cursors) == 0 {
		return Cursor{}
	}
	return slices.MinFunc(cursors, func(a, b Cursor) int { return cmp.Compare(a.GlobalSeq, b.GlobalSeq) })
}
