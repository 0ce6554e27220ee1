package store

import (
	"errors"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/index"
	"github.com/countinghouse/countinghouse/storagenode/store/memtable"
)

// streamReader reads single records of any stream. It keeps the page or batch that it has read last.
type streamReader struct {
	shard *Shard
	work  int // pages and batches read
	heals int

	in     *instrument
	v      *view
	window []record.Record // of in
	page   sstable.Page
	run    memtable.Cursor
}

// turnTo chooses the stream of At, as it is now.
func (r *streamReader) turnTo(in *instrument) {
	if r.in != in {
		r.in, r.window = in, nil
	}
	r.v = in.view.Load()
}

// recordOf returns the record of an entry, or nil if it is trimmed, of another stream, or was lost in a crash.
func (r *streamReader) recordOf(e *index.Entry) (*record.Record, error) {
	if e.Stream != r.in.indexing.number[0] {
		return nil, nil
	}
	found, err := r.At(e.Seq)
	if found == nil || found.GlobalSeq != e.GlobalSeq {
		return nil, err
	}
	return found, nil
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
