package store

import (
	"sync"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// trimList has the trims of all served and released streams, so that a search need not visit each stream.
type trimList struct {
	set   *ownedSet
	trims []*sharddir.Trim
	union sharddir.Trim // the highest GlobalSeq and MaxTime, and all IDs
}

// trimCache keeps the trimList between two trims.
type trimCache struct {
	// mu is held while a trim is applied, and list is nil meanwhile. So whoever has seen a trim finds it in the list.
	mu   sync.Mutex
	list atomic.Pointer[trimList]
}

// changing must be called before trims are applied, and its result afterwards.
func (c *trimCache) changing() (done func()) {
	c.mu.Lock()
	c.list.Store(nil)
	return c.mu.Unlock
}

func (c *trimCache) of(set *ownedSet) *trimList {
	if l := c.list.Load(); l != nil && l.set == set {
		return l
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	l := &trimList{set: set}
	for _, in := range set.served() {
		l.add(in.view.Load().trim)
	}
	for _, stub := range set.stubs {
		l.add(stub.Trim)
	}
	c.list.Store(l)
	return l
}

func (l *trimList) add(t *sharddir.Trim) {
	if t == nil {
		return
	}
	if len(l.trims) == 0 {
		l.union.MaxTime = t.MaxTime
	}
	l.trims = append(l.trims, t)
	l.union.GlobalSeq, l.union.MaxTime = max(l.union.GlobalSeq, t.GlobalSeq), max(l.union.MaxTime, t.MaxTime)
	l.union.IDs.Include(t.IDs)
}

// noteTrims says where trimmed records may be wanted. It must be called after the search.
func (s *Shard) noteTrims(out *storagepb.Findings, set *ownedSet, q *finding.Query) {
	if q.Instrument != (record.Symbol{}) {
		noteTrim(out, q, set.trimOf(q.Instrument))
		noteTrim(out, q, set.trimOf(accountStream))
		return
	}
	l := s.trims.of(set)
	if l.union.GlobalSeq <= out.Floor || !mayHaveWanted(&l.union, q) {
		return
	}
	for _, t := range l.trims {
		noteTrim(out, q, t)
	}
}

// trimOf returns the trim of a served or released stream, or nil.
func (o *ownedSet) trimOf(sym record.Symbol) *sharddir.Trim {
	if in := o.bySymbol.get(sym); in != nil && !o.moves.arriving[sym] && !IsReserved(sym) {
		return in.view.Load().trim
	}
	if stub := o.stubs.Find(sym); stub != nil {
		return stub.Trim
	}
	return nil
}

func mayHaveWanted(t *sharddir.Trim, q *finding.Query) bool {
	if t.GlobalSeq <= q.After || t.MaxTime < q.Times.First {
		return false
	}
	id, hasID := q.RecordID()
	return !hasID || t.IDs.Has(id)
}

func noteTrim(out *storagepb.Findings, q *finding.Query, t *sharddir.Trim) {
	if t == nil || !mayHaveWanted(t, q) || !q.Covers(t.First.Instrument) {
		return
	}
	out.TrimmedTime = max(out.TrimmedTime, t.MaxTime)
	if t.GlobalSeq > out.TrimmedGlobalSeq {
		out.TrimmedGlobalSeq, out.TrimmedWhere = t.GlobalSeq, t.Where
	}
}
