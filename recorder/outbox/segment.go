package outbox

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/kernel"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/outbox/files"
)

const (
	segmentMagic     = "CHOUTSEG"
	segmentPrefix    = "segment-"
	sparePrefix      = "spare-"
	segmentHeader    = pageBytes
	checkBytes       = 8
	segmentRecordMin = 32      // so that the check words start on a page
	segmentRecordMax = 1 << 24 // 2.1 GiB
)

func checkSegmentRecords(n uint64) error {
	if n < segmentRecordMin || n > segmentRecordMax || n%segmentRecordMin != 0 {
		return fmt.Errorf("%d records per segment; use a multiple of %d up to %d", n, segmentRecordMin, segmentRecordMax)
	}
	return nil
}

// segmentBytes returns the size of a segment file of n records.
func segmentBytes(n uint64) int64 { return segmentHeader + int64(n)*(record.Size+checkBytes) }

// segment is a mapped segment file.
type segment struct {
	number uint64
	data   []byte
	slots  []record.Record
	checks []uint64
}

func segmentPath(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%s%020d", segmentPrefix, number))
}

func sparePath(dir string, number uint64) string {
	return filepath.Join(dir, fmt.Sprintf("%s%020d", sparePrefix, number))
}

// overlay views the mapping of a segment of n records.
func overlay(number uint64, data []byte, n uint64) *segment {
	return &segment{
		number: number,
		data:   data,
		slots:  unsafe.Slice((*record.Record)(unsafe.Pointer(&data[segmentHeader])), n),
		checks: unsafe.Slice((*uint64)(unsafe.Pointer(&data[segmentHeader+n*record.Size])), n),
	}
}

func encodeSegmentHeader(b []byte, h *header, number uint64) {
	copy(b, segmentMagic)
	binary.LittleEndian.PutUint32(b[8:], formatVersion)
	binary.LittleEndian.PutUint32(b[12:], uint32(h.segmentRecords))
	binary.LittleEndian.PutUint64(b[16:], number)
	binary.LittleEndian.PutUint64(b[24:], h.base)
	binary.LittleEndian.PutUint32(b[32:], crc32.Checksum(b[:32], record.Castagnoli))
}

// putSegmentHeader stores the header of a segment in data, the mapping of the file at path.
func putSegmentHeader(path string, data []byte, h *header, number uint64) error {
	var b [36]byte
	encodeSegmentHeader(b[:], h, number)
	files.Storing(files.StepHeader)
	return files.Put(path, data, 0, b[:])
}

func checkSegmentHeader(b []byte, h *header, number uint64) error {
	if string(b[:8]) != segmentMagic {
		return fmt.Errorf("%w: offset 0: magic %q, not %q", ErrDamaged, b[:8], segmentMagic)
	}
	if v := binary.LittleEndian.Uint32(b[8:]); v > formatVersion {
		return fmt.Errorf("offset 8: %w %d (this build reads version %d)", ErrVersion, v, formatVersion)
	}
	if binary.LittleEndian.Uint32(b[32:]) != crc32.Checksum(b[:32], record.Castagnoli) {
		return fmt.Errorf("%w: offset 0: checksum of the header differs", ErrDamaged)
	}
	n, num, base := uint64(binary.LittleEndian.Uint32(b[12:])), binary.LittleEndian.Uint64(b[16:]), binary.LittleEndian.Uint64(b[24:])
	if n != h.segmentRecords || num != number || base != h.base {
		return fmt.Errorf("%w: offset 0: it says segment %d of %d records from base %d, expected segment %d of %d from %d",
			ErrDamaged, num, n, base, number, h.segmentRecords, h.base)
	}
	return nil
}

// mapSegment maps an existing segment and checks its header.
func mapSegment(dir string, h *header, number uint64, prot, flags int) (*segment, error) {
	path := segmentPath(dir, number)
	data, err := files.MapPath(path, segmentBytes(h.segmentRecords), prot, flags)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("outbox: %s: %w: the file is missing", path, ErrDamaged)
	}
	if err != nil {
		return nil, err
	}
	if err := checkSegmentHeader(data, h, number); err != nil {
		files.Unmap(data)
		return nil, fmt.Errorf("outbox: %s: %w", path, err)
	}
	return overlay(number, data, h.segmentRecords), nil
}

// createSegment creates a zero-filled, prefaulted segment. The file is renamed into place last, so that a segment file
// is always complete. With clean, its pages are present but not writable yet.
func createSegment(dir string, h *header, number uint64, clean bool) (*segment, error) {
	spare, size := sparePath(dir, number), segmentBytes(h.segmentRecords)
	data, err := createSpare(spare, size, clean)
	if err == nil {
		if err = putSegmentHeader(spare, data, h, number); err == nil {
			err = files.Rename(spare, segmentPath(dir, number))
		}
		if err == nil {
			return overlay(number, data, h.segmentRecords), nil
		}
		files.Unmap(data)
		err = fmt.Errorf("outbox: %w", err)
	}
	_ = files.Remove(spare) // if this fails, recovery removes the spare
	return nil, err
}

