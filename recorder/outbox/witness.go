package outbox

import (
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/fact"
	"github.com/countinghouse/countinghouse/internal/system/kernel"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
	"github.com/countinghouse/countinghouse/recorder/outbox/seal"
)

// A volume that drops out and is mounted again loses its unwritten pages, although the boot id stays the same. So an
// outbox counts as whole only on evidence: its last writer has synced it and stopped, or it reaches as far as a copy of its
// counter in the machine's memory.

// Offsets in the control file.
const (
	witnessIDOffset    = 2048
	witnessCountOffset = 2056 // the open count for which the other two hold; earlier releases only raise the header's
	stoppedOffset      = 2064
)

// witnessDir is a tmpfs. Tests change it.
var witnessDir = "/dev/shm"

func witnessPath(id uint64) string {
	return fmt.Sprintf("%s/countinghouse-outbox-%016x", witnessDir, id)
}

// witness is the copy of the counter. Without a tmpfs it is only in this process, and so proves nothing.
type witness struct {
	id      uint64
	counter *uint64
	file    *os.File // locked, or nil
	page    []byte
}

func newWitness(published uint64, wanted bool) *witness {
	w := &witness{counter: new(uint64)}
	if !wanted {
		return w
	}
	var id [8]byte
	_, _ = rand.Read(id[:]) // it never fails
	w.id = binary.LittleEndian.Uint64(id[:]) | 1
	f, err := os.OpenFile(witnessPath(w.id), os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return w
	}
	if w.file, err = f, errors.Join(unix.Flock(int(f.Fd()), unix.LOCK_EX), kernel.Allocate(f, pageBytes)); err == nil {
		w.page, err = unix.Mmap(int(f.Fd()), 0, pageBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	}
	if err != nil {
		w.close(true)
		return w
	}
	w.counter = (*uint64)(unsafe.Pointer(&w.page[0]))
	*w.counter = published
	return w
}

func (w *witness) close(remove bool) {
	if w.file == nil {
		return
	}
	if remove {
		_ = os.Remove(w.file.Name()) // it takes one page until the next boot
	}
	if w.page != nil {
		files.Unmap(w.page)
	}
	_ = w.file.Close() // nothing was written through it
	w.counter, w.file, w.page = new(uint64), nil, nil
}

// dropWitness deletes an earlier writer's witness, unless that writer lives, and this outbox is a copy of its own.
func dropWitness(id uint64) {
	f, err := os.Open(witnessPath(id))
	if err != nil {
		return
	}
	defer f.Close()
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) == nil {
		_ = os.Remove(f.Name())
	}
}

func word(page []byte, off int) uint64 { return binary.LittleEndian.Uint64(page[off:]) }

// witnessOf returns the id of the last writer's witness, or 0.
func witnessOf(page []byte, h *header) uint64 {
	if word(page, witnessCountOffset) != h.openCount {
		return 0
	}
	return word(page, witnessIDOffset)
}

// witnessed returns how far the last writer has published, if the machine still knows.
func witnessed(id uint64) (published uint64, known bool) {
	b, err := os.ReadFile(witnessPath(id))
	if id == 0 || err != nil || len(b) != pageBytes {
		return 0, false
	}
	return binary.NativeEndian.Uint64(b), true
}

func stopMark(id, published uint64) uint64 { return seal.Number(id ^ published) }

// hasStopped reports whether the last writer has synced all that it published.
func (c *control) hasStopped() bool {
	id := witnessOf(c.data, &c.header)
	return id != 0 && word(c.data, stoppedOffset) == stopMark(id, c.published.Load())
}

// reachesWitness says whether the counter in the file is as high as the last writer had set it.
func (c *control) reachesWitness() fact.Truth {
	published, known := witnessed(witnessOf(c.data, &c.header))
	if !known {
		return fact.Unknown
	}
	return fact.Of(c.published.Load() >= published)
}

// End returns the number of the last published record, with or without a writer. After a machine has failed under a writer,
// and if the outbox cannot be read, that number is not exact.
func End(dir string) (published uint64, isExact bool) {
	c, err := openControl(dir, unix.PROT_READ)
	if err != nil {
		return 0, false
	}
	isExact = c.hasStopped() || c.reachesWitness() == fact.Yes
	return c.published.Load(), isExact
}

// noteWitness names the witness of an Open. The caller syncs.
func (c *control) noteWitness(id, openCount uint64) error {
	b := binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, id), openCount)
	return files.Put(c.path, c.data, witnessIDOffset, binary.LittleEndian.AppendUint64(b, 0))
}

// hasUnwrittenPage reports whether a published record or its check word never reached its file. The kernel writes pages
// in any order, so the counter may be on the disk without them.
func (r *recovered) hasUnwrittenPage() bool {
	h, published := &r.control.header, r.control.published.Load()
	for _, s := range r.segments {
		for g := h.first(s.number); g <= min(published, h.last(s.number)); g++ {
			i := g - h.first(s.number)
			has := s.slots[i].GlobalSeq
			isOlder := has > h.base && has < g && h.slot(has) == i // from before the file was recycled
			if has == 0 || isOlder || s.checks[i] == 0 {
				return true
			}
		}
	}
	return false
}

// markStopped syncs all published records, and notes that. Afterwards the outbox needs no witness.
func (w *Writer) markStopped() error {
	h, published := &w.control.header, w.Published()
	for _, s := range w.preallocator.live {
		if h.first(s.number) <= published {
			if err := files.SyncMap(segmentPath(w.dir, s.number), s.data); err != nil {
				return err
			}
		}
	}
	if err := files.PutWord(w.control.path, w.control.data, stoppedOffset, stopMark(w.witness.id, published)); err != nil {
		return err
	}
	return w.control.sync()
}
