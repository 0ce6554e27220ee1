package index

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/internal/mapped"
)

// A run is pages, kind by kind, and in a file also a summary. A page:
//
//	offset size  field
//	     0 1008  entries: key less the first key, global sequence number less the run's lowest, stream, seq
//	  1008    8  first key
//	  1016    2  number of entries
//	  1018    1  bytes of a key; the other fields take the bytes that the run's highest value needs
//	  1019    1  zero
//	  1020    4  CRC32C of bytes 0–1019, seeded with the page's number and the run's salt; only in a file
const (
	pageSize    = 1024
	firstKeyAt  = 1008
	countAt     = 1016
	keyWidthAt  = 1018
	checksumAt  = 1020
	fencedPages = 16 // memory has the first entry of every 16th page
	zoneShift   = 12 // a zone is 4,096 global sequence numbers
)

// ErrDamaged is wrapped by the errors of a run that cannot be read. The records are not affected.
var ErrDamaged = errors.New("the index is damaged")

var le = binary.LittleEndian

// Entry leads from a key to a record.
type Entry struct {
	Key, GlobalSeq, Seq uint64
	Stream              uint32
}

func (e *Entry) isBefore(other *Entry) bool {
	switch {
	case e.Key != other.Key:
		return e.Key < other.Key
	case e.GlobalSeq != other.GlobalSeq:
		return e.GlobalSeq < other.GlobalSeq
	}
	return e.Stream < other.Stream
}

// position is a place in the order of one kind's entries.
type position struct{ Key, GlobalSeq uint64 }

func (p position) isBefore(other position) bool {
	return p.Key < other.Key || p.Key == other.Key && p.GlobalSeq < other.GlobalSeq
}

// section is the pages of one kind.
type section struct {
	FirstPage, Pages int64
	LowKey, HighKey  uint64
}

// zone has the times of a run's records whose global sequence numbers begin with the same bits.
type zone struct {
	Number uint64
	Times  finding.Times
}

// span says which records of a stream a run has: Records of those from First to Last.
type span struct {
	Stream               uint32
	First, Last, Records uint64
}

// head is the part of a run's summary that has a fixed size.
type head struct {
	Salt                        uint32
	LowGlobalSeq, HighGlobalSeq uint64
	HighSeq                     uint64
	HighStream                  uint32
	Entries                     uint64
	Times                       finding.Times
	Sections                    [finding.Kinds]section
}

// Run is the sorted entries of some records. It never changes.
type Run struct {
	head
	layout
	fences []position // of the pages whose number is a multiple of fencedPages
	zones  []zone     // by number
	spans  []span     // by stream
	pages  []byte

	listed   listedRun // zero unless the run is a file
	isMapped bool
	holders  atomic.Int32 // snapshots
}

// layout has the bytes of an entry's fields after the key.
type layout struct{ globalSeqWidth, streamWidth, seqWidth int }

func widthOf(highest uint64) int { return (bits.Len64(highest) + 7) / 8 }

func (h *head) chooseLayout() layout {
	return layout{widthOf(h.HighGlobalSeq - h.LowGlobalSeq), widthOf(uint64(h.HighStream)), max(1, widthOf(h.HighSeq))}
}

func (l layout) width() int { return l.globalSeqWidth + l.streamWidth + l.seqWidth }

// word reads the eight bytes that begin with a field. That many follow each entry in its page.
func word(b *[pageSize]byte, at int) uint64 { return le.Uint64(b[at : at+8]) }

func field(b *[pageSize]byte, at, width int) uint64 { return word(b, at) & masks[width] }

var masks = [...]uint64{0, 1<<8 - 1, 1<<16 - 1, 1<<24 - 1, 1<<32 - 1, 1<<40 - 1, 1<<48 - 1, 1<<56 - 1, 1<<64 - 1}

func (h *head) checksum(number int64, b *[pageSize]byte) uint32 {
	return crc32.Update(h.Salt+uint32(number), record.Castagnoli, b[:checksumAt])
}

// page reads one page of a run at a time.
type page struct {
	run             *Run
	number          int64
	bytes           *[pageSize]byte
	firstKey        uint64
	count           int
	keyWidth, width int
	copy            [pageSize]byte // of a file's page, which is verified here
}

func (r *Run) pageAt(number int64) *[pageSize]byte {
	return (*[pageSize]byte)(r.pages[number*pageSize:])
}

func (p *page) load(r *Run, number int64) error {
	b := r.pageAt(number)
	if r.listed.Name != "" {
		if err := mapped.Read(func() { p.copy = *b }); err != nil {
			return fmt.Errorf("%w: page %d of %s: %w", ErrDamaged, number, r.listed.Name, err)
		}
		b = &p.copy
		if r.checksum(number, b) != le.Uint32(b[checksumAt:]) {
			return fmt.Errorf("%w: page %d of %s has a wrong checksum", ErrDamaged, number, r.listed.Name)
		}
	}
	p.run, p.number, p.bytes = r, number, b
	p.firstKey, p.count, p.keyWidth = le.Uint64(b[firstKeyAt:]), int(le.Uint16(b[countAt:])), int(b[keyWidthAt])
	p.width = p.keyWidth + r.width()
	return nil
}