// createSpare creates a file of zeros, maps it and prefaults its pages.
func createSpare(path string, size int64, clean bool) ([]byte, error) {
	f, err := files.Open(path, os.O_RDWR|os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	defer f.Close()
	if err := files.Allocate(f, size); err != nil {
		return nil, fmt.Errorf("outbox: allocate %d bytes for %s: %w", size, path, err)
	}
	data, err := files.Map(f, size, unix.PROT_READ|unix.PROT_WRITE, 0)
	if err != nil {
		return nil, err
	}
	if clean {
		kernel.Preload(data)
	} else if err := files.Prefault(path, data); err != nil {
		files.Unmap(data)
		return nil, err
	}
	return data, nil
}

// errGone means that recycling failed and the old segment no longer exists.
var errGone = errors.New("its file is taken out of use")

// recycle turns s, which no reader needs, into the segment with another number. Zeroing it here saves the writer the
// work, and makes the pages writable, unless they are to stay clean. After an error other than errGone, s is unchanged.
func (s *segment) recycle(dir string, h *header, number uint64, clean bool) (*segment, error) {
	spare := sparePath(dir, number)
	err := files.Rename(segmentPath(dir, s.number), spare)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("outbox: %w; %w", err, errGone)
	}
	if err != nil {
		return nil, fmt.Errorf("outbox: %w", err)
	}
	if err = s.zero(spare, clean); err == nil {
		err = putSegmentHeader(spare, s.data, h, number)
	}
	if err == nil {
		err = files.Rename(spare, segmentPath(dir, number))
	}
	if err != nil {
		_ = files.Remove(spare) // if this fails, the next attempt reuses the name
		return nil, fmt.Errorf("outbox: %w; %w", err, errGone)
	}
	return overlay(number, s.data, h.segmentRecords), nil
}

// zero zeroes all slots. With clean, it leaves that to the file system if that can do it.
func (s *segment) zero(path string, clean bool) error {
	files.Storing(files.StepClear)
	if clean {
		if err := files.Zero(path, s.data); !errors.Is(err, errors.ErrUnsupported) {
			return err
		}
	}
	if files.Faults(func() { clearInPieces(s.data[segmentHeader:]) }) {
		return fmt.Errorf("clear %s: %w", path, unix.ENOSPC)
	}
	return nil
}

// clearPiece is the number of bytes that can be zeroed in about ten microseconds.
const clearPiece = 128 << 10

// clearInPieces zeroes b. The runtime cannot preempt a clear, so clearing a whole segment at once would delay a
// stop-the-world pause, and with it all goroutines, by milliseconds.
func clearInPieces(b []byte) {
	for len(b) > 0 {
		n := min(len(b), clearPiece)
		clearOne(b[:n])
		b = b[n:]
	}
}

// clearOne is a real call, which gives the runtime a preemption point.
//
//go:noinline
func clearOne(b []byte) { clear(b) }

// prefault makes the pages of slots [i, end) and of their check words writable.
func (s *segment) prefault(dir string, i, end uint64) error {
	path, checks := segmentPath(dir, s.number), segmentHeader+uint64(len(s.slots))*record.Size
	err := files.Prefault(path, files.Pages(s.data, segmentHeader+i*record.Size, segmentHeader+end*record.Size))
	if err != nil {
		return err
	}
	return files.Prefault(path, files.Pages(s.data, checks+i*checkBytes, checks+end*checkBytes))
}

// clearFrom zeroes the slots from index i on and syncs them, so that the remains of an unfinished or cut transaction
// are never read.
func (s *segment) clearFrom(dir string, i uint64) error {
	path, checks := segmentPath(dir, s.number), int(slotOffset(uint64(len(s.slots))))
	if err := s.clearBytes(path, int(slotOffset(i)), checks); err != nil {
		return err
	}
	if err := s.clearBytes(path, checks+int(i)*checkBytes, len(s.data)); err != nil {
		return err
	}
	return files.SyncMap(path, s.data)
}

// clearBytes leaves zeros alone, because a store to them may need room on the disk.
func (s *segment) clearBytes(path string, from, to int) error {
	var zeros [pageBytes]byte
	files.Storing(files.StepClear)
	for from < to {
		n := min(to-from, pageBytes-from%pageBytes)
		if !bytes.Equal(s.data[from:from+n], zeros[:n]) {
			if err := files.Put(path, s.data, from, zeros[:n]); err != nil {
				return err
			}
		}
		from += n
	}
	return nil
}

// listSegments returns the numbers of the segment files in dir, ascending.
func listSegments(dir string) ([]uint64, error) {
	entries, err := files.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	for _, e := range entries {
		digits, ok := strings.CutPrefix(e.Name(), segmentPrefix)
		if !ok {
			continue
		}
		n, err := strconv.ParseUint(digits, 10, 64)
		if err != nil {
			return nil, fmt.Errorf("outbox: %s: %w: not the name of a segment", filepath.Join(dir, e.Name()), ErrDamaged)
		}
		numbers = append(numbers, n)
	}
	slices.Sort(numbers)
	return numbers, nil
}

// removeSpares deletes what an interrupted create or recycle left behind.
func removeSpares(dir string) error {
	names, err := fs.Glob(os.DirFS(dir), sparePrefix+"*") // dir itself is no pattern
	if err != nil {
		return fmt.Errorf("outbox: %w", err)
	}
	for _, name := range names {
		if err := files.Remove(filepath.Join(dir, name)); err != nil {
			return fmt.Errorf("outbox: %w", err)
		}
	}
	return nil
}
