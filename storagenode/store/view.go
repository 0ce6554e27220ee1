package store

import (
	"math"
	"slices"
	"sort"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// view is an instrument's whole state at one moment. It never changes once it is published, so readers load it once and
// need no lock.
//
// Invariant: tables, runs and open hold every record from trimmed()+1 to lastSeq exactly once, in this order. The
// tables may also begin with trimmed records, which readers must skip.
type view struct {
	epoch      uint64
	index      uint64 // Raft index of the last entry that changed the instrument
	lastSeq    uint64
	lastGlobal uint64
	firstTime  int64
	lastTime   int64
	chain      uint32
	lastRecord *record.Record // nil when lastSeq is 0
	trim       *sharddir.Trim // nil if nothing was trimmed

	flushedSeq   uint64 // the last record that was written to a table; the memtable has the others
	flushedChain uint32 // up to flushedSeq

	tables      []*table
	runs        []*run
	open        [][]record.Record // batches that are in no run yet
	openRecords int
	memBytes    int64 // of the batches in runs and open
}

// runRecords is the number of records at which open batches are closed into a run.
const runRecords = sstable.BlockRecords

// batchOverhead is about what a batch needs in memory besides its bytes.
const batchOverhead = 64

// run is a closed part of the memtable: it gets no more batches.
type run struct {
	first, last uint64
	batches     [][]record.Record
	index       atomic.Pointer[runIndex]
}

// runIndex is built when a run is first searched. A run that is flushed before that
// costs nothing.
type runIndex struct {
	ranges           [record.AccountID]idRange // by record.IDKind − 1
	ids              *sstable.Bloom
	minTime, maxTime int64
}

// idRange is the smallest and the largest id of one kind. If there are none, it
// contains nothing.
type idRange struct{ min, max uint64 }

// has reports whether the run may hold id; false is certain. Ids rise with time, so
// most ids that are searched for are below the range of a run in memory. Checking the
// range first saves the cache misses of the Bloom filter.
func (x *runIndex) has(id record.ID) bool {
	r := &x.ranges[id.Kind-1]
	return id.Value >= r.min && id.Value <= r.max && x.ids.Has(id)
}

func (x *runIndex) add(id record.ID) {
	r := &x.ranges[id.Kind-1]
	r.min, r.max = min(r.min, id.Value), max(r.max, id.Value)
	x.ids.Add(id)
}

func (r *run) indexed() *runIndex {
	if x := r.index.Load(); x != nil {
		return x
	}
	x := makeRunIndex(r.batches)
	r.index.CompareAndSwap(nil, x) // concurrent callers build the same index
	return x
}

func makeRunIndex(batches [][]record.Record) *runIndex {
	var ids [record.MaxIDs]record.ID
	n := 0
	for _, rs := range batches {
		for i := range rs {
			n += rs[i].IDs(&ids)
		}
	}
	x := &runIndex{ids: sstable.NewBloom(n), minTime: batches[0][0].Time, maxTime: batches[0][0].Time}
	for i := range x.ranges {
		x.ranges[i].min = math.MaxUint64
	}
	for _, rs := range batches {
		for i := range rs {
			x.minTime, x.maxTime = min(x.minTime, rs[i].Time), max(x.maxTime, rs[i].Time)
			for _, id := range ids[:rs[i].IDs(&ids)] {
				x.add(id)
			}
		}
	}
	return x
}

// seal returns the view with its open batches closed into a run.
func (v *view) seal() *view {
	if len(v.open) == 0 {
		return v
	}
	next := *v
	next.runs = append(v.runs, newRun(v.open)) // the spare capacity is invisible to earlier views
	next.open, next.openRecords = nil, 0
	return &next
}

func newRun(batches [][]record.Record) *run {
	return &run{first: batches[0][0].Seq, last: lastSeqOf(batches[len(batches)-1]), batches: batches}
}

func lastSeqOf(rs []record.Record) uint64 { return rs[len(rs)-1].Seq }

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

// runOf returns the run that holds seq, or nil if seq is in an open batch. seq must be
// in the memtable.
func (v *view) runOf(seq uint64) *run {
	i := sort.Search(len(v.runs), func(i int) bool { return v.runs[i].last >= seq })
	if i == len(v.runs) {
		return nil
	}
	return v.runs[i]
}

func batchOf(batches [][]record.Record, seq uint64) int {
	return sort.Search(len(batches), func(i int) bool { return lastSeqOf(batches[i]) >= seq })
}

// manifest returns v as a manifest with the given tables, which must hold all of v's
// records.
func (v *view) manifest(sym record.Symbol, tables []sharddir.Table) *sharddir.Manifest {
	return &sharddir.Manifest{
		Instrument: sym, Index: v.index, Epoch: v.epoch, LastSeq: v.lastSeq, LastGlobalSeq: v.lastGlobal,
		FirstTime: v.firstTime, LastTime: v.lastTime, Chain: v.chain, LastRecord: v.lastRecord, Trim: v.trim, Tables: tables,
	}
}

func viewOf(m *sharddir.Manifest, tables []*table) *view {
	return &view{
		epoch: m.Epoch, index: m.Index, lastSeq: m.LastSeq, lastGlobal: m.LastGlobalSeq,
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
	done := sort.Search(len(v.runs), func(i int) bool { return v.runs[i].last > last })
	for _, r := range v.runs[:done] {
		next.memBytes -= r.bytes()
	}
	next.runs = slices.Clone(v.runs[done:]) // the flushed runs can be freed
	if next.lastRecord != nil && len(next.runs) == 0 && len(next.open) == 0 {
		last := *next.lastRecord // the rest of its batch can be freed
		next.lastRecord = &last
	}
	return &next
}

// bytes returns the run's share of memBytes.
func (r *run) bytes() int64 {
	return int64(r.last-r.first+1)*record.Size + int64(len(r.batches))*(record.BatchHeaderSize+batchOverhead)
}

// withCompacted returns the view with t in place of the tables from … to−1.
func (v *view) withCompacted(t *table, from, to int) *view {
	next := *v
	next.tables = slices.Concat(v.tables[:from], []*table{t}, v.tables[to:])
	return &next
}
