package sstable

import (
	"encoding/binary"
	"hash/crc32"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/record"
)

// LookupStats counts what Lookup read.
type LookupStats struct {
	Blocks         int // blocks in which records were checked
	FalsePositives int // how many of them had no match
}

// Lookup calls yield with the records that carry id, several at a time, ordered by
// sequence number. The slice is valid only during the call. If yield fails, Lookup
// stops and returns that error.
func (t *Table) Lookup(id record.ID, yield func([]record.Record) error) (LookupStats, error) {
	return t.LookupFrom(id, 0, yield)
}

// LookupFrom is Lookup from a sequence number on. It reads no page that ends before it.
func (t *Table) LookupFrom(id record.ID, seq uint64, yield func([]record.Record) error) (LookupStats, error) {
	if !t.foot.IDs.Has(id) {
		return LookupStats{}, nil
	}
	l := searches.Get().(*idSearch)
	defer l.end()
	l.begin(t, id, yield)
	l.from = int(min(seq-min(seq, t.foot.FirstSeq), t.foot.Records()))
	for i := l.from / groupRecords; i < int(t.foot.groups); i++ {
		if g := t.group(i); g.ranges.Has(id) {
			if err := l.group(i, &g); err != nil {
				return l.stats, err
			}
		}
	}
	return l.stats, nil
}

// placesAtOnce is how many records a lookup prefetches before it checks the first.
const placesAtOnce = 64

type idSearch struct {
	table *Table
	id    record.ID
	hash  uint32
	yield func([]record.Record) error
	stats LookupStats
	from  int // the first record that is wanted
	block int // the block of the last record checked
	found int // 1 + the block in which the last match was found
	last  int // the last record chosen
	at    [placesAtOnce]int

	page    int // the page unpacked into records
	records [PageRecords]record.Record
}

// searches recycles the memory of searches, which includes a page of records.
var searches = sync.Pool{New: func() any { return new(idSearch) }}

func (l *idSearch) begin(t *Table, id record.ID, yield func([]record.Record) error) {
	l.table, l.id, l.hash, l.yield = t, id, uint32(hashID(id)>>32), yield
	l.stats, l.block, l.found, l.last, l.page = LookupStats{}, -1, 0, -1, -1
}

func (l *idSearch) end() {
	l.table, l.yield = nil, nil
	searches.Put(l)
}

// group checks the records of a group that may carry the id.
func (l *idSearch) group(i int, g *idGroup) error {
	places, err := l.table.bucket(g, bucketOf(l.hash, buckets(g.places)))
	if err != nil {
		return err
	}
	for len(places) > 0 {
		var n int
		if n, places, err = l.choose(places, i*groupRecords); err != nil {
			return err
		}
		l.ask(l.at[:n])
		for _, at := range l.at[:n] {
			if err := l.record(at); err != nil {
				return err
			}
		}
	}
	return nil
}

// choose fills l.at with the numbers of the records whose places match the id's fingerprint. It returns how many it
// found, and the places that it did not reach before l.at was full. first is the group's first record.
func (l *idSearch) choose(places []byte, first int) (n int, rest []byte, err error) {
	records := int(l.table.foot.Records())
	for ; len(places) > 0 && n < len(l.at); places = places[placeSize:] {
		place := binary.LittleEndian.Uint32(places)
		if place>>16 != l.hash&fingerprintMask {
			continue
		}
		at := first + int(place&fingerprintMask)
		if at >= records {
			return 0, nil, l.table.corrupt(int64(l.table.foot.idsOff), "an id at record %d of %d", at, records)
		}
		if at != l.last && at >= l.from { // a record may contain an id twice
			l.at[n] = at
			n++
		}
		l.last = at
	}
	return n, places, nil
}

// ask prefetches the pages of the records, so that the kernel reads them in parallel.
func (l *idSearch) ask(records []int) {
	if l.table.mapped == nil {
		return
	}
	for _, i := range records {
		if page := i / PageRecords; !l.table.pageOK.has(page) {
			advise(l.table.mapped[l.table.pageOffset(page):l.table.pageOffset(page+1)], unix.MADV_WILLNEED)
		}
	}
}

// record calls yield with the i-th record of the table if it carries the id.
func (l *idSearch) record(i int) error {
	r, err := l.load(i)
	if err != nil {
		return err
	}
	if block := i / BlockRecords; block != l.block {
		l.block = block
		l.stats.Blocks++
		l.stats.FalsePositives++
	}
	if !r[0].HasID(l.id) {
		return nil
	}
	if l.found != l.block+1 {
		l.found = l.block + 1
		l.stats.FalsePositives--
	}
	return l.yield(r)
}

// load returns the i-th record of the table. i rises from call to call, and several records may be in the same page.
func (l *idSearch) load(i int) ([]record.Record, error) {
	page, at := i/PageRecords, i%PageRecords
	if page != l.page {
		if err := l.table.readPage(page, l.records[:l.table.pageCount(page)]); err != nil {
			return nil, err
		}
		l.page = page
	}
	return l.records[at : at+1], nil
}

