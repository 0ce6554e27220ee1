package store

import (
	"errors"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

const (
	// compactionTables is how many neighbouring tables of one tier, or of lower tiers,
	// trigger a compaction.
	compactionTables = 8
	// compactionTierBytes is the maximum size of the records, uncompressed, in a table of
	// tier 0. Each further tier is compactionTables times as large.
	compactionTierBytes = 1 << 20
	// Once an instrument has manyTables tables, compactions write tables manyTimesBytes times as large, so that all of
	// them still fit in one manifest.
	manyTables     = 4096
	manyTimesBytes = 16
)

// compactionRange returns the next tables to compact, from … to−1, or 0, 0 if there are
// none. Lower tiers go first. A record is rewritten about once per tier, so about
// log8(TableBytesMax / 1 MiB) times. A table of more than TableBytesMax/2 is not
// rewritten at all. An instrument has fewer than compactionTables tables of each tier,
// besides the full ones.
func compactionRange(tables []*table, bytesMax int64) (from, to int) {
	if len(tables) >= manyTables {
		bytesMax *= manyTimesBytes
	}
	for tier := int64(compactionTierBytes); ; tier = min(tier*compactionTables, bytesMax/2) {
		if from, to := compactionRangeTier(tables, tier, bytesMax); to > from {
			return from, to
		}
		if tier >= bytesMax/2 {
			return 0, 0
		}
	}
}

// compactionRangeTier returns the first run of at least compactionTables neighbouring
// tables that each hold at most tier bytes of records. It ends the run before the sum
// exceeds bytesMax.
func compactionRangeTier(tables []*table, tier, bytesMax int64) (from, to int) {
	for from < len(tables) {
		for to = from; to < len(tables) && tables[to].meta.RecordBytes() <= tier; to++ {
		}
		if to-from >= compactionTables {
			var sum int64
			for i := from; i < to; i++ {
				if sum += tables[i].meta.RecordBytes(); sum > bytesMax {
					to = i
				}
			}
			if to-from >= 2 {
				return from, to
			}
		}
		from = to + 1
	}
	return 0, 0
}

// compactInstrument compacts the instrument's tables until compactionRange finds none.
func (s *Shard) compactInstrument(in *instrument) {
	for s.writable() == nil && !s.work.stopped() && s.compactNext(in) {
	}
}

// compactNext reports whether it has compacted tables. Those that it picks stay neighbours while flushes add more.
func (s *Shard) compactNext(in *instrument) bool {
	in.replaceMu.Lock()
	defer in.replaceMu.Unlock()
	v := in.view.Load()
	from, to := compactionRange(v.tables, s.opts.TableBytesMax)
	parts := slices.Clone(v.tables[from:to])
	// With manyTables, keeping the manifest within its limit matters more than the room.
	if to == from || !s.hasRoomToCompact(parts) && len(v.tables) < manyTables {
		return false
	}
	meta, err := s.compactTables(in, parts)
	if err == nil {
		if err = s.installCompacted(in, parts, meta); noRoom(err) {
			_ = s.fs.Remove(s.fs.PathJoin(in.dir, meta.Name())) // no manifest names it
		}
	}
	switch {
	case s.outlasts(err), noRoom(err):
		s.gaveUp(err) // the parts stay until a repair or the next flush triggers a compaction
	case err != nil && !errors.Is(err, errClosed):
		s.fail(fmt.Errorf("instrument %s: compaction: %w", in.sym, err))
	}
	return err == nil
}

// hasRoomToCompact reports whether a copy of the parts leaves the memtables their half of the free space. A compaction
// may free nothing, because the last snapshot keeps the parts.
func (s *Shard) hasRoomToCompact(parts []*table) bool {
	var bytes int64
	for _, t := range parts {
		bytes += t.meta.Size
	}
	return s.hasRoomFor(bytes)
}

// hasRoomFor reports whether a new file leaves the memtables their half of the free space.
func (s *Shard) hasRoomFor(bytes int64) bool {
	free := s.opts.Disk.FreeBytes()
	return !s.opts.Disk.Full() && (free == 0 || uint64(bytes) <= free/2)
}

func (s *Shard) compactTables(in *instrument, parts []*table) (sharddir.Table, error) {
	first, last := parts[0].meta.First, parts[len(parts)-1].meta.Last
	var w *sstable.Writer
	pace := s.paceOfCompaction()
	for _, t := range parts {
		if err := s.compactPart(in, t, &w, first, last, pace); err != nil {
			if w != nil {
				w.Abort()
			}
			return sharddir.Table{}, err
		}
	}
	info, err := w.Finish()
	if err != nil {
		return sharddir.Table{}, err
	}
	if want := parts[len(parts)-1].meta.Chain; info.ChainAfter != want {
		return sharddir.Table{}, fmt.Errorf("compacted table of seq %d to %d: %w: its chain is %08x, its parts end with %08x", first, last, record.ErrCorrupt, info.ChainAfter, want)
	}
	s.metrics.compactions.Add(1)
	s.metrics.compactionBytes.Add(uint64(info.Size))
	return sharddir.TableOf(&info), nil
}

// compactPart copies the blocks of one part. For the first part it creates the new table.
func (s *Shard) compactPart(in *instrument, t *table, w **sstable.Writer, first, last uint64, pace *pace) error {
	open, err := t.pin()
	if err != nil {
		return err
	}
	defer t.unpin()
	if *w == nil {
		o := sstable.WriterOptions{Instrument: in.sym, FirstSeq: first, ChainBefore: open.Info().ChainBefore}
		if *w, err = sstable.Create(s.fs, in.dir, sharddir.TableName(first, last), o); err != nil {
			return err
		}
	}
	var buf sstable.Buffer
	for next := t.meta.First; next <= t.meta.Last; {
		if s.work.stopped() || in.movedTo.Load() != nil {
			return errClosed
		}
		rs, err := open.Read(next, t.meta.Last, &buf)
		if err != nil {
			return err
		}
		if err := record.CheckRun(rs, in.sym, next); err != nil { // the new table's index would lack a later release's ids
			return fmt.Errorf("table %s: %w", t.path, err)
		}
		next += uint64(len(rs))
		if err := (*w).Append(rs); err != nil {
			return err
		}
		pace.wrote(len(rs) * record.Size)
	}
	return nil
}

func (s *Shard) installCompacted(in *instrument, parts []*table, meta sharddir.Table) error {
	in.diskMu.Lock()
	defer in.diskMu.Unlock()
	return s.installTable(in, parts, meta, (*table).drop)
}

// installTable replaces the parts by the new table, first in the manifest, then for readers. Then it releases the parts.
// The caller holds replaceMu and diskMu.
func (s *Shard) installTable(in *instrument, parts []*table, meta sharddir.Table, release func(*table)) error {
	v := in.view.Load() // its tables change only under diskMu
	from := slices.Index(v.tables, parts[0])
	to := from + len(parts)
	m := *in.disk
	m.Tables = slices.Concat(m.Tables[:from], []sharddir.Table{meta}, m.Tables[to:])
	if err := s.writeManifest(in, &m); err != nil {
		return err
	}
	in.mu.Lock()
	in.publish(in.view.Load().withCompacted(s.cache.newTable(in.dir, in.sym, meta), from, to))
	in.mu.Unlock()
	for _, t := range parts {
		release(t)
	}
	return nil
}

// gaveUp counts an abandoned compaction, and notes the damage if that was the reason.
func (s *Shard) gaveUp(err error) {
	s.metrics.compactionFailures.Add(1)
	if errors.Is(err, record.ErrCorrupt) {
		s.noteDamage(err)
	}
}
