package sstable

import (
	"encoding/binary"
	"hash/crc32"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
)

// Each page of records is packed by itself, so that a search unpacks no more than it
// needs. Its checksum covers the records, not the packed bytes. So it also reveals
// errors in packing and unpacking.

const blockPages = BlockRecords / pageRecords

// pageEntry returns the checksum of a page's records and the page's offset in the file.
func (t *Table) pageEntry(page int) (crc, start uint32) {
	b := t.index[t.foot.pagesAt()+page*pageEntrySize:][:pageEntrySize]
	return binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[sumSize:])
}

// pageOffset returns the offset of a page. For pages after the last one it returns the
// end of the last one.
func (t *Table) pageOffset(page int) int64 {
	if page >= t.foot.recordPages() {
		return int64(t.foot.idsOff)
	}
	_, start := t.pageEntry(page)
	return int64(start)
}

func (t *Table) pageCount(page int) int {
	return int(min(pageRecords, t.foot.Records()-uint64(page)*pageRecords))
}

// checkPages returns an error unless the pages fill the section of records.
func (t *Table) checkPages() error {
	for page := range t.foot.recordPages() {
		size, count := t.pageOffset(page+1)-t.pageOffset(page), int64(t.pageCount(page))
		if page == 0 && t.pageOffset(0) != 0 || size < count*record.PackedSizeMin || size > count*record.Size {
			return t.corrupt(int64(t.foot.indexOff), "page %d has %d records in %d bytes at offset %d", page, count, size, t.pageOffset(page))
		}
	}
	return nil
}

// unpackPage fills rs with all records of a page.
func (t *Table) unpackPage(page int, rs []record.Record, packed []byte) error {
	if len(packed) == len(rs)*record.Size {
		copy(record.SliceBytes(rs), packed)
		return nil
	}
	n, err := record.UnpackRecords(rs, t.foot.Instrument, t.foot.FirstSeq+uint64(page)*pageRecords, packed)
	if err != nil {
		return t.pageError(page, "%v", err)
	}
	if n != len(packed) {
		return t.pageError(page, "%d bytes behind the last record", len(packed)-n)
	}
	return nil
}

// readPage fills rs with all records of a page, and verifies their checksum. It does so every time, because the kernel
// may have evicted the page and read it from the disk again.
func (t *Table) readPage(page int, rs []record.Record) error {
	from, to := t.pageOffset(page), t.pageOffset(page+1)
	var unpacked error
	if t.mapped == nil {
		packed := make([]byte, to-from)
		if err := t.readAt(packed, from); err != nil {
			return err
		}
		unpacked = t.unpackPage(page, rs, packed)
	} else if err := t.guarded(func() { unpacked = t.unpackPage(page, rs, t.mapped[from:to]) }); err != nil {
		return err
	}
	if unpacked != nil {
		return unpacked
	}
	want, _ := t.pageEntry(page)
	if got := crc32.Checksum(record.SliceBytes(rs), record.Castagnoli); got != want {
		return t.pageError(page, "CRC32C of the records is %08x, stored is %08x", got, want)
	}
	if !t.pageOK.has(page) {
		t.pageOK.set(page)
	}
	return nil
}

func (t *Table) pageError(page int, format string, args ...any) error {
	c := t.corrupt(t.pageOffset(page), format, args...)
	c.Block = page / blockPages
	c.FirstSeq = t.foot.FirstSeq + uint64(page)*pageRecords
	c.LastSeq = c.FirstSeq + uint64(t.pageCount(page)) - 1
	return c
}

// unpack returns the records from … to−1 of block i.
func (t *Table) unpack(i, from, to int, buf *Buffer) ([]record.Record, error) {
	first, last := i*blockPages+from/pageRecords, i*blockPages+(to-1)/pageRecords
	if t.mapped != nil && !t.pageOK.has(first) {
		// Without this, a page fault would read and wait for as much as the device's
		// read-ahead setting says, which may be megabytes.
		b := t.mapped[t.pageOffset(first):t.pageOffset(last+1)]
		advise(b, unix.MADV_WILLNEED)
		advise(b, unix.MADV_POPULATE_READ)
	}
	skipped := from / pageRecords * pageRecords
	rs := buf.room((last-first)*pageRecords + t.pageCount(last))
	for rest, page := rs, first; len(rest) > 0; page++ {
		n := min(pageRecords, len(rest))
		if err := t.readPage(page, rest[:n]); err != nil {
			return nil, t.blockError(i, err)
		}
		rest = rest[n:]
	}
	return rs[from-skipped : to-skipped], nil
}
