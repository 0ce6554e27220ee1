package store

import (
	"fmt"
	"math"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/durable"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// persistParallel is how many instruments Flush and Persist write in parallel. A file
// system commits concurrent fsyncs together.
const persistParallel = 8

// Flush makes everything that was applied before the call durable in tables,
// manifests and the file QUIET, and advances DurableIndex. On a full disk it fails with ENOSPC, and may be
// called again.
func (s *Shard) Flush() error {
	if err := s.writable(); err != nil {
		return err
	}
	defer s.Hurry()()
	index := s.applied.Load()
	set := s.owned.Load()
	if err := s.saveList(math.MaxUint64); err != nil {
		return err
	}
	cuts := make([]*cut, len(set.sorted))
	for i, in := range set.sorted {
		cuts[i] = &cut{in, in.view.Load()}
	}
	quiet, others := s.splitQuiet(set, cuts)
	var g errgroup.Group
	g.SetLimit(persistParallel)
	for _, c := range others {
		if c.v.index > c.in.durable.Load() {
			g.Go(func() error { return s.flushInstrument(c.in) })
		}
	}
	if err := g.Wait(); err != nil {
		return err
	}
	if _, err := s.saveQuiet(quiet); err != nil {
		return err
	}
	return s.checkpoint(index)
}

// checkpoint records in the file SHARD that the log is no longer needed up to index.
func (s *Shard) checkpoint(index uint64) error {
	s.stateMu.Lock()
	defer s.stateMu.Unlock()
	if index <= s.state.Covered {
		return nil
	}
	if err := s.writable(); err != nil {
		return err
	}
	return s.failUnlessFull(s.writeState(s.listIndex, index, s.owned.Load()))
}

// failUnlessFull poisons the shard because of err. A full disk is the exception: then
// the failed call has changed nothing and may be repeated.
func (s *Shard) failUnlessFull(err error) error {
	if err == nil || noRoom(err) {
		return err
	}
	s.fail(err)
	return s.writable()
}

func (s *Shard) flushInstrument(in *instrument) error {
	if err := s.saveList(in.since); err != nil {
		return err
	}
	in.diskMu.Lock()
	defer in.diskMu.Unlock()
	return s.flushLocked(in, in.capture())
}

// flushLocked makes v durable, unless it is already. v is a captured view of in. Every
// error except a full disk is fatal. The caller holds diskMu.
func (s *Shard) flushLocked(in *instrument, v *view) error {
	if in.gone || v.index <= in.disk.Index {
		return nil
	}
	if err := s.writable(); err != nil {
		return err
	}
	start := time.Now()
	t, err := s.flushTo(in, v)
	if err != nil {
		return s.failUnlessFull(fmt.Errorf("instrument %s: flush: %w", in.sym, err))
	}
	if t != nil {
		s.metrics.flushes.Add(1)
		s.metrics.flushNanos.Add(uint64(time.Since(start)))
		s.metrics.flushBytes.Add(uint64(t.meta.Size))
		s.installFlushed(in, t)
	}
	if from, to := compactionRange(in.view.Load().tables, s.opts.TableBytesMax); to > from || in.hasTrimmedTables() {
		s.work.compact(in)
	}
	return nil
}

// flushTo writes a table with the records of v that are in no table yet, if there are
// any, and then the manifest.
func (s *Shard) flushTo(in *instrument, v *view) (*table, error) {
	if !in.hasDir {
		if err := durable.MakeDir(s.fs, in.dir); err != nil {
			return nil, err
		}
		in.hasDir = true
	}
	metas := in.disk.Tables
	var t *table
	if v.lastSeq > in.disk.LastSeq {
		meta, err := writeTable(s, in.dir, in, v, in.disk.LastSeq, in.disk.Chain)
		if err != nil {
			return nil, err
		}
		t = s.cache.newTable(in.dir, in.sym, meta)
		metas = append(metas[:len(metas):len(metas)], meta)
	}
	err := s.writeManifest(in, v.manifest(in.sym, metas))
	if noRoom(err) && t != nil {
		_ = s.fs.Remove(t.path) // no manifest names it; the next attempt writes another
	}
	return t, err
}

// writeTable writes the records of v's memtable after sequence number from.
func writeTable(s *Shard, dir string, in *instrument, v *view, from uint64, chain uint32) (sharddir.Table, error) {
	w, err := sstable.Create(s.fs, dir, sharddir.TableName(from+1, v.lastSeq), sstable.WriterOptions{Instrument: in.sym, FirstSeq: from + 1, ChainBefore: chain})
	if err != nil {
		return sharddir.Table{}, err
	}
	pace := s.paceOfFlush()
	err = v.mem.Each(from, func(rs []record.Record, packed []byte) error {
		if err := w.AppendPacked(rs, packed); err != nil {
			return err
		}
		pace.wrote(len(rs) * record.Size)
		return nil
	})
	if err != nil {
		w.Abort()
		return sharddir.Table{}, err
	}
	info, err := w.Finish()
	if err != nil {
		return sharddir.Table{}, err
	}
	if info.ChainAfter != v.chain || info.LastSeq != v.lastSeq {
		return sharddir.Table{}, fmt.Errorf("table of seq %d to %d: %w: its chain is %08x, the writers' batches make %08x; records changed in memory",
			info.FirstSeq, info.LastSeq, record.ErrCorrupt, info.ChainAfter, v.chain)
	}
	return sharddir.TableOf(&info), nil
}

// writeManifest makes m the current manifest. The caller holds diskMu.
func (s *Shard) writeManifest(in *instrument, m *sharddir.Manifest) error {
	if _, err := m.Write(s.fs, in.dir); err != nil {
		return err
	}
	in.setDisk(m)
	return nil
}

// installFlushed publishes a view in which t replaces the batches that it was flushed from.
func (s *Shard) installFlushed(in *instrument, t *table) {
	in.mu.Lock()
	old := in.view.Load()
	next := old.withFlushed(t, t.meta.Last)
	in.publish(next)
	in.mu.Unlock()
	s.memBytes.Add(next.mem.Bytes() - old.mem.Bytes())
	s.work.madeRoom()
}
