package store

import (
	"slices"
	"sort"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// view is an instrument's whole state at one moment. It never changes once it is published, so readers load it once and
// need no lock.
//
// Invariant: tables and mem hold every record from trimmed()+1 to lastSeq exactly once, in this order. The
// tables may also begin with trimmed records, which readers must skip.
type view struct {
	epoch         uint64
	index         uint64 // Raft index of the last entry that changed the instrument
	lastSeq       uint64
	lastGlobalSeq uint64
	firstTime     int64
	lastTime      int64
	chain         uint32
	lastRecord    *record.Record // nil when lastSeq is 0
	trim          *sharddir.Trim // nil if nothing was trimmed

	flushedSeq   uint64 // the last record that was written to a table; the memtable has the others
	flushedChain uint32 // up to flushedSeq

	tables []*table
	mem    memtable.Memtable
}

// trimmed returns the last trimmed sequence number, or 0.
func (v *view) trimmed() uint64 {
	if v.trim == nil {
		return 0
	}
	return v.trim.Seq
}

// copyOf returns the stream's first or last record, which are kept even when trimmed, or nil for any other seq. v.trim
// must not be nil.
func (v *view) copyOf(seq uint64) *record.Record {
	switch seq {
	case 1:
		return &v.trim.First
	case v.lastSeq:
		return v.lastRecord
	}
	return nil
}

// tableOf returns the position of the table that holds seq. There must be one.
func (v *view) tableOf(seq uint64) int {
	return sort.Search(len(v.tables), func(i int) bool { return v.tables[i].meta.Last >= seq })
}

// manifest returns v as a manifest with the given tables, which must hold all of v's
// records.
func (v *view) manifest(sym record.Symbol, tables []sharddir.Table) *sharddir.Manifest {
	return &sharddir.Manifest{
		Instrument: sym, Index: v.index, Epoch: v.epoch, LastSeq: v.lastSeq, LastGlobalSeq: v.lastGlobalSeq,
		FirstTime: v.firstTime, LastTime: v.lastTime, Chain: v.chain, LastRecord: v.lastRecord, Trim: v.trim, Tables: tables,
	}
}

func viewOf(m *sharddir.Manifest, tables []*table) *view {
	return &view{
		epoch: m.Epoch, index: m.Index, lastSeq: m.LastSeq, lastGlobalSeq: m.LastGlobalSeq,
		firstTime: m.FirstTime, lastTime: m.LastTime, chain: m.Chain, lastRecord: m.LastRecord, trim: m.Trim,
		flushedSeq: m.LastSeq, flushedChain: m.Chain, tables: tables,
	}
}

// withFlushed returns the view after its first runs, up to sequence number last, were
// written to the table t.
func (v *view) withFlushed(t *table, last uint64) *view {
	next := *v
	next.tables = append(slices.Clip(v.tables), t)
	next.flushedSeq, next.flushedChain = t.meta.Last, t.meta.Chain
	next.mem = v.mem.After(last)
	if next.lastRecord != nil && next.mem.Bytes() == 0 {
		last := *next.lastRecord // a copy, so that its batch can be freed
		next.lastRecord = &last
	}
	return &next
}

// withCompacted returns the view with t in place of the tables from … to−1.
func (v *view) withCompacted(t *table, from, to int) *view {
	next := *v
	next.tables = slices.Concat(v.tables[:from], []*table{t}, v.tables[to:])
	return &next
}