func (p *page) position(i int) position {
	at := i * p.width
	return position{p.firstKey + field(p.bytes, at, p.keyWidth), p.run.LowGlobalSeq + field(p.bytes, at+p.keyWidth, p.run.globalSeqWidth)}
}

func (p *page) read(i int, into *Entry) {
	r, at := p.run, i*p.width
	into.Key = p.firstKey + field(p.bytes, at, p.keyWidth)
	at += p.keyWidth
	into.GlobalSeq = r.LowGlobalSeq + field(p.bytes, at, r.globalSeqWidth)
	at += r.globalSeqWidth
	into.Stream = uint32(field(p.bytes, at, r.streamWidth))
	into.Seq = field(p.bytes, at+r.streamWidth, r.seqWidth)
}

// readAll is read for the whole page. It reuses the memory of a slice.
func (p *page) readAll(into []Entry) []Entry {
	into = slices.Grow(into[:0], p.count)[:p.count]
	r, b := p.run, p.bytes
	firstKey, lowGlobalSeq, width := p.firstKey, r.LowGlobalSeq, p.width
	globalSeqAt, streamAt, seqAt := p.keyWidth, p.keyWidth+r.globalSeqWidth, width-r.seqWidth
	keyMask, globalSeqMask, streamMask, seqMask := masks[p.keyWidth], masks[r.globalSeqWidth], masks[r.streamWidth], masks[r.seqWidth]
	for i := range into {
		at := i * width
		into[i] = Entry{
			Key: firstKey + word(b, at)&keyMask, GlobalSeq: lowGlobalSeq + word(b, at+globalSeqAt)&globalSeqMask,
			Stream: uint32(word(b, at+streamAt) & streamMask), Seq: word(b, at+seqAt) & seqMask,
		}
	}
	return into
}

// seek loads a page of a section, and returns how many of its entries are before a position. All entries of earlier pages are,
// and none of later ones.
func (p *page) seek(r *Run, s *section, to position) (int, error) {
	err := p.load(r, r.guessPage(s, to))
	for err == nil && p.number > s.FirstPage && !p.position(0).isBefore(to) {
		err = p.load(r, p.number-1)
	}
	for err == nil && p.number < s.FirstPage+s.Pages-1 && p.position(p.count-1).isBefore(to) {
		err = p.load(r, p.number+1)
	}
	if err != nil {
		return 0, err
	}
	return sort.Search(p.count, func(i int) bool { return !p.position(i).isBefore(to) }), nil
}

// guessPage returns the last page of a section that begins before a position, or the first. It verifies no page, so seek
// checks the result.
func (r *Run) guessPage(s *section, to position) int64 {
	low, high := s.FirstPage, s.FirstPage+s.Pages-1
	firstFence := low/fencedPages + 1
	fences := r.fences[firstFence : high/fencedPages+1]
	before := int64(sort.Search(len(fences), func(i int) bool { return !fences[i].isBefore(to) }))
	low, high = max(low, (firstFence+before-1)*fencedPages), min(high, (firstFence+before)*fencedPages-1)
	_ = mapped.Read(func() { // a fault shows again when the page is loaded
		for low < high {
			middle := (low + high + 1) / 2
			if r.beginsBefore(middle, to) {
				low = middle
			} else {
				high = middle - 1
			}
		}
	})
	return low
}

func (r *Run) beginsBefore(number int64, to position) bool {
	b := r.pageAt(number)
	if key := le.Uint64(b[firstKeyAt:]); key != to.Key {
		return key < to.Key
	}
	return r.LowGlobalSeq+field(b, int(b[keyWidthAt]), r.globalSeqWidth) < to.GlobalSeq
}

// nearestInTime returns the nearest global sequence number, from a given one upwards or downwards, whose zone may have
// records in a range of times.
func (r *Run) nearestInTime(from uint64, upwards bool, times finding.Times) (globalSeq uint64, exists bool) {
	i, hasZone := slices.BinarySearchFunc(r.zones, from>>zoneShift, func(z zone, number uint64) int { return cmp.Compare(z.Number, number) })
	if upwards {
		for _, z := range r.zones[i:] {
			if z.Times.Meets(times) {
				return max(from, z.Number<<zoneShift), true
			}
		}
		return 0, false
	}
	if hasZone {
		i++
	}
	for _, z := range slices.Backward(r.zones[:i]) {
		if z.Times.Meets(times) {
			return min(from, (z.Number+1)<<zoneShift-1), true
		}
	}
	return 0, false
}

func (r *Run) hasStream(stream uint32) bool {
	_, has := slices.BinarySearchFunc(r.spans, stream, func(s span, stream uint32) int { return cmp.Compare(s.Stream, stream) })
	return has
}

func (r *Run) size() int64 { return int64(len(r.pages)) }