// Select calls yield with each run of adjacent records in rs that carry id, and reports
// whether there was one.
func Select(rs []record.Record, id record.ID, yield func([]record.Record) error) (found bool, err error) {
	for {
		start := record.IndexID(rs, id)
		if start < 0 {
			return found, nil
		}
		end := start + 1
		for end < len(rs) && rs[end].HasID(id) {
			end++
		}
		found = true
		if err := yield(rs[start:end]); err != nil {
			return true, err
		}
		rs = rs[end:]
	}
}

// bucket returns the places in bucket i of a group.
func (t *Table) bucket(g *idGroup, i uint32) ([]byte, error) {
	b, err := t.idBytes(g.off+uint64(i)*placeSize, 2*placeSize)
	if err != nil {
		return nil, err
	}
	start, end := binary.LittleEndian.Uint32(b), binary.LittleEndian.Uint32(b[placeSize:])
	if start > end || end > g.places {
		return nil, t.corrupt(int64(t.foot.idsOff+g.off), "bucket %d of ids is %d to %d of %d places", i, start, end, g.places)
	}
	if start == end {
		return nil, nil
	}
	return t.idBytes(g.off+g.startsSize()+uint64(start)*placeSize, int(end-start)*placeSize)
}

// idBytes returns n bytes, at least 1, at offset off of the section of ids. It verifies
// the checksums of their pages.
func (t *Table) idBytes(off uint64, n int) ([]byte, error) {
	first, last := off/pageSize, (off+uint64(n)-1)/pageSize
	if t.mapped != nil {
		for page := first; page <= last; page++ {
			from, to := max(off, page*pageSize), min(off+uint64(n), (page+1)*pageSize)
			if err := t.verifyIDs(page, from%pageSize, from%pageSize+to-from); err != nil {
				return nil, err
			}
		}
		return t.mapped[t.foot.idsOff+off:][:n], nil
	}
	var all []byte
	for page := first; page <= last; page++ {
		b, err := t.idPage(page)
		if err != nil {
			return nil, err
		}
		all = append(all, b...)
	}
	return all[off-first*pageSize:][:n], nil
}

// pieceSize is the unit in which a page of ids is verified once it has been verified whole. A bucket is about half a piece, and
// fetching all of its page from memory would be most of a search's cost.
const pieceSize = 256

// pieceSums has the CRC32C of each piece of a page.
type pieceSums [pageSize / pieceSize]uint32

// verifyIDs verifies the bytes from … to−1 of a page of ids in the mapping.
func (t *Table) verifyIDs(page, from, to uint64) error {
	b := t.mapped[t.foot.idsOff+page*pageSize:][:min(pageSize, t.foot.idsLen-page*pageSize)]
	sumOf := func(piece uint64) uint32 {
		return crc32.Checksum(b[piece*pieceSize:min((piece+1)*pieceSize, uint64(len(b)))], record.Castagnoli)
	}
	if sums := t.idSums[page].Load(); sums != nil {
		isIntact := true
		err := t.guarded(func() {
			for piece := from / pieceSize; piece*pieceSize < to; piece++ {
				isIntact = isIntact && sumOf(piece) == sums[piece]
			}
		})
		if isIntact || err != nil {
			return err
		}
	}
	if _, err := t.idPage(page); err != nil {
		return err
	}
	sums := new(pieceSums)
	err := t.guarded(func() {
		for piece := uint64(0); piece*pieceSize < uint64(len(b)); piece++ {
			sums[piece] = sumOf(piece)
		}
	})
	if err == nil {
		t.idSums[page].Store(sums)
	}
	return err
}

// idPage returns a page of the section of ids and verifies its checksum.
func (t *Table) idPage(page uint64) ([]byte, error) {
	off := t.foot.idsOff + page*pageSize
	size := min(pageSize, t.foot.idsLen-page*pageSize)
	var b []byte
	if t.mapped != nil {
		b = t.mapped[off:][:size]
		if !t.idOK.has(int(page)) {
			t.idOK.set(int(page))
			advise(b, unix.MADV_WILLNEED) // before the rest of the section
			if !t.idsAsked.Swap(true) {
				advise(t.mapped[t.foot.idsOff:][:t.foot.idsLen], unix.MADV_WILLNEED)
			}
		}
	} else {
		b = make([]byte, size)
		if err := t.readAt(b, int64(off)); err != nil {
			return nil, err
		}
	}
	got, err := t.checksum(b)
	if err != nil {
		return nil, err
	}
	if want := binary.LittleEndian.Uint32(t.index[t.foot.idSumsAt()+int(page)*sumSize:]); got != want {
		c := t.corrupt(int64(off), "page %d of ids: CRC32C is %08x, stored is %08x; searches by id fail in this table, scans by seq and time do not", page, got, want)
		c.FirstSeq, c.LastSeq = 0, 0
		return nil, c
	}
	return b, nil
}
