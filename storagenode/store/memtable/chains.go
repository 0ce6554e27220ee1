package memtable

import (
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// chains lead from an id to its records, the newest first. A search extends them by the records that have come since the last
// one. So the writer pays nothing for them, and neither does a kind of id that nobody asks for.
//
// The versions of a memtable share them until a flush.
type chains struct {
	mu        sync.Mutex
	first     uint64 // seq of the memtable's first record
	before    uint64 // the global sequence number before that record's
	landmarks finding.Landmarks
	bySought  [finding.Rejections + 1]chainSet
}

// chainSet has the chains of one kind of id.
type chainSet struct {
	through uint64            // the last seq that is linked
	newest  map[uint32]uint32 // by folded id, the number of its last link
	links   []link            // link n is at index n−1; it is only appended to
}

type link struct {
	globalSeq uint64
	offset    uint32 // from chains.first
	previous  uint32 // 0 for none
}

func folded(id uint64) uint32 { return uint32(id ^ id>>32) }

// Chain yields the records that may have an id, the newest first. Some may be newer than the memtable that it came from.
type Chain struct {
	// Before is a global sequence number that no record before the memtable exceeds. It is 0 if the memtable is empty.
	Before uint64
	// Landmarks are those of the memtable, or of a later version.
	Landmarks finding.Landmarks

	links []link
	first uint64
	next  uint32
}

// Next returns zeros after the last record.
func (c *Chain) Next() (seq, globalSeq uint64) {
	if c.next == 0 {
		return 0, 0
	}
	l := &c.links[c.next-1]
	c.next = l.previous
	return c.first + uint64(l.offset), l.globalSeq
}

// Chain returns the chain of an id. last is the seq of the memtable's last record.
func (m *Memtable) Chain(sought finding.Sought, id, last uint64) (Chain, error) {
	if m.bytes == 0 {
		return Chain{}, nil
	}
	c := m.chains
	c.mu.Lock()
	defer c.mu.Unlock()
	set := &c.bySought[sought]
	if set.through < last {
		if err := c.extend(m, sought); err != nil {
			return Chain{}, err
		}
	}
	return Chain{Before: c.before, Landmarks: c.landmarks, links: set.links, first: c.first, next: set.newest[folded(id)]}, nil
}

func (c *chains) extend(m *Memtable, sought finding.Sought) error {
	set := &c.bySought[sought]
	if set.newest == nil {
		set.newest = make(map[uint32]uint32)
	}
	return m.Each(set.through, func(rs []record.Record, _ []byte) error {
		if c.first == 0 {
			c.first, c.before = rs[0].Seq, rs[0].GlobalSeq-1
		}
		if lastSeqOf(rs) <= set.through {
			return nil
		}
		for i := max(set.through+1, rs[0].Seq) - rs[0].Seq; i < uint64(len(rs)); i++ {
			r := &rs[i]
			c.landmarks.Note(r)
			one, other := finding.IDs(sought, r)
			if one != 0 {
				set.add(one, link{globalSeq: r.GlobalSeq, offset: uint32(r.Seq - c.first)})
			}
			if isNew := one == 0 || folded(other) != folded(one); isNew && other != 0 {
				set.add(other, link{globalSeq: r.GlobalSeq, offset: uint32(r.Seq - c.first)})
			}
		}
		set.through = lastSeqOf(rs)
		return nil
	})
}

func (s *chainSet) add(id uint64, l link) {
	l.previous = s.newest[folded(id)]
	s.links = append(s.links, l)
	s.newest[folded(id)] = uint32(len(s.links))
}
