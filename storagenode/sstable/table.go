package sstable

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync/atomic"

	"github.com/cockroachdb/pebble/v2/vfs"
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/internal/mapped"
)

// bitset is a set of numbers. Any goroutine may read it and add to it.
type bitset []atomic.Uint64

func newBitset(n int) bitset { return make(bitset, (n+63)/64) }

func (s bitset) has(i int) bool { return s[i/64].Load()&(1<<(i%64)) != 0 }

func (s bitset) set(i int) { s[i/64].Or(1 << (i % 64)) }

// Table reads one table. Any goroutine may call its methods, but none during or after
// Close.
type Table struct {
	path   string
	foot   footer
	mapped []byte   // the whole file, or nil
	file   vfs.File // nil if the file is mapped
	index  []byte
	// A set bit means that this page of records was read before. Such pages are not prefetched.
	pageOK bitset
}

// Open opens a table and checks its footer and index. A mapped table holds no file
// descriptor.
func Open(fs vfs.FS, path string) (*Table, error) {
	file, err := fs.Open(path)
	if err != nil {
		return nil, fmt.Errorf("table %s: open: %w", path, err)
	}
	t := &Table{path: path, file: file}
	if err := t.load(); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	return t, nil
}

func (t *Table) load() error {
	stat, err := t.file.Stat()
	if err != nil {
		return fmt.Errorf("table %s: stat: %w", t.path, err)
	}
	size := stat.Size()
	b := make([]byte, FooterSize)
	if err := t.readAt(b, max(0, size-FooterSize)); err != nil {
		return err
	}
	foot, err := parseFooter(b, size)
	if err != nil {
		return t.footerError(err, size)
	}
	t.foot = *foot
	t.index = make([]byte, foot.indexLen)
	if err := t.readAt(t.index, int64(foot.indexOff)); err != nil {
		return err
	}
	if err := t.checkIndex(); err != nil {
		return err
	}
	t.pageOK = newBitset(foot.recordPages())
	return t.mmap()
}

func (t *Table) footerError(err error, size int64) error {
	if errors.Is(err, record.ErrCorrupt) {
		return &CorruptError{File: t.path, Offset: max(0, size-FooterSize), Block: -1, What: err.Error()}
	}
	return fmt.Errorf("table %s: %w", t.path, err)
}

// readAt fills b from the file. It reports a file that ends early as corrupt.
func (t *Table) readAt(b []byte, off int64) error {
	n, err := t.file.ReadAt(b, off)
	switch {
	case n == len(b):
		return nil
	case err == nil || errors.Is(err, io.EOF):
		return t.corrupt(off+int64(n), "the file ends early")
	case durable.IsUnreadable(err):
		return fmt.Errorf("%w: %w", t.corrupt(off, "the disk cannot read it"), err)
	}
	return fmt.Errorf("table %s: read at offset %d: %w", t.path, off, err)
}

func (t *Table) corrupt(off int64, format string, args ...any) *CorruptError {
	return &CorruptError{
		File: t.path, Offset: off, Block: -1, What: fmt.Sprintf(format, args...),
		FirstSeq: t.foot.FirstSeq, LastSeq: t.foot.LastSeq,
	}
}

func (t *Table) checkIndex() error {
	f := &t.foot
	if got := crc32.Checksum(t.index, record.Castagnoli); got != f.indexCRC {
		return t.corrupt(int64(f.indexOff), "index CRC32C is %08x, stored is %08x", got, f.indexCRC)
	}
	// The following checks fail only for a table that was written incorrectly. They
	// keep every later access inside the file.
	left := f.Records()
	for i := range int(f.blocks) {
		want := min(left, BlockRecords)
		if n := binary.LittleEndian.Uint32(t.index[i*blockEntrySize+4:]); uint64(n) != want {
			return t.corrupt(int64(f.indexOff)+int64(i*blockEntrySize), "the index gives block %d %d records, %d expected", i, n, want)
		}
		left -= want
	}
	if err := t.checkPages(); err != nil {
		return err
	}
	end := uint64(0)
	for i := range int(f.groups) {
		g := t.group(i)
		if g.off != end || g.places > groupPlacesMax {
			return t.corrupt(int64(f.indexOff), "group %d of ids: offset %d, %d places", i, g.off, g.places)
		}
		end += g.size()
	}
	if end != t.foot.idsLen {
		return t.corrupt(int64(t.foot.indexOff), "the groups of ids have %d bytes, the section %d", end, t.foot.idsLen)
	}
	return nil
}

