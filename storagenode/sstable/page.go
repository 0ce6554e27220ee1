package sstable

import (
	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/internal/mapped"
)

// Page is memory for the records of one page.
type Page [PageRecords]record.Record

// PageOf returns the records of the page that holds seq, which must be in the table.
func (t *Table) PageOf(seq uint64, into *Page) ([]record.Record, error) {
	page := int((seq - t.foot.FirstSeq) / PageRecords)
	if t.mapped != nil {
		b := t.mapped[t.pageOffset(page):t.pageOffset(page+1)]
		if !t.pageOK.has(page) { // see unpack
			mapped.Advise(b, unix.MADV_WILLNEED)
		}
		mapped.Prefetch(b)
	}
	rs := into[:t.pageCount(page)]
	return rs, t.readPage(page, rs)
}
