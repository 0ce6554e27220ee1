package store

import (
	"cmp"
	"errors"
	"math"
	"sort"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
)

// trail leads backwards through one stream, to the records that may have an id. It takes small steps, so that a search can
// leave it as soon as other streams have newer records.
type trail struct {
	in     *instrument
	v      *view
	sought finding.Sought
	id     uint64
	before uint64 // a global sequence number; the trail may skip the records from there on

	// Invariant: the record at seq and all that follow on the trail have global sequence numbers up to bound.
	bound uint64 // 0 at the end
	seq   uint64 // 0 unless the last step has reached a record

	stage stage
	chain memtable.Chain
	rest  uint64 // the last seq in the tables that is not searched yet
	taken int    // of candidates
	count int
	// Of the last search in a table.
	candidates [8]uint64
}

type stage uint8

const (
	unbegun stage = iota
	inMemtable
	afterMemtable
	inTables
)

func newTrail(in *instrument, v *view, sought finding.Sought, id, before uint64) trail {
	return trail{in: in, v: v, sought: sought, id: id, before: before, bound: min(v.lastGlobalSeq, before-1)}
}

// step moves a trail to its next record, or only lowers its bound.
func (r *streamReader) step(t *trail) (err error) {
	t.seq = 0
	switch t.stage {
	case unbegun:
		t.stage = inMemtable
		if t.chain, err = t.v.mem.Chain(t.sought, t.id, t.v.lastSeq); err != nil {
			return err
		}
		t.stepInMemtable()
	case inMemtable:
		t.stepInMemtable()
	case afterMemtable:
		t.stage = inTables
		t.rest, err = r.lastBefore(t)
	case inTables:
		err = r.stepInTables(t)
	}
	return err
}

func (t *trail) stepInMemtable() {
	seq, globalSeq := t.chain.Next()
	for seq > t.v.lastSeq || globalSeq >= t.before {
		seq, globalSeq = t.chain.Next()
	}
	switch {
	case seq > t.v.trimmed():
		t.seq, t.bound = seq, globalSeq
	case t.v.flushedSeq <= t.v.trimmed():
		t.bound = 0
	default:
		t.stage, t.bound = afterMemtable, min(t.bound, cmp.Or(t.chain.Before, math.MaxUint64))
	}
}

// lastBefore returns a seq in the tables after which no record is below the trail's before.
func (r *streamReader) lastBefore(t *trail) (seq uint64, err error) {
	if t.before > cmp.Or(t.chain.Before, t.v.lastGlobalSeq) {
		return t.v.flushedSeq, nil
	}
	i := sort.Search(len(t.v.tables)-1, func(i int) (reaches bool) {
		err = cmp.Or(err, r.withTable(t.in, t.v.tables[i], func(open *sstable.Table) error {
			reaches = open.Info().LastGlobalSeq >= t.before
			return nil
		}))
		return reaches
	})
	if err != nil {
		return 0, err
	}
	err = r.withTable(t.in, t.v.tables[i], func(open *sstable.Table) (err error) {
		seq, err = open.SeqReaching(t.before)
		return err
	})
	return seq, err
}

func (r *streamReader) stepInTables(t *trail) error {
	next := t.rest
	if t.taken < t.count {
		next = t.candidates[t.taken]
	}
	if next <= t.v.trimmed() {
		t.bound = 0
		return nil
	}
	table, id := t.v.tables[t.v.tableOf(next)], finding.IndexID(t.sought, t.id)
	if t.taken == t.count && !table.mayHold(id) {
		t.rest = table.meta.First - 1
		return nil
	}
	return r.withTable(t.in, table, func(open *sstable.Table) error {
		if t.taken == t.count {
			found, rest, err := open.Candidates(id, t.rest, t.candidates[:0])
			if err != nil {
				return err
			}
			t.rest, t.taken, t.count, next = rest, 0, len(found), max(rest, table.meta.First)
		}
		if t.taken < t.count && t.candidates[t.taken] > t.v.trimmed() {
			t.seq, next = t.candidates[t.taken], t.candidates[t.taken]
			t.taken++
		}
		end, err := open.BlockEnd(next)
		t.bound = min(t.bound, end)
		return err
	})
}

// streamReader reads single records of any stream. It keeps the page or batch that it has read last.
type streamReader struct {
	shard *Shard
	work  int // pages and batches read, and tables consulted
	heals int

	in     *instrument
	v      *view
	window []record.Record // of in
	page   sstable.Page
	run    memtable.Cursor
}

// turnTo chooses the stream of At.
func (r *streamReader) turnTo(t *trail) {
	if r.in != t.in {
		r.in, r.v, r.window = t.in, t.v, nil
	}
}

// At implements finding.Records. It fails with errGone if the view is outdated.
func (r *streamReader) At(seq uint64) (*record.Record, error) {
	if seq <= r.v.trimmed() || seq > r.v.lastSeq {
		return nil, nil
	}
	if isAtHand := len(r.window) > 0 && seq-r.window[0].Seq < uint64(len(r.window)); !isAtHand {
		if err := r.load(seq); err != nil {
			r.window = nil
			return nil, err
		}
	}
	return &r.window[seq-r.window[0].Seq], nil
}

func (r *streamReader) load(seq uint64) (err error) {
	if seq <= r.v.flushedSeq {
		return r.withTable(r.in, r.v.tables[r.v.tableOf(seq)], func(open *sstable.Table) error {
			r.window, err = open.PageOf(seq, &r.page)
			return err
		})
	}
	r.work++
	run := r.v.mem.RunOf(seq)
	if run == nil {
		r.window = r.v.mem.OpenBatchOf(seq)
		return nil
	}
	r.run.Close()
	r.run = run.Cursor()
	r.window, err = r.run.Around(seq)
	return err
}

// withTable calls use with an open table. If that meets damage and a repair succeeds, it returns errGone.
func (r *streamReader) withTable(in *instrument, t *table, use func(*sstable.Table) error) error {
	r.work++
	open, err := t.pin()
	if err == nil {
		err = use(open)
		t.unpin()
	}
	if err == nil || errors.Is(err, errGone) || !r.shard.healed(in, t, err, r.heals) {
		return err
	}
	r.heals++
	return errGone
}
