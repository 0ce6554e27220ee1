package store

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// Verify checks an open shard as sharddir.Verify checks a directory: its live tables,
// manifests and memtables. It calls progress, if that is not nil, after each block.
func (s *Shard) Verify(ctx context.Context, report func(sharddir.Finding), progress func(sharddir.Summary)) (sharddir.Summary, error) {
	c := &sharddir.Checker{
		FS: s.fs,
		Report: func(f sharddir.Finding) {
			path := f.File
			if s.fs.PathDir(s.fs.PathDir(path)) == s.path("") { // an instrument's directory stands for its memtable
				path = ""
			}
			s.noteFault(path, fmt.Errorf("%s at offset %d: %w: %s", f.File, f.Offset, record.ErrCorrupt, f.What))
			report(f)
		},
		Progress: func(sum sharddir.Summary) error {
			if progress != nil {
				progress(sum)
			}
			return ctx.Err()
		},
	}
	for _, in := range s.owned.Load().sorted {
		if err := in.verify(c); err != nil {
			return c.Summary, err
		}
	}
	_, err := c.Quiet(s.dir)
	return c.Summary, err
}

// verify checks the instrument's manifest, its tables and its batches in memory. It reopens the files.
func (in *instrument) verify(c *sharddir.Checker) error {
	in.dirMu.RLock()
	defer in.dirMu.RUnlock()
	in.diskMu.Lock()
	if in.durable.Load() > in.since {
		if err := c.Manifest(in.dir, in.sym); err != nil {
			in.diskMu.Unlock()
			return err
		}
	}
	v := in.capture()
	in.diskMu.Unlock()
	s := &sharddir.Stream{Instrument: in.sym, Trim: v.trim}
	for i := 0; i < len(v.tables); i++ {
		t := v.tables[i]
		if !t.hold() { // compacted or trimmed meanwhile: continue with the current tables
			v = in.capture()
			if i = v.tableOf(s.Next); i == len(v.tables) || v.tables[i].meta.First != s.Next {
				i, s = 0, &sharddir.Stream{Instrument: in.sym, Trim: v.trim}
			}
			i--
			continue
		}
		err := c.Table(t.path, s, &t.meta)
		t.drop()
		if err != nil {
			return err
		}
	}
	return in.verifyMemtable(c, v, v.flushedChain)
}

func (in *instrument) verifyMemtable(c *sharddir.Checker, v *view, chain uint32) error {
	err := v.mem.Each(0, func(rs []record.Record, _ []byte) error {
		chain = crc32.Update(chain, record.Castagnoli, record.SliceBytes(rs))
		return c.CheckedOf(in.sym, len(rs))
	})
	if errors.Is(err, record.ErrCorrupt) {
		c.Found(in.dir, 0, "%v", err)
		return nil
	}
	if err != nil {
		return err
	}
	if chain != v.chain {
		c.Found(in.dir, 0, "instrument %s: records in memory up to seq %d have chain %08x, the writers' batches make %08x: restart the process, the log has them", in.sym, v.lastSeq, chain, v.chain)
	}
	return nil
}
