package sstable

import (
	"cmp"
	"encoding/binary"
	"sort"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
)

// Page is memory for the records of one page.
type Page [PageRecords]record.Record

// PageOf returns the records of the page that holds seq, which must be in the table.
func (t *Table) PageOf(seq uint64, into *Page) ([]record.Record, error) {
	page := int((seq - t.foot.FirstSeq) / PageRecords)
	if t.mapped != nil && !t.pageOK.has(page) { // see unpack
		advise(t.mapped[t.pageOffset(page):t.pageOffset(page+1)], unix.MADV_WILLNEED)
	}
	rs := into[:t.pageCount(page)]
	return rs, t.readPage(page, rs)
}

// BlockEnd returns the global sequence number of the last record in the block that holds seq. The file's index lacks it, so the
// first call for a block reads a page.
func (t *Table) BlockEnd(seq uint64) (uint64, error) {
	block := t.BlockOf(seq)
	if block == t.Blocks()-1 {
		return t.foot.LastGlobalSeq, nil
	}
	if end := t.blockEnds[block].Load(); end != 0 {
		return end, nil
	}
	rs, err := t.PageOf(t.BlockFirstSeq(block+1)-1, new(Page))
	if err != nil {
		return 0, err
	}
	t.blockEnds[block].Store(rs[len(rs)-1].GlobalSeq)
	return rs[len(rs)-1].GlobalSeq, nil
}

// SeqReaching returns the last seq of the first block that reaches a global sequence number, or of the table.
func (t *Table) SeqReaching(globalSeq uint64) (seq uint64, err error) {
	block := sort.Search(t.Blocks()-1, func(i int) bool {
		end, failed := t.BlockEnd(t.BlockFirstSeq(i))
		err = cmp.Or(err, failed)
		return end >= globalSeq
	})
	return min(t.BlockFirstSeq(block+1)-1, t.foot.LastSeq), err
}

// Candidates appends the seqs of records that may carry an id, from last backwards. last must be in the table. It searches one
// group at most, and stops when seqs is full. The search goes on from rest, which may be before the table.
func (t *Table) Candidates(id record.ID, last uint64, seqs []uint64) (_ []uint64, rest uint64, err error) {
	i := int((last - t.foot.FirstSeq) / groupRecords)
	g, first := t.group(i), t.foot.FirstSeq+uint64(i)*groupRecords
	if !g.ranges.Has(id) {
		return seqs, first - 1, nil
	}
	hash := uint32(hashID(id) >> 32)
	places, err := t.bucket(&g, bucketOf(hash, buckets(g.places)))
	if err != nil {
		return nil, 0, err
	}
	for end := len(places); end > 0; end -= placeSize {
		place := binary.LittleEndian.Uint32(places[end-placeSize:])
		if place>>16 != hash&fingerprintMask {
			continue
		}
		switch seq := first + uint64(place&fingerprintMask); {
		case seq > last:
		case len(seqs) > 0 && seqs[len(seqs)-1] == seq: // a record may contain an id twice
		case len(seqs) == cap(seqs):
			return seqs, seq, nil
		default:
			seqs = append(seqs, seq)
		}
	}
	return seqs, first - 1, nil
}