func (t *Table) group(i int) idGroup {
	return parseGroup(t.index[t.foot.groupsAt()+i*groupEntrySize:])
}

func (t *Table) mmap() error {
	fd := t.file.Fd()
	if fd == vfs.InvalidFd {
		return nil
	}
	m, err := unix.Mmap(int(fd), 0, int(t.foot.Size), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return fmt.Errorf("table %s: mmap of %d bytes: %w", t.path, t.foot.Size, err)
	}
	t.mapped = m
	file := t.file
	t.file = nil
	if err := file.Close(); err != nil {
		return fmt.Errorf("table %s: close: %w", t.path, err)
	}
	return nil
}

// Close releases the mapping. Records that the table returned are then no longer valid.
func (t *Table) Close() error {
	var err error
	if t.mapped != nil {
		err = unix.Munmap(t.mapped)
		t.mapped = nil
	}
	if t.file != nil {
		err = errors.Join(err, t.file.Close())
		t.file = nil
	}
	if err != nil {
		return fmt.Errorf("table %s: close: %w", t.path, err)
	}
	return nil
}

// Info returns a description of the table.
func (t *Table) Info() Info { return t.foot.Info }

// Path returns the path that Open was called with.
func (t *Table) Path() string { return t.path }

// Blocks returns the number of blocks.
func (t *Table) Blocks() int { return int(t.foot.blocks) }

// BlockOf returns the block that holds sequence number seq, which must be in the table.
func (t *Table) BlockOf(seq uint64) int { return int((seq - t.foot.FirstSeq) / BlockRecords) }

// BlockFirstSeq returns the sequence number of the first record of block i.
func (t *Table) BlockFirstSeq(i int) uint64 { return t.foot.FirstSeq + uint64(i)*BlockRecords }

func (t *Table) blockEntry(i int) (crc uint32, count int, lo, hi int64) {
	b := t.index[i*blockEntrySize:][:blockEntrySize]
	le := binary.LittleEndian
	return le.Uint32(b), int(le.Uint32(b[4:])), int64(le.Uint64(b[8:])), int64(le.Uint64(b[16:]))
}

// NextBlockInTime returns the first block at or after i that may have a record with
// from ≤ time ≤ to, or Blocks() if there is none.
func (t *Table) NextBlockInTime(i int, from, to int64) int {
	n := t.Blocks()
	if t.foot.TimesAscend {
		for lo, hi := i, n; ; {
			if lo >= hi {
				i = lo
				break
			}
			mid := lo + (hi-lo)/2
			if _, _, _, last := t.blockEntry(mid); last < from {
				lo = mid + 1
			} else {
				hi = mid
			}
		}
	}
	for ; i < n; i++ {
		_, _, lo, hi := t.blockEntry(i)
		if lo <= to && hi >= from {
			return i
		}
		if t.foot.TimesAscend && lo > to {
			return n
		}
	}
	return n
}

// Buffer is memory for the records that a table unpacks. The zero value is ready for
// use. Only one reader at a time may use it.
type Buffer struct{ records []record.Record }

// room returns memory for n records, up to BlockRecords.
func (b *Buffer) room(n int) []record.Record {
	if cap(b.records) < n {
		b.records = make([]record.Record, n, min(2*n, BlockRecords))
	}
	return b.records[:n]
}

