package index

import (
	"math"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/storagenode/finding"
)

// Streams describes the streams that a shard has now, by their numbers in the index.
type Streams map[uint32]Stream

// Stream is the state of one stream.
type Stream struct {
	Name    string
	Since   uint64 // the Raft index at which it came onto the shard's list; with Name it identifies the records
	Trimmed uint64 // seq
	Durable uint64 // seq; a crash may take later records away
}

// kept returns the part of a span that is neither trimmed nor gone. Its Records are an estimate, but 0 only if nothing is left.
func (all Streams) kept(s span) span {
	stream, exists := all[s.Stream]
	if !exists || s.Last <= stream.Trimmed {
		return span{}
	}
	first := max(s.First, stream.Trimmed+1)
	share := float64(s.Last-first+1) / float64(s.Last-s.First+1)
	return span{s.Stream, first, s.Last, max(1, uint64(share*float64(s.Records)))}
}

// keptShare returns about how much of a run is still needed.
func (all Streams) keptShare(r *Run) float64 {
	var kept, records uint64
	for _, s := range r.spans {
		kept, records = kept+all.kept(s).Records, records+s.Records
	}
	return float64(kept) / float64(max(1, records))
}

// merger merges runs into one. It drops entries that two runs share: after a start, some records are indexed again.
type merger struct {
	runWriter
	sources []source
	open    []*source // those that have entries left in the present kind
	heads   []uint64  // the next key of each of those
	entries []Entry
	firsts  map[uint32]uint64 // the first seq that is kept of each stream; nil if all entries are kept
	low     uint64            // the lowest global sequence number that is kept
}

// source reads one section of a run.
type source struct {
	page
	nextPage, endPage int64
	entries           []Entry // those of the page that are kept
	next              int
}

var mergers = sync.Pool{New: func() any { return new(merger) }}

// merge returns a run with the entries of others. If streams is not nil, it leaves out those of records that the shard no
// longer has. If drain is not nil, it gets the pages.
func merge(runs []*Run, streams Streams, drain func(pages []byte) error) (*Run, error) {
	m := mergers.Get().(*merger)
	defer m.release()
	m.begin(runs, streams, drain)
	for kind := range finding.Kind(finding.Kinds) {
		if err := m.mergeKind(runs, kind); err != nil {
			return nil, err
		}
	}
	if m.firsts != nil {
		m.run.zones = slices.DeleteFunc(m.run.zones, func(z zone) bool { return z.Number < m.low>>zoneShift })
	}
	if drain == nil {
		return m.run, nil
	}
	return m.run, m.flush()
}

func (m *merger) release() {
	for i := range m.sources {
		m.sources[i].run, m.sources[i].bytes = nil, nil
	}
	m.runWriter, m.firsts = runWriter{}, nil
	mergers.Put(m)
}

func (m *merger) begin(runs []*Run, streams Streams, drain func(pages []byte) error) {
	var spans []span
	var zones []zone
	low, high, size, drops := uint64(math.MaxUint64), uint64(0), int64(0), false
	for _, r := range runs {
		if r.Entries > 0 {
			low, high, size = min(low, r.LowGlobalSeq), max(high, r.HighGlobalSeq), size+r.size()
		}
		zones = append(zones, r.zones...)
		for _, s := range r.spans {
			if streams != nil {
				kept := streams.kept(s)
				s, drops = kept, drops || kept.First != s.First
			}
			if s.Records > 0 {
				spans = append(spans, s)
			}
		}
	}
	m.runWriter, m.low = runWriter{run: newRun(min(low, high), high, spans, zones), drain: drain}, math.MaxUint64
	if drain == nil {
		m.run.pages = make([]byte, 0, size+size/8) // the fields may be wider
	}
	if drops {
		m.firsts = make(map[uint32]uint64, len(m.run.spans))
		for _, s := range m.run.spans {
			m.firsts[s.Stream] = s.First
		}
	}
	m.sources = slices.Grow(m.sources[:0], len(runs))[:len(runs)]
}

