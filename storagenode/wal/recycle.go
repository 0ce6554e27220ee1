package wal

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/storagenode/directio"
)

const (
	// zeroChunkBytes is the size of one write when a file is filled with zeroes.
	zeroChunkBytes = directio.BulkBytes
	// defaultZeroRate limits how fast files are filled with zeroes ahead of use, in
	// bytes per second. A log that grows faster uses its segments before they are
	// filled. Otherwise the disk would have to write everything twice just when it is
	// busiest.
	defaultZeroRate = 64 << 20
	// If the log grows slowly, its next segment is filled slowly: at zeroLead times the log's growth rate, plus
	// 1/zeroRateParts of the rate limit. A group counts as at most zeroGroupBytes of growth, because zeroing saves a
	// fixed time per group but has a cost per byte.
	zeroLead       = 2
	zeroRateParts  = 16
	zeroGroupBytes = 32 << 10
	// zeroLookInterval is how often the log's growth is checked while a file is filled.
	zeroLookInterval = 10 * time.Millisecond
	// zeroSyncBytes limits the dirty data while a file is filled, because an append's
	// fdatasync would wait for all of it.
	zeroSyncBytes = 4 << 20

	categoryWAL = vfs.DiskWriteCategory("countinghouse-wal")
)

// recycler prepares the next segment ahead of use, in its own goroutine. It reuses the
// files of dead segments.
type recycler struct {
	w    *WAL
	wake chan struct{} // capacity 1
	quit chan struct{}
	done chan struct{}
	// result carries the answer to the open request. There is at most one.
	result chan prepared

	mu     sync.Mutex
	dead   []*segment // handed over by retire
	wanted *request   // the request to start next, or nil

	last *request // the latest request; used only by the call that changes the log
	pool []string // files to reuse; used only by the goroutine
}

type request struct {
	id    uint64
	now   chan struct{} // closed when a call waits for the segment
	whole bool          // fill the whole file at full speed
}

type prepared struct {
	id      uint64
	segment *segment
	err     error
}

// newRecycler starts the recycler of w. stop ends it.
func newRecycler(w *WAL) *recycler {
	r := &recycler{
		w:      w,
		wake:   make(chan struct{}, 1),
		quit:   make(chan struct{}),
		done:   make(chan struct{}),
		result: make(chan prepared, 1),
	}
	go r.run()
	return r
}

// stop ends the goroutine and closes the recycler's files.
func (r *recycler) stop() {
	close(r.quit)
	<-r.done
	for _, s := range r.dead {
		s.close()
	}
	select {
	case p := <-r.result:
		if p.segment != nil {
			p.segment.close()
		}
	default:
	}
}

// request asks for segment id. There must be no open request.
func (r *recycler) request(id uint64) { r.ask(&request{id: id, now: make(chan struct{})}) }

func (r *recycler) ask(q *request) {
	r.last = q
	r.mu.Lock()
	r.wanted = q
	r.mu.Unlock()
	r.poke()
}

// first returns the first segment of a log, completely filled with zeroes. The caller
// waits for that once, at the start, rather than on its first appends.
func (r *recycler) first() (*segment, error) {
	r.ask(&request{id: 1, whole: true})
	p := <-r.result
	return p.segment, p.err
}

// retire hands over segments that are no longer in segs and, according to the headers
// on disk, not in the log.
func (r *recycler) retire(dead []*segment) {
	if len(dead) == 0 {
		return
	}
	r.mu.Lock()
	r.dead = append(r.dead, dead...)
	r.mu.Unlock()
	r.poke()
}

func (r *recycler) poke() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// next returns the requested segment. If it is not ready, next waits, but lets the
// recycler skip the rest of the zeroes. If the preparation failed before the call, next
// tries once more, because a full disk may have room again. After an error it requests
// the same segment for the next call.
func (r *recycler) next() (*segment, error) {
	var p prepared
	select {
	case p = <-r.result:
	default:
		p = r.await()
	}
	if p.err != nil {
		r.request(p.id)
		p = r.await()
	}
	if p.err != nil {
		r.request(p.id)
	}
	return p.segment, p.err
}

// await hurries the open request and waits for its answer.
func (r *recycler) await() prepared {
	r.w.metrics.prepareWaits.Inc()
	close(r.last.now)
	return <-r.result
}

