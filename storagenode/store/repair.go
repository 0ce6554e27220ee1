package store

import (
	"cmp"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// ErrBeyondRepair means that the shard's records differ from those of the other members, so their copies cannot mend it.
var ErrBeyondRepair = errors.New("the other members' records do not fit this member's chain")

var errNoCopy = errors.New("no other member gives a good copy")

// Peer calls Salvage on another member. It must give up after a few seconds.
type Peer func(sym record.Symbol, from, to uint64) ([]record.Record, error)

const (
	// salvageRecordsMax bounds an answer of Salvage to 1 MiB.
	salvageRecordsMax = 8192
	// readRepairRest is how long reads of a table fail at once after its repair has failed.
	readRepairRest = time.Second
	// readRepairsMax bounds the repairs that a read waits for at one place. A disk may damage all that is written.
	readRepairsMax = 3
)

// Salvage returns the records in [from, to] for another member's repair, or a prefix of them: it stops at the first that
// it lacks or cannot read. The records may be wrong; see sstable.Salvager. It never waits for a repair, so members can
// repair each other at the same time.
func (s *Shard) Salvage(sym record.Symbol, from, to uint64) (out []record.Record) {
	in := s.owned.Load().bySymbol.get(sym)
	if in == nil || from == 0 || to < from {
		return nil
	}
	want := int(min(to-from+1, salvageRecordsMax))
	for {
		v := in.view.Load()
		if from > v.flushedSeq {
			return v.copyMemtable(from, want)
		}
		if len(v.tables) == 0 || from < v.tables[0].meta.First {
			return nil
		}
		t := v.tables[v.tableOf(from)]
		if out = t.copyIntact(from, want); len(out) > 0 || in.has(t) {
			return out
		}
	}
}

func (v *view) copyMemtable(from uint64, want int) (out []record.Record) {
	_ = v.mem.Each(0, func(rs []record.Record, _ []byte) error { // any error ends the prefix
		if rs[0].Seq < from {
			rs = rs[min(from-rs[0].Seq, uint64(len(rs))):]
		}
		if out = append(out, rs[:min(len(rs), want-len(out))]...); len(out) == want {
			return errEnough
		}
		return nil
	})
	return out
}

func (t *table) copyIntact(from uint64, want int) (out []record.Record) {
	file := t.salvage()
	defer file.Close()
	for from <= t.meta.Last && len(out) < want {
		rs := file.Page(from)
		if rs == nil {
			break
		}
		out, from = append(out, rs[:min(len(rs), want-len(out))]...), from+uint64(len(rs))
	}
	return out
}

func (t *table) salvage() *sstable.Salvager {
	return sstable.Salvage(t.cache.fs, t.path, t.sym, t.meta.First, t.meta.Last)
}

// Repair tries once to repair all noted damage. A file stays as it is until its replacement is complete and verified.
// Unless the error wraps ErrBeyondRepair, a later attempt may succeed. It needs Options.Peers.
func (s *Shard) Repair() (worst error) {
	for _, f := range s.faults.all() {
		if err := s.repair(f); worst == nil || errors.Is(err, ErrBeyondRepair) {
			worst = err
		}
	}
	return worst
}

func (s *Shard) repair(f fault) error {
	switch in, t := s.ownerOf(f.path); {
	case f.path == "":
		return fmt.Errorf("%w: %w", ErrBeyondRepair, f.err)
	case f.path == s.shardFile().path:
		return s.repairState(s.shardFile())
	case f.path == s.quietFile().path:
		return s.repairState(s.quietFile())
	case in != nil && f.path == s.manifestFile(in).path:
		return s.repairState(s.manifestFile(in))
	case t != nil:
		return s.repairTable(in, t, 0)
	}
	s.clearFault(f.path) // the file was trimmed, compacted or moved away
	return nil
}

// healed repairs t if a read of it has failed with err because of damage. It reports whether the reader should try again
// with the current view. t may be nil, and attempts counts the reader's earlier calls at the same place.
func (s *Shard) healed(in *instrument, t *table, err error, attempts int) bool {
	if t == nil || tablePathOf(err) != t.path || s.opts.Peers == nil || attempts >= readRepairsMax {
		return false
	}
	s.noteTable(in, t, err)
	if s.repairTable(in, t, readRepairRest) != nil {
		return false
	}
	s.metrics.corruptReads.Add(1)
	return true
}

// repairTable replaces t, unless that has happened. If an attempt has failed less than rest ago, it returns that error.
func (s *Shard) repairTable(in *instrument, t *table, rest time.Duration) error {
	in.dirMu.RLock()
	defer in.dirMu.RUnlock()
	in.replaceMu.Lock()
	defer in.replaceMu.Unlock()
	if !in.has(t) {
		return nil
	}
	if t.repairErr != nil && time.Since(t.repairFailed) < rest {
		return t.repairErr
	}
	if err := s.replaceTable(in, t); err != nil {
		t.repairErr, t.repairFailed = fmt.Errorf("repair of %s: %w", t.path, err), time.Now()
		return t.repairErr
	}
	s.opts.OnRepaired(s.nameOf(t.path))
	s.clearFault(t.path)
	s.work.compact(in) // a compaction or trim may have given up at t
	return nil
}

// replaceTable leaves out trimmed records, which the other members may have deleted. The caller holds replaceMu.
func (s *Shard) replaceTable(in *instrument, t *table) error {
	if err := s.writable(); err != nil {
		return err
	}
	v := in.view.Load()
	o := sstable.WriterOptions{Instrument: in.sym, FirstSeq: t.meta.First}
	if v.trimmed() >= t.meta.First {
		if err := s.flushInstrument(in); err != nil { // the manifest must have the trim
			return err
		}
	}
	switch i := slices.Index(v.tables, t); {
	case v.trimmed() >= t.meta.Last:
		err := s.deleteTrimmed(in)
		if errors.Is(err, record.ErrCorrupt) {
			s.noteDamage(err)
		}
		return err
	case v.trim != nil && v.trim.Seq+1 >= t.meta.First:
		o.FirstSeq, o.ChainBefore = v.trim.Seq+1, v.trim.Chain
	case i > 0:
		o.ChainBefore = v.tables[i-1].meta.Chain
	}
	path := s.fs.PathJoin(in.dir, sharddir.TableName(o.FirstSeq, t.meta.Last))
	if _, err := s.fs.Stat(path); err == nil && path != t.path { // a compacted table, which its last reader will delete
		return fmt.Errorf("%s is still in use", path)
	}
	meta, err := s.rebuild(in, t, o)
	if err != nil {
		return err
	}
	if err = s.installRebuilt(in, t, meta); noRoom(err) && path != t.path {
		_ = s.fs.Remove(path) // no manifest names it
	}
	return s.failUnlessFull(err)
}

// rebuild writes t's records from o.FirstSeq on into a new file. It first takes what t still has, and the rest from any
// peer. If the chain is then wrong, some source has given wrong records, so it prefers each peer in turn.
func (s *Shard) rebuild(in *instrument, t *table, o sstable.WriterOptions) (sharddir.Table, error) {
	peers, own := s.opts.Peers(), t.salvage()
	meta, err := s.writeRebuilt(in, t, o, own, slices.Clone(peers))
	own.Close()
	for i := 0; i < len(peers) && errors.Is(err, ErrBeyondRepair); i++ {
		meta, err = s.writeRebuilt(in, t, o, own, slices.Concat(peers[i:], peers[:i]))
	}
	if len(peers) == 0 && errors.Is(err, ErrBeyondRepair) {
		err = errNoCopy
	}
	return meta, err
}

// writeRebuilt gives the new file its name, which usually is t's, only if the records end with t's chain.
func (s *Shard) writeRebuilt(in *instrument, t *table, o sstable.WriterOptions, own *sstable.Salvager, peers []Peer) (sharddir.Table, error) {
	w, err := sstable.Create(s.fs, in.dir, sharddir.TableName(o.FirstSeq, t.meta.Last), o)
	if err != nil {
		return sharddir.Table{}, err
	}
	chain := o.ChainBefore
	var unknown error // of the first record that this build does not know
	for next := o.FirstSeq; next <= t.meta.Last && err == nil; {
		rs := own.Page(next)
		if s.work.isInterrupted() || in.movedTo.Load() != nil {
			err = errClosed
		} else if rs == nil {
			rs, err = borrow(peers, in.sym, next, t.meta.Last)
		}
		if unknown == nil {
			unknown = record.CheckRun(rs, in.sym, next)
		}
		chain, next = crc32.Update(chain, record.Castagnoli, record.SliceBytes(rs)), next+uint64(len(rs))
		err = cmp.Or(err, w.Append(rs))
	}
	if err == nil && chain != t.meta.Chain || errors.Is(err, record.ErrCorrupt) {
		err = ErrBeyondRepair
	}
	if err == nil { // the chain is right, so a later release wrote that record, and the index would lack its ids
		err = unknown
	}
	if err != nil {
		w.Abort()
		return sharddir.Table{}, err
	}
	info, err := w.Finish()
	return sharddir.TableOf(&info), s.failUnlessFull(err)
}

// borrow returns a prefix of the records in [from, to]. It moves the peer that has answered to the front, so that a
// silent one is not waited for again and again.
func borrow(peers []Peer, sym record.Symbol, from, to uint64) ([]record.Record, error) {
	why := ""
	for i, peer := range peers {
		rs, err := peer(sym, from, to)
		if err != nil {
			why += "; " + err.Error()
		} else if len(rs) > 0 {
			peers[0], peers[i] = peer, peers[0]
			return rs[:min(uint64(len(rs)), to-from+1)], nil
		}
	}
	return nil, fmt.Errorf("%w of seq %d%s", errNoCopy, from, why)
}

// installRebuilt replaces t, first in the manifest, then for readers. If the new table begins later, the trimmed tables
// before t go too. A file with t's name nearly always has t's bytes. If not, a crash before the manifest is written leaves a
// table that looks damaged, and is rebuilt from its own pages.
func (s *Shard) installRebuilt(in *instrument, t *table, meta sharddir.Table) error {
	in.diskMu.Lock()
	defer in.diskMu.Unlock()
	old := in.view.Load().tables
	to := slices.Index(old, t) + 1
	if meta.First != t.meta.First {
		return s.installTable(in, old[:to], meta, (*table).drop)
	}
	return s.installTable(in, old[to-1:to], meta, (*table).abandon)
}