func (m *merger) mergeKind(runs []*Run, kind finding.Kind) error {
	m.open, m.heads, m.entries = m.open[:0], m.heads[:0], m.entries[:0]
	for i, r := range runs {
		section, s := &r.Sections[kind], &m.sources[i]
		s.run, s.nextPage, s.endPage = r, section.FirstPage, section.FirstPage+section.Pages
		r.readAhead(section.FirstPage, section.Pages > 0)
		m.open, m.heads = append(m.open, s), append(m.heads, 0)
		if err := m.refill(len(m.open) - 1); err != nil {
			return err
		}
	}
	for len(m.open) > 0 {
		i := m.take()
		if s := m.open[i]; s.next < len(s.entries) {
			m.heads[i] = s.head().Key
		} else if err := m.refill(i); err != nil {
			return err
		}
		if len(m.entries) >= pendingEntries {
			rest, err := m.write(kind, m.entries, pageEntriesMax)
			if err != nil {
				return err
			}
			m.entries = append(m.entries[:0], rest...)
		}
	}
	_, err := m.write(kind, m.entries, 0)
	return err
}

func (s *source) head() *Entry { return &s.entries[s.next] }

// take moves the next entries of the merge from one open source, and returns that source's index.
func (m *merger) take() int {
	best, lowest, second := lowestTwo(m.heads)
	if lowest == second {
		return m.takeOfSharedKey(best)
	}
	s := m.open[best]
	m.entries = append(m.entries, *s.head())
	s.next++
	for s.next < len(s.entries) && s.head().Key < second {
		m.entries = append(m.entries, *s.head())
		s.next++
	}
	return best
}

// lowestTwo also returns the first index of the lowest key. It compiles without branches, which hashes would make unpredictable.
//
//go:noinline
func lowestTwo(keys []uint64) (index int, lowest, second uint64) {
	lowest, second = math.MaxUint64, math.MaxUint64
	for i, key := range keys {
		if key < lowest {
			index = i
		}
		lowest, second = min(lowest, key), min(second, max(lowest, key))
	}
	return index, lowest, second
}

// takeOfSharedKey is take if later sources may have the next key of the first too.
func (m *merger) takeOfSharedKey(first int) (best int) {
	best, limit := first, &Entry{Key: m.heads[first], GlobalSeq: math.MaxUint64}
	for i := first + 1; i < len(m.heads); i++ {
		if m.heads[i] != limit.Key {
			continue
		}
		if e := m.open[i].head(); e.isBefore(m.open[best].head()) {
			best, limit = i, m.open[best].head()
		} else if e.isBefore(limit) {
			limit = e
		}
	}
	s := m.open[best]
	start := s.next
	s.next++
	if s.entries[start] == *limit { // another source has it too
		return best
	}
	for s.next < len(s.entries) && s.head().isBefore(limit) {
		s.next++
	}
	m.entries = append(m.entries, s.entries[start:s.next]...)
	return best
}

// refill reads the next entries of the i-th open source, or closes it.
func (m *merger) refill(i int) error {
	s := m.open[i]
	for s.nextPage < s.endPage {
		s.run.readAhead(s.nextPage, false)
		if err := s.load(s.run, s.nextPage); err != nil {
			return err
		}
		s.nextPage, s.next, s.entries = s.nextPage+1, 0, s.readAll(s.entries)
		if m.firsts != nil {
			s.entries = slices.DeleteFunc(s.entries, m.drops)
		}
		if len(s.entries) > 0 {
			m.heads[i] = s.head().Key
			return nil
		}
	}
	m.open, m.heads = slices.Delete(m.open, i, i+1), slices.Delete(m.heads, i, i+1)
	return nil
}

// drops reports whether the shard no longer has an entry's record. It notes the lowest of the others.
func (m *merger) drops(e Entry) bool {
	first, exists := m.firsts[e.Stream]
	if !exists || e.Seq < first {
		return true
	}
	m.low = min(m.low, e.GlobalSeq)
	return false
}
