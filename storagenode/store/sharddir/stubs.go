package sharddir

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/record"
)

// StubsMax is the maximum number of stubs of a shard.
const StubsMax = 1 << 18

// Stubs are the last manifests of ended streams that were taken off a shard's list, sorted by name. A stub tells
// readers where the records are, and the stream continues from it if the name is put on the list again. Neither the
// slice nor a stub is ever changed.
type Stubs []*Manifest

// NewStub returns the stub of a stream that t trims up to its last record. Errors wrap record.ErrCorrupt or record.ErrVersion.
func NewStub(t Trim, last record.Record) (*Manifest, error) {
	m := &Manifest{
		Instrument: last.Instrument, LastSeq: last.Seq, LastGlobalSeq: last.GlobalSeq, FirstTime: t.First.Time, LastTime: last.Time,
		Chain: t.Chain, LastRecord: &last, Trim: &t,
	}
	return m, m.check()
}

// Find returns the stub of an instrument, or nil.
func (s Stubs) Find(sym record.Symbol) *Manifest {
	i, found := slices.BinarySearchFunc(s, sym, func(m *Manifest, sym record.Symbol) int { return m.Instrument.Compare(sym) })
	if !found {
		return nil
	}
	return s[i]
}

// Resume returns the state with which an instrument is put on the list at a Raft index, or nil if it has no stub.
func (s Stubs) Resume(sym record.Symbol, index uint64) *Manifest {
	stub := s.Find(sym)
	if stub == nil {
		return nil
	}
	m := *stub
	m.Index = index
	return &m
}

// With returns s and newer, whose stubs replace those of the same name.
func (s Stubs) With(newer []*Manifest) Stubs {
	if len(newer) == 0 {
		return s
	}
	all := slices.Concat(newer, s)
	slices.SortStableFunc(all, func(a, b *Manifest) int { return a.Instrument.Compare(b.Instrument) })
	return slices.CompactFunc(all, func(a, b *Manifest) bool { return a.Instrument == b.Instrument })
}

// Append appends the stubs to b as a list; see Quiet.
func (s Stubs) Append(b []byte) []byte { return new(StubList).append(b, s) }

// pieceStubs is the mean number of stubs that are compressed together.
const pieceStubs = 128

// StubList remembers the list that was last appended, in pieces that are compressed one by one. So a release or a
// snapshot compresses only the pieces with new stubs, however old the shard is. It is safe for concurrent use;
// nil remembers nothing.
type StubList struct {
	mu     sync.Mutex
	pieces map[*Manifest]piece // by their first stub
}

type piece struct {
	stubs      Stubs
	compressed []byte
}

func (l *StubList) append(b []byte, s Stubs) []byte {
	if l == nil {
		l = new(StubList)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	var out bytes.Buffer
	w, pieces := newListWriter(&out), make(map[*Manifest]piece, len(l.pieces))
	for len(s) > 0 {
		stubs := s.firstPiece()
		p := l.pieces[stubs[0]]
		if !slices.Equal(p.stubs, stubs) {
			writeEntries(w, len(stubs), func(i int) Quiet { return Quiet{Manifest: stubs[i]} })
			_ = w.Flush() // it ends at a byte, so another piece may follow
			p.compressed = bytes.Clone(out.Bytes())
			out.Reset()
			w.Reset(&out)
		}
		pieces[stubs[0]], b, s = piece{stubs, p.compressed}, append(b, p.compressed...), s[len(stubs):]
	}
	_ = w.Close()
	l.pieces = pieces
	return append(b, out.Bytes()...)
}

// firstPiece cuts by the names alone, so that a new stub changes no piece but its own.
func (s Stubs) firstPiece() Stubs {
	for i, stub := range s {
		if crc32.Checksum(stub.Instrument[:], record.Castagnoli)%pieceStubs == 0 {
			return s[:i+1]
		}
	}
	return s
}

// ParseStubs is the inverse of Append. Errors wrap record.ErrCorrupt or record.ErrVersion.
func ParseStubs(b []byte) (stubs Stubs, err error) {
	list, err := parseList(b, StubsMax)
	for _, q := range list {
		if q.Trim == nil || len(q.Records) > 0 {
			return nil, fmt.Errorf("%w: the stub of %s is not trimmed", record.ErrCorrupt, q.Instrument)
		}
		stubs = append(stubs, q.Manifest)
	}
	return stubs, err
}