func (r *recycler) run() {
	defer close(r.done)
	for {
		select {
		case <-r.quit:
			return
		case <-r.wake:
		}
		r.takeDead()
		r.mu.Lock()
		wanted := r.wanted
		r.wanted = nil
		r.mu.Unlock()
		if wanted != nil {
			s, err := r.prepare(wanted)
			r.answer(prepared{wanted.id, s, err})
		}
	}
}

// answer does not block, because at most one request is open.
func (r *recycler) answer(p prepared) {
	select {
	case r.result <- p:
	case <-r.quit:
		if p.segment != nil {
			p.segment.close()
		}
	}
}

// takeDead takes over the segments that retire has handed over.
func (r *recycler) takeDead() {
	r.mu.Lock()
	dead := r.dead
	r.dead = nil
	r.mu.Unlock()
	for _, s := range dead {
		r.take(s)
	}
}

// take closes a dead segment when its last reader is done, and keeps or deletes its
// file.
func (r *recycler) take(s *segment) {
	s.close()
	r.keep(s.path)
}

// keep adds a file that does not belong to the log to the pool, or deletes it. If that
// fails, the next Open finds the file again.
func (r *recycler) keep(path string) {
	info, err := r.w.fs.Stat(path)
	if err == nil && info.Size() == r.w.opts.SegmentBytes && len(r.pool) < r.w.opts.RecycleFiles {
		r.pool = append(r.pool, path)
		return
	}
	_ = r.w.fs.Remove(path)
}

// prepare creates a segment file of full size. All its blocks are reserved and, if
// there was time, written. Its header has a fresh salt. File and directory are synced.
func (r *recycler) prepare(q *request) (*segment, error) {
	s := &segment{
		header: segmentHeader{state: statePrepared, id: q.id, fileBytes: r.w.opts.SegmentBytes},
		path:   r.w.fs.PathJoin(r.w.dir, segmentName(q.id)),
		end:    frameStart,
	}
	var salt [8]byte
	if _, err := rand.Read(salt[:]); err != nil {
		return nil, fmt.Errorf("wal: %s: draw a salt: %w", s.path, err)
	}
	s.header.salt = binary.LittleEndian.Uint64(salt[:])
	var err error
	if s.file, err = r.openFile(s.path, q); err != nil {
		return nil, err
	}
	if err := r.name(s); err != nil {
		s.file.Close()
		return nil, err
	}
	if s.out, err = openOutput(r.w.fs, s.path); err != nil {
		s.close()
		return nil, err
	}
	r.w.metrics.prepared.Inc()
	return s, nil
}

// openFile opens prepareName, which will be renamed to path. It takes a file from the
// pool, or creates one. It syncs the directory before a reused file is changed, so that
// a file under a segment's name always has that segment's header.
func (r *recycler) openFile(path string, q *request) (vfs.File, error) {
	tmp := r.w.fs.PathJoin(r.w.dir, prepareName)
	if len(r.pool) == 0 {
		return r.createFile(tmp, q)
	}
	used := r.draw(path)
	if err := r.w.fs.Rename(used, tmp); err != nil {
		return nil, fmt.Errorf("wal: recycle %s: %w", used, err)
	}
	if err := r.w.syncDir(); err != nil {
		return nil, err
	}
	f, err := r.w.fs.OpenReadWrite(tmp, categoryWAL)
	if err != nil {
		return nil, fmt.Errorf("wal: recycle %s: %w", used, err)
	}
	r.w.metrics.recycled.Inc()
	return f, nil
}

// draw takes a file out of the pool. It prefers the one at path, which the rename to
// path would overwrite.
func (r *recycler) draw(path string) string {
	i := max(slices.Index(r.pool, path), 0)
	used := r.pool[i]
	r.pool = slices.Delete(r.pool, i, i+1)
	return used
}

// createFile creates a file of SegmentBytes zeroes. It really writes the zeroes, unless a call is waiting for the
// segment. If blocks were only reserved, the first write to each would change metadata, and fdatasync would have to
// write that too.
func (r *recycler) createFile(path string, q *request) (vfs.File, error) {
	f, err := r.w.fs.Create(path, categoryWAL)
	if err != nil {
		return nil, fmt.Errorf("wal: create %s: %w", path, err)
	}
	if err := r.fill(f, path, q); err != nil {
		f.Close()
		_ = r.w.fs.Remove(path) // frees the space; Open removes what is left
		return nil, err
	}
	return f, nil
}

