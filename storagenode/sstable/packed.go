package sstable

import (
	"encoding/binary"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/internal/mapped"
)

// Each page of records is packed by itself, so that a search unpacks no more than it
// needs. Its checksum covers the records, not the packed bytes. So it also reveals
// errors in packing and unpacking.

const blockPages = BlockRecords / PageRecords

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
	return int(min(PageRecords, t.foot.Records()-uint64(page)*PageRecords))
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

// withPage calls use with a page that is not verified, and valid only during the call.
func (t *Table) withPage(page int, use func(record.Page)) error {
	p := record.Page{FirstSeq: t.foot.FirstSeq + uint64(page)*PageRecords, Records: t.pageCount(page)}
	p.CRC, _ = t.pageEntry(page)
	from, to := t.pageOffset(page), t.pageOffset(page+1)
	if t.mapped != nil {
		p.Bytes = t.mapped[from:to]
		return t.guarded(func() { use(p) })
	}
	p.Bytes = make([]byte, to-from)
	if err := t.readAt(p.Bytes, from); err != nil {
		return err
	}
	use(p)
	return nil
}

// Pack adds rs to l. They must be consecutive records that the table has returned. Whole pages are copied from the file,
// which saves packing them again. It fails only if the file cannot be read.
func (t *Table) Pack(l *record.PageList, rs []record.Record) error {
	for len(rs) > 0 {
		at := int(rs[0].Seq - t.foot.FirstSeq)
		page, n := at/PageRecords, min(len(rs), PageRecords-at%PageRecords)
		if n < t.pageCount(page) {
			l.Add(rs[:n])
		} else if err := t.withPage(page, func(p record.Page) { l.AddPage(&p) }); err != nil {
			return err
		}
		rs = rs[n:]
	}
	return nil
}

// readPage fills rs with all records of a page, and verifies their checksum. It does so every time, because the kernel
// may have evicted the page and read it from the disk again.
func (t *Table) readPage(page int, rs []record.Record) error {
	var damage error
	if err := t.withPage(page, func(p record.Page) { damage = p.Unpack(rs, t.foot.Instrument) }); err != nil {
		return err
	}
	if damage != nil {
		return t.pageError(page, damage)
	}
	if !t.pageOK.has(page) {
		t.pageOK.set(page)
	}
	return nil
}

func (t *Table) pageError(page int, damage error) error {
	c := t.corrupt(t.pageOffset(page), "%v", damage)
	c.Block = page / blockPages
	c.FirstSeq = t.foot.FirstSeq + uint64(page)*PageRecords
	c.LastSeq = c.FirstSeq + uint64(t.pageCount(page)) - 1
	return c
}

// unpack returns the records from … to−1 of block i.
func (t *Table) unpack(i, from, to int, buf *Buffer) ([]record.Record, error) {
	first, last := i*blockPages+from/PageRecords, i*blockPages+(to-1)/PageRecords
	if t.mapped != nil && !t.pageOK.has(first) {
		// Without this, a page fault would read and wait for as much as the device's
		// read-ahead setting says, which may be megabytes.
		b := t.mapped[t.pageOffset(first):t.pageOffset(last+1)]
		mapped.Advise(b, unix.MADV_WILLNEED)
		mapped.Advise(b, unix.MADV_POPULATE_READ)
	}
	skipped := from / PageRecords * PageRecords
	rs := buf.room((last-first)*PageRecords + t.pageCount(last))
	for rest, page := rs, first; len(rest) > 0; page++ {
		n := min(PageRecords, len(rest))
		if err := t.readPage(page, rest[:n]); err != nil {
			return nil, t.blockError(i, err)
		}
		rest = rest[n:]
	}
	return rs[from-skipped : to-skipped], nil
}
