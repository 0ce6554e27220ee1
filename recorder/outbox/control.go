package outbox

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"path/filepath"
	"runtime"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/internal/system/kernel"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

const (
	pageBytes       = files.PageBytes
	controlName     = "control"
	controlMagic    = "CHOUTBX1"
	formatVersion   = 1
	controlVersion  = 2 // version 1 has the same layout, and no records of a type after 25
	headerBytes     = 256
	headerCopyB     = 512
	publishedOffset = 1024
	awaitedOffset   = 1032
	bootIDBytes     = 40
	clusterBytes    = 64
)

// header is the control file's description of the outbox.
type header struct {
	segmentRecords uint64
	generation     uint64
	openCount      uint64
	base           uint64
	bootID         string
	cluster        string
}

func (h *header) encode() []byte {
	b := make([]byte, headerBytes)
	copy(b, controlMagic)
	binary.LittleEndian.PutUint32(b[8:], controlVersion)
	binary.LittleEndian.PutUint32(b[12:], uint32(h.segmentRecords))
	binary.LittleEndian.PutUint64(b[16:], h.generation)
	binary.LittleEndian.PutUint64(b[24:], h.openCount)
	binary.LittleEndian.PutUint64(b[32:], h.base)
	copy(b[40:40+bootIDBytes], h.bootID)
	copy(b[80:80+clusterBytes], h.cluster)
	binary.LittleEndian.PutUint32(b[252:], crc32.Checksum(b[:252], record.Castagnoli))
	return b
}

func decodeHeader(b []byte) (header, error) {
	if string(b[:8]) != controlMagic {
		return header{}, fmt.Errorf("magic %q, not %q", b[:8], controlMagic)
	}
	if binary.LittleEndian.Uint32(b[252:]) != crc32.Checksum(b[:252], record.Castagnoli) {
		return header{}, errors.New("checksum differs")
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v > controlVersion {
		return header{}, fmt.Errorf("%w %d (this build reads version %d)", ErrVersion, v, controlVersion)
	}
	h := header{
		segmentRecords: uint64(binary.LittleEndian.Uint32(b[12:])),
		generation:     binary.LittleEndian.Uint64(b[16:]),
		openCount:      binary.LittleEndian.Uint64(b[24:]),
		base:           binary.LittleEndian.Uint64(b[32:]),
		bootID:         unpad(b[40 : 40+bootIDBytes]),
		cluster:        unpad(b[80 : 80+clusterBytes]),
	}
	return h, checkSegmentRecords(h.segmentRecords)
}

func unpad(b []byte) string { return string(bytes.TrimRight(b, "\x00")) }

// readHeader returns the valid copy with the higher generation. If the other copy is damaged, it may have been the
// newer one, so the count of openings is raised by one.
func readHeader(page []byte) (header, error) {
	a, errA := decodeHeader(page[:headerBytes])
	b, errB := decodeHeader(page[headerCopyB : headerCopyB+headerBytes])
	switch {
	case errors.Is(errA, ErrVersion):
		return header{}, fmt.Errorf("offset 8: %w", errA)
	case errors.Is(errB, ErrVersion):
		return header{}, fmt.Errorf("offset %d: %w", headerCopyB+8, errB)
	case errA != nil && errB != nil:
		return header{}, fmt.Errorf("%w: both copies of the header: offset 0: %w; offset %d: %w", ErrDamaged, errA, headerCopyB, errB)
	case errA != nil:
		b.openCount++
		return b, nil
	case errB != nil:
		if a.generation > 1 || page[headerCopyB] != 0 { // otherwise it was never written
			a.openCount++
		}
		return a, nil
	case b.generation > a.generation:
		return b, nil
	}
	return a, nil
}

// control is the mapped control file.
type control struct {
	path      string
	data      []byte
	header    header
	published *atomic.Uint64
}

func openControl(dir string, prot int) (*control, error) {
	path := filepath.Join(dir, controlName)
	data, err := files.MapPath(path, pageBytes, prot, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, errNoControl(dir)
	}
	if err != nil {
		return nil, err
	}
	h, err := readHeader(data)
	if err != nil {
		files.Unmap(data)
		return nil, fmt.Errorf("outbox: %s: %w", path, err)
	}
	c := &control{path: path, data: data, header: h, published: kernel.Word(data, publishedOffset)}
	// Published may be called after Close, so the page stays mapped while c is reachable.
	runtime.AddCleanup(c, files.Unmap, data)
	return c, nil
}

func errNoControl(dir string) error {
	return fmt.Errorf("outbox %s: %w: no control file; no writer has opened it yet", dir, ErrNotFound)
}

func createControl(dir string, h header) error {
	page := make([]byte, pageBytes)
	copy(page, h.encode())
	binary.LittleEndian.PutUint64(page[publishedOffset:], h.base)
	return files.WriteWhole(filepath.Join(dir, controlName), page)
}

// writeHeader replaces the older copy and waits until it is on disk.
func (c *control) writeHeader(h header) error {
	if err := c.storeHeader(h); err != nil {
		return err
	}
	return c.sync()
}

func (c *control) storeHeader(h header) error {
	h.generation = c.header.generation + 1
	c.header = h
	return c.putHeader(&h)
}

// putHeader writes the copy of h's generation.
func (c *control) putHeader(h *header) error {
	off := 0
	if h.generation%2 == 0 {
		off = headerCopyB
	}
	files.Storing(files.StepHeader)
	return files.Put(c.path, c.data, off, h.encode())
}

func (c *control) sync() error { return files.SyncMap(c.path, c.data) }

// publish sets the counter outside of the trading path.
func (c *control) publish(globalSeq uint64) error {
	files.Storing(files.StepPublish)
	return files.PutWord(c.path, c.data, publishedOffset, globalSeq)
}

func (c *control) publishSynced(globalSeq uint64) error {
	if err := c.publish(globalSeq); err != nil {
		return err
	}
	return c.sync()
}

// number returns the segment of a global sequence number, and slot its index in that segment.
func (h *header) number(globalSeq uint64) uint64 { return (globalSeq - h.base - 1) / h.segmentRecords }
func (h *header) slot(globalSeq uint64) uint64   { return (globalSeq - h.base - 1) % h.segmentRecords }

// first and last return the global sequence numbers of a segment's first and last slot.
func (h *header) first(number uint64) uint64 { return h.base + number*h.segmentRecords + 1 }
func (h *header) last(number uint64) uint64  { return h.base + (number+1)*h.segmentRecords }