func (r *recycler) fill(f vfs.File, path string, q *request) error {
	size := r.w.opts.SegmentBytes
	reserved := f.Preallocate(0, size)
	if reserved != nil && !errors.Is(reserved, unix.EOPNOTSUPP) {
		return fmt.Errorf("wal: reserve %d bytes for %s: %w", size, path, reserved)
	}
	zeroes := directio.Buffer(int(min(size, zeroChunkBytes)))
	out := directio.NewWriter(f)
	defer out.Leave() // later writes go through the page cache
	began, before := time.Now(), r.w.growth.Load()
	for at := int64(0); ; {
		n := min(size-at, int64(len(zeroes)))
		if err := writeAt(&out, zeroes[:n], at); err != nil {
			return fmt.Errorf("wal: write %s: %w", path, err)
		}
		if at += n; at%zeroSyncBytes == 0 {
			if err := f.SyncData(); err != nil {
				return r.w.fail("fdatasync", path, err)
			}
		}
		if at == size {
			return nil
		}
		hurried, err := r.pause(q, func() time.Duration {
			return zeroPause(r.w.opts.zeroRate, at, r.w.growth.Load()-before, time.Since(began))
		})
		if err != nil {
			return fmt.Errorf("wal: %s: %w", path, err)
		}
		if hurried && reserved == nil {
			r.w.metrics.unfilled.Inc()
			if err := writeAt(&out, zeroes[:frameStart], size-frameStart); err != nil { // gives the file its size
				return fmt.Errorf("wal: write %s: %w", path, err)
			}
			return nil
		}
	}
}

// zeroPause returns how long to wait before writing more zeroes. after is the time since the filling began, filled the
// bytes of zeroes written, and grown the bytes that the log has grown by in that time.
func zeroPause(rate, filled, grown int64, after time.Duration) time.Duration {
	if soonest := secondsFor(filled, rate) - after; soonest > 0 {
		return soonest
	}
	rateMin := max(rate/zeroRateParts, 1)
	return min(max(secondsFor(filled-zeroLead*grown, rateMin)-after, 0), zeroLookInterval)
}

func secondsFor(bytes, rate int64) time.Duration {
	return time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
}

// pause waits between two writes of zeroes; rest returns the time still to wait. pause reports whether a call is
// waiting for the segment. Meanwhile it processes dead segments, because the disk may need the space that they free.
func (r *recycler) pause(q *request, rest func() time.Duration) (hurried bool, err error) {
	if q.whole {
		rest = func() time.Duration { return 0 }
	}
	timer := time.NewTimer(rest())
	defer timer.Stop()
	for {
		select {
		case <-r.quit:
			return false, ErrClosed
		case <-q.now:
			return true, nil
		case <-timer.C:
			wait := rest()
			if wait <= 0 {
				return false, nil
			}
			timer.Reset(wait)
		case <-r.wake:
			r.takeDead()
		}
	}
}

// name writes and syncs the header of s, then gives the file its final name.
func (r *recycler) name(s *segment) error {
	tmp := r.w.fs.PathJoin(r.w.dir, prepareName)
	page := make([]byte, frameStart)
	s.header.put(page)
	if err := writeAt(s.file, page, 0); err != nil {
		return fmt.Errorf("wal: write %s: %w", tmp, err)
	}
	if err := s.file.Sync(); err != nil {
		return r.w.fail("fsync", tmp, err)
	}
	if err := r.w.fs.Rename(tmp, s.path); err != nil {
		return fmt.Errorf("wal: rename %s to %s: %w", tmp, s.path, err)
	}
	return r.w.syncDir()
}

// syncDir makes the file names in the log's directory durable.
func (w *WAL) syncDir() error { return w.syncNames(w.dir) }

func (w *WAL) syncNames(dir string) error {
	d, err := w.fs.OpenDir(dir)
	if err != nil {
		return fmt.Errorf("wal: open directory %s: %w", dir, err)
	}
	defer d.Close()
	if err := d.Sync(); err != nil {
		return w.fail("fsync of the directory", dir, err)
	}
	return nil
}