// Read returns the records in the sequence number range [from, to], but stops at the end of from's block. from must be
// in the table. The records must not be changed, and are valid until buf is used again or the table is closed. An error
// that wraps record.ErrCorrupt is a *CorruptError.
//
// If the range extends into later blocks, Read asks the kernel to read ahead. If some of those blocks were read before,
// up to half a window (see aheadBlocks) may be read block by block instead.
func (t *Table) Read(from, to uint64, buf *Buffer) ([]record.Record, error) {
	i := t.BlockOf(from)
	to = min(to, t.foot.LastSeq)
	if t.mapped != nil && !t.blockRead(i) {
		if first, end := ahead(i, t.BlockOf(to)+1, i == 0 || !t.blockRead(i-1)); first < end {
			mapped.Advise(t.mapped[t.blockOffset(first):t.blockOffset(end)], unix.MADV_WILLNEED)
		}
	}
	first := t.BlockFirstSeq(i)
	last := min(to, first+BlockRecords-1)
	return t.unpack(i, int(from-first), int(last-first)+1, buf)
}

// Block returns all records of block i, 0 ≤ i < Blocks(), like Read, but without
// reading ahead.
func (t *Table) Block(i int, buf *Buffer) ([]record.Record, error) {
	_, count, _, _ := t.blockEntry(i)
	return t.unpack(i, 0, count, buf)
}

// ChainAt returns the CRC32C of the stream's record bytes up to sequence number seq, which
// must be in the table. It calls each with the table's records up to seq, which are valid
// only during the call.
func (t *Table) ChainAt(seq uint64, each func([]record.Record)) (uint32, error) {
	chain, buf := t.foot.ChainBefore, new(Buffer)
	for next := t.foot.FirstSeq; next <= seq; {
		rs, err := t.Read(next, seq, buf)
		if err != nil {
			return 0, err
		}
		chain = crc32.Update(chain, record.Castagnoli, record.SliceBytes(rs))
		next += uint64(len(rs))
		each(rs)
	}
	return chain, nil
}

// blockOffset returns the offset of block i. For blocks after the last one it returns
// the end of the last one.
func (t *Table) blockOffset(i int) int64 { return t.pageOffset(i * blockPages) }

// blockRead reports whether block i of a mapped table, or at least its first page, was
// read before.
func (t *Table) blockRead(i int) bool { return t.pageOK.has(i * blockPages) }

// aheadBlocks is the window of blocks that the kernel reads ahead. For an exchange's
// records that is about 1.5 MiB.
const aheadBlocks = 128

// ahead returns the blocks [from, to) to prefetch for a reader that is at block i and will stop before block end. A
// reader's first read (begins) prefetches a whole window. Later reads top the window up every half window.
func ahead(i, end int, begins bool) (from, to int) {
	switch {
	case begins:
		return i, min(i+aheadBlocks, end)
	case i%(aheadBlocks/2) == 0:
		return i + aheadBlocks/2, min(i+aheadBlocks, end)
	}
	return i, i
}

// blockError attributes the damage in err to block i and its records. It returns other errors unchanged.
func (t *Table) blockError(i int, err error) error {
	if durable.IsUnreadable(err) { // callers look for the disk's error
		return err
	}
	var c *CorruptError
	if !errors.As(err, &c) {
		return err
	}
	_, count, _, _ := t.blockEntry(i)
	c.Block, c.FirstSeq = i, t.BlockFirstSeq(i)
	c.LastSeq = c.FirstSeq + uint64(count) - 1
	return c
}

// checksum returns the checksum of b, a part of the mapping.
func (t *Table) checksum(b []byte) (crc uint32, err error) {
	err = t.guarded(func() { crc = crc32.Checksum(b, record.Castagnoli) })
	return crc, err
}

// guarded calls look, which reads a part of the mapping. A disk error raises a fault there, which
// guarded returns as an error.
func (t *Table) guarded(look func()) error {
	if fault := mapped.Read(look); fault != nil {
		return t.corrupt(0, "read of mapped file failed: %v", fault)
	}
	return nil
}
