package outbox

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

// spareSuffix turns the outbox's path into its Spare's.
const spareSuffix = ".spare"

// Spare is an empty outbox that a standby creates in advance, beside the directory where it will be needed. Creating an
// outbox takes a dozen syncs in a row and fills its segments with zeros; using a Spare takes one round of syncs.
// Call either Open or Discard, once.
type Spare struct {
	dir     string
	w       *Writer // its preallocator does not run
	filling sync.WaitGroup
}

// NewSpare creates a spare for the outbox in dir. It replaces one that an earlier process left behind.
func NewSpare(dir string, opts Options) (*Spare, error) {
	if err := opts.complete(); err != nil {
		return nil, err
	}
	dir = filepath.Clean(dir)
	if err := os.RemoveAll(dir + spareSuffix); err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	w, err := openWriter(dir+spareSuffix, opts)
	if err != nil {
		return nil, err
	}
	s := &Spare{dir: dir, w: w}
	s.filling.Go(func() { w.preallocator.prepare() }) // the preallocator creates whatever is still missing once it runs
	return s, nil
}

// stopFilling waits for the segment that is being made.
func (s *Spare) stopFilling() {
	close(s.w.preallocator.stop)
	s.filling.Wait()
	s.w.preallocator.stop = make(chan struct{})
}

// Open turns the spare into the outbox, with the StartGlobalSeq, Checkpoint and further Cursors of o. The
// outbox's directory must be empty or absent. Its name is durable once the caller has synced the parent directory; until
// then a crash of the machine may leave no outbox, but never a damaged one. After an error the spare is gone.
func (s *Spare) Open(o Options) (*Writer, error) {
	s.stopFilling()
	w, k := s.w, s.w.preallocator
	err := s.renumber(o.StartGlobalSeq, o.Cursors)
	if err == nil {
		_ = files.Remove(s.dir) // if it is not empty, Rename says so
		err = files.Rename(w.dir, s.dir)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("outbox %s: %w", s.dir, err), s.Discard())
	}
	w.dir, k.dir, w.control.path = s.dir, s.dir, filepath.Join(s.dir, controlName)
	w.globalSeq, w.committed, w.room, k.saved = o.StartGlobalSeq, o.StartGlobalSeq, k.room.Load(), o.Checkpoint
	k.freshSince = time.Time{} // the kernel may have written the pages back since
	w.start()
	return w, nil
}

// renumber changes the base of the empty outbox. Its steps may run in any order: only the later rename commits them.
func (s *Spare) renumber(base uint64, cursors []string) error {
	w, h := s.w, s.w.control.header
	h.base = base
	var syncs errgroup.Group
	for _, name := range w.options.Cursors {
		syncs.Go(func() error { return overwriteCursor(w.dir, name, base) })
	}
	*w.witness.counter = base
	// Both copies of the header: either may have to stand in for the other.
	if err := errors.Join(w.control.publish(base), w.control.storeHeader(h), w.control.writeHeader(h), syncs.Wait()); err != nil {
		return err
	}
	for _, seg := range w.preallocator.live {
		if err := putSegmentHeader(segmentPath(w.dir, seg.number), seg.data, &h, seg.number); err != nil {
			return err
		}
		w.preallocator.offer(seg)
	}
	for _, name := range cursors {
		if err := ensureCursor(w.dir, name, &h); err != nil {
			return err
		}
	}
	return nil
}

// overwriteCursor sets a cursor in place, which needs no commit of the file system's journal.
func overwriteCursor(dir, name string, globalSeq uint64) error {
	f, err := holdCursor(dir, name)
	if err != nil {
		return err
	}
	c, err := mapCursor(f)
	if err != nil {
		return errors.Join(err, f.Close())
	}
	c.back(globalSeq)
	return errors.Join(files.SyncMap(f.Name(), c.data), c.close())
}

// Discard removes the spare.
func (s *Spare) Discard() error {
	s.stopFilling()
	s.w.preallocator.unmapAll()
	s.w.witness.close(true)
	return errors.Join(s.w.lock.Close(), os.RemoveAll(s.w.dir))
}

// Shrink frees the space of an outbox that is kept only for its last records. It removes the reserve, and the segments
// that have neither one of those, nor one that a cursor has not passed.
func Shrink(dir string, records uint64) error {
	c, err := openControl(dir, unix.PROT_READ)
	if err != nil {
		return err
	}
	cursors, cursorsErr := ListCursors(dir)
	numbers, err := listSegments(dir)
	if err = errors.Join(err, cursorsErr, os.RemoveAll(filepath.Join(dir, files.ReserveName))); err != nil {
		return err
	}
	published := c.published.Load()
	after := min(published-min(records, published), slowest(cursors).GlobalSeq)
	for _, n := range numbers {
		if c.header.last(n) <= after || c.header.first(n) > published {
			err = errors.Join(err, files.Remove(segmentPath(dir, n)))
		}
	}
	return err
}

// Remove deletes the outbox in dir atomically: neither a subscriber nor the next start sees a partial one.
func Remove(dir string) error {
	aside := filepath.Clean(dir) + spareSuffix
	if err := os.RemoveAll(aside); err != nil {
		return err
	}
	if err := files.Rename(dir, aside); err != nil {
		return err
	}
	if err := files.SyncDir(filepath.Dir(aside)); err != nil { // or a power failure could undo the rename alone
		return err
	}
	_ = os.RemoveAll(aside) // fails if a subscriber is just creating its socket
	return os.RemoveAll(aside)
}
