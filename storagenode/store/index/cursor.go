package index

import (
	"slices"

	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// Range says which entries of its keys a Cursor yields.
type Range struct {
	After, Before uint64        // global sequence numbers, exclusive
	Times         finding.Times // some entries outside of it are yielded too
	Streams       []uint32      // nil for all; a few entries of others are yielded too, so that a caller can bound its work
	OldestFirst   bool
}

// skippedMax is how many entries of other streams a cursor passes before it yields one.
const skippedMax = 512

// Cursor yields the entries of some keys in the order of their global sequence numbers, each once. It searches a run only when it
// gets there. It keeps its memory from one Open to the next, and the zero value is ready.
type Cursor struct {
	Range
	Entry Entry // the present one

	parts []*part // the first used of them have entries left; the last of those is next
	used  int
	err   error
}

// part is the entries of one key in one run.
type part struct {
	next    Entry // before the first search only GlobalSeq is set, and it is a bound
	isBegun bool
	of      *Run
	section *section
	key     uint64
	inTime  uint64 // 1 + the number of the last zone that was found to be in the range of times
	i       int
	page
}

// Open puts the cursor before the first entry.
func (c *Cursor) Open(s *Snapshot, keys []finding.Key, r Range) {
	c.Range, c.Entry, c.used, c.err = r, Entry{}, 0, nil
	for _, run := range s.runs {
		for _, key := range keys {
			if c.mayHave(run, key) {
				c.add(run, key)
			}
		}
	}
}

// Close lets go of the runs.
func (c *Cursor) Close() {
	for _, p := range c.parts {
		p.of, p.section, p.run, p.bytes = nil, nil, nil, nil
	}
	c.used = 0
}

func (c *Cursor) mayHave(run *Run, key finding.Key) bool {
	s := &run.Sections[key.Kind]
	switch {
	case s.Pages == 0, key.Value < s.LowKey, key.Value > s.HighKey:
		return false
	case run.HighGlobalSeq <= c.After, run.LowGlobalSeq >= c.Before, !run.Times.Meets(c.Times):
		return false
	}
	return c.Streams == nil || slices.ContainsFunc(c.Streams, run.hasStream)
}

func (c *Cursor) add(run *Run, key finding.Key) {
	if c.used == len(c.parts) {
		c.parts = append(c.parts, new(part))
	}
	p := c.parts[c.used]
	p.of, p.section, p.key, p.isBegun, p.inTime = run, &run.Sections[key.Kind], key.Value, false, 0
	p.next = Entry{GlobalSeq: min(run.HighGlobalSeq, c.Before-1)}
	if c.OldestFirst {
		p.next.GlobalSeq = max(run.LowGlobalSeq, c.After+1)
	}
	c.used++
	c.placeLast()
}

// placeLast moves the last part in use towards the front, behind those that come later.
func (c *Cursor) placeLast() {
	i := c.used - 1
	p := c.parts[i]
	for ; i > 0 && c.precedes(c.parts[i-1].next.GlobalSeq, p.next.GlobalSeq); i-- {
		c.parts[i] = c.parts[i-1]
	}
	c.parts[i] = p
}

func (c *Cursor) precedes(a, b uint64) bool {
	if c.OldestFirst {
		return a < b
	}
	return a > b
}

// Next moves to the next entry, and reports whether there is one. See Err.
func (c *Cursor) Next() bool {
	for c.used > 0 {
		p := c.parts[c.used-1]
		found, isNew := p.next, p.isBegun && p.next != c.Entry
		hasMore, err := c.advance(p)
		switch {
		case err != nil:
			c.used, c.err = 0, err
			return false
		case hasMore:
			c.placeLast()
		default:
			c.used--
		}
		if isNew {
			c.Entry = found
			return true
		}
	}
	return false
}

// Err returns the error that has ended the search. It wraps ErrDamaged.
func (c *Cursor) Err() error { return c.err }

// advance moves a part to its next entry in the range, and reports whether there is one.
func (c *Cursor) advance(p *part) (exists bool, err error) {
	if p.isBegun {
		exists, err = c.step(p)
	} else {
		p.isBegun = true
		exists, err = c.seek(p, p.next.GlobalSeq)
	}
	for skipped := 0; exists; skipped++ {
		switch e := &p.next; {
		case e.Key != p.key, e.GlobalSeq <= c.After, e.GlobalSeq >= c.Before:
			return false, nil
		case !c.isInTime(p):
			exists, err = c.seek(p, e.GlobalSeq)
		case c.Streams == nil, skipped >= skippedMax, slices.Contains(c.Streams, e.Stream):
			return true, nil
		default:
			exists, err = c.step(p)
		}
	}
	return false, err
}

// isInTime reports whether the zone of a part's entry may have records in the range of times.
func (c *Cursor) isInTime(p *part) bool {
	zone := p.next.GlobalSeq>>zoneShift + 1
	if c.Times == finding.Always || p.inTime == zone {
		return true
	}
	if nearest, _ := p.of.nearestInTime(p.next.GlobalSeq, c.OldestFirst, c.Times); nearest != p.next.GlobalSeq {
		return false
	}
	p.inTime = zone
	return true
}

// seek moves a part to the nearest entry from a global sequence number on, past the zones of other times.
func (c *Cursor) seek(p *part, from uint64) (exists bool, err error) {
	if c.Times != finding.Always {
		if from, exists = p.of.nearestInTime(from, c.OldestFirst, c.Times); !exists {
			return false, nil
		}
	}
	if c.OldestFirst {
		p.i, err = p.seek(p.of, p.section, position{p.key, from})
		p.i--
	} else {
		p.i, err = p.seek(p.of, p.section, position{p.key, from + 1})
	}
	if err != nil {
		return false, err
	}
	return c.step(p)
}

// step moves a part to the neighbouring entry of its section.
func (c *Cursor) step(p *part) (exists bool, err error) {
	if c.OldestFirst {
		p.i++
	} else {
		p.i--
	}
	switch {
	case p.i < 0 && p.number == p.section.FirstPage, p.i == p.count && p.number == p.section.FirstPage+p.section.Pages-1:
		return false, nil
	case p.i < 0:
		err = p.load(p.of, p.number-1)
		p.i = p.count - 1
	case p.i == p.count:
		err = p.load(p.of, p.number+1)
		p.i = 0
	}
	if err != nil {
		return false, err
	}
	p.read(p.i, &p.next)
	return true, nil
}
