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
	entries []Entry
	firsts  map[uint32]uint64 // the first seq that is kept of each stream; nil if all entries are kept
	low     uint64            // the lowest global sequence number that is kept
}

// source reads one section of a run.
type source struct {
	Entry // the next one
	page
	i        int
	lastPage int64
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
	clear(m.sources)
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
	m.open, m.entries = m.open[:0], m.entries[:0]
	for i, r := range runs {
		section, s := &r.Sections[kind], &m.sources[i]
		if section.Pages == 0 {
			continue
		}
		r.readAhead(section.FirstPage, true)
		if err := s.load(r, section.FirstPage); err != nil {
			return err
		}
		s.i, s.lastPage = 0, section.FirstPage+section.Pages-1
		s.read(0, &s.Entry)
		m.open = append(m.open, s)
		m.raise(len(m.open) - 1)
	}
	var last Entry
	for len(m.open) > 0 {
		s := m.open[len(m.open)-1]
		if s.Entry != last && m.keeps(&s.Entry) {
			last, m.entries = s.Entry, append(m.entries, s.Entry)
		}
		if err := m.advance(s); err != nil {
			return err
		}
		if len(m.entries) == pendingEntries {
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

func (m *merger) keeps(e *Entry) bool {
	if m.firsts == nil {
		return true
	}
	first, exists := m.firsts[e.Stream]
	if !exists || e.Seq < first {
		return false
	}
	m.low = min(m.low, e.GlobalSeq)
	return true
}

// advance moves the last of the open sources to its next entry.
func (m *merger) advance(s *source) error {
	s.i++
	if s.i == s.count {
		if s.number == s.lastPage {
			m.open = m.open[:len(m.open)-1]
			return nil
		}
		s.run.readAhead(s.number+1, false)
		if err := s.load(s.run, s.number+1); err != nil {
			return err
		}
		s.i = 0
	}
	s.read(s.i, &s.Entry)
	m.raise(len(m.open) - 1)
	return nil
}

// raise moves the i-th open source towards the front, until the sources are in falling order again.
func (m *merger) raise(i int) {
	s := m.open[i]
	for ; i > 0 && m.open[i-1].isBefore(&s.Entry); i-- {
		m.open[i] = m.open[i-1]
	}
	m.open[i] = s
}
