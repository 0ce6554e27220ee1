package store

import (
	"context"
	"errors"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/index"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// GetQuery selects the records with an id.
type GetQuery struct {
	Instrument record.Symbol // zero: every owned instrument
	ID         record.ID     // Value must not be 0
	FromSeq    uint64        // where the search starts in each instrument; 0: at the oldest record
	Limit      uint64        // records; 0: no limit
}

var errEnough = errors.New("limit reached")

// Get calls yield with the records that carry q.ID, several at a time, ordered by instrument and sequence number. The
// slice is valid only during the call. If yield fails, Get stops and returns that error. Get fails with CODE_NOT_OWNER
// or CODE_INVALID. If trimmed records may carry the id too, it yields all other matches and then fails with
// CODE_TRIMMED.
func (s *Shard) Get(ctx context.Context, q GetQuery, yield func([]record.Record) error) error {
	if q.ID.Value == 0 || q.ID.Kind < record.OrderID || q.ID.Kind > record.AccountID {
		return rpcerr.New(storagepb.Code_CODE_INVALID, "get: give an order, trade or account id above 0")
	}
	set := s.owned.Load()
	instruments := set.served()
	if q.Instrument != (record.Symbol{}) {
		in, err := s.findReadable(q.Instrument)
		if err != nil {
			return err
		}
		instruments = []*instrument{in}
	} else if i := slices.IndexFunc(set.stubs, func(m *sharddir.Manifest) bool { return q.FromSeq <= m.LastSeq && m.Trim.IDs.Has(q.ID) }); i >= 0 {
		instruments = append([]*instrument{releasedAs(set.stubs[i])}, instruments...)
	}
	s.metrics.gets.Add(1)
	ends := make([]uint64, len(instruments)) // the index will have the records up to there
	for i, in := range instruments {
		ends[i] = in.view.Load().lastSeq
	}
	c, err := s.indexer.cover()
	if err != nil {
		return err
	}
	defer c.Release()
	f := finders.Get().(*finder)
	defer f.release()
	f.shard, f.coverage = s, c
	g := &search{finder: f, ctx: ctx, id: q.ID, from: q.FromSeq, limit: q.Limit, yield: yield}
	for i, in := range instruments {
		if err := g.instrument(in, ends[i]); err != nil {
			if errors.Is(err, errEnough) {
				return g.left
			}
			return s.read(err)
		}
	}
	return g.left
}

type search struct {
	*finder
	ctx   context.Context
	id    record.ID
	from  uint64
	limit uint64 // 0: none
	found uint64
	yield func([]record.Record) error
	left  error // CODE_TRIMMED if trimmed records may carry the id

	next      uint64 // the first seq of the present instrument that is not searched yet
	isDamaged bool   // the index
}

// emit passes matching records to the caller, up to the limit.
func (g *search) emit(rs []record.Record) error {
	if err := g.ctx.Err(); err != nil {
		return err
	}
	if g.limit > 0 && g.found+uint64(len(rs)) >= g.limit {
		if err := g.yield(rs[:g.limit-g.found]); err != nil {
			return err
		}
		return errEnough
	}
	g.found += uint64(len(rs))
	return g.yield(rs)
}

// instrument searches a stream up to a seq. It reads what the index lacks, so it works while that is being built.
func (g *search) instrument(in *instrument, last uint64) error {
	g.next = max(g.from, 1)
	for {
		g.turnTo(in)
		if g.next <= g.v.trimmed() {
			g.skipTrimmed()
		}
		err := g.indexed(min(last, g.through(in)))
		if errors.Is(err, index.ErrDamaged) {
			g.shard.indexer.discard(g.resets, err)
			g.isDamaged, err = true, nil
		}
		if err == nil {
			err = g.unindexed(last)
		}
		if !errors.Is(err, errGone) {
			return err
		}
		if err := g.ctx.Err(); err != nil {
			return err
		}
	}
}

// skipTrimmed sets g.left if a trimmed record may carry the id.
func (g *search) skipTrimmed() {
	if g.left == nil && g.v.trim.IDs.Has(g.id) {
		g.left = g.in.trimmedError(g.v)
	}
	g.next = g.v.trimmed() + 1
}

// indexed follows the index up to a seq.
func (g *search) indexed(last uint64) error {
	if g.next > last || g.isDamaged {
		return nil
	}
	entries := within(g.in, 0)
	entries.Before, entries.OldestFirst = g.v.lastGlobalSeq+1, true
	if g.next > 1 {
		first, err := g.At(g.next)
		if first == nil {
			return err
		}
		entries.After = first.GlobalSeq - 1
	}
	g.entries.Open(g.Snapshot, finding.KeysOf(g.in.sym, g.id), entries)
	for g.entries.Next() {
		e := &g.entries.Entry
		if e.Seq < g.next || e.Seq > last {
			continue
		}
		r, err := g.recordOf(e)
		if r != nil {
			err = g.pass(g.window[e.Seq-g.window[0].Seq:][:1])
		}
		if err != nil {
			return err
		}
	}
	if g.entries.Err() == nil {
		g.next = last + 1
	}
	return g.entries.Err()
}

// unindexed reads all records up to a seq, but for the tables whose range of ids rules them out.
func (g *search) unindexed(last uint64) error {
	for g.next <= min(last, g.v.lastSeq) {
		if err := g.ctx.Err(); err != nil {
			return err
		}
		if g.next <= g.v.flushedSeq {
			t, mayHold := g.v.tables[g.v.tableOf(g.next)], false
			err := g.withTable(g.in, t, func(open *sstable.Table) error {
				ids := open.Info().IDs
				mayHold = ids.Has(g.id)
				return nil
			})
			if err != nil {
				return err
			}
			if !mayHold {
				g.next = t.meta.Last + 1
				continue
			}
		}
		if err := g.scan(min(last, g.v.endOfPart(g.next))); err != nil {
			return err
		}
	}
	return nil
}

// endOfPart returns the last seq of the table or the memtable that holds seq.
func (v *view) endOfPart(seq uint64) uint64 {
	if seq > v.flushedSeq {
		return v.lastSeq
	}
	return v.tables[v.tableOf(seq)].meta.Last
}

func (g *search) scan(last uint64) error {
	it := Iterator{shard: g.shard, in: g.in, next: g.next, to: last, left: math.MaxUint64}
	defer it.Close()
	for it.Next() {
		if err := g.pass(it.Records()); err != nil {
			return err
		}
	}
	if errors.Is(it.Err(), rpcerr.ErrTrimmed) {
		return errGone
	}
	return it.Err()
}

// pass emits those of some consecutive records that carry the id, and moves next past them.
func (g *search) pass(rs []record.Record) error {
	g.next = rs[len(rs)-1].Seq + 1
	for i := record.IndexID(rs, g.id); i >= 0; i = record.IndexID(rs, g.id) {
		if err := g.emit(rs[i : i+1]); err != nil {
			return err
		}
		rs = rs[i+1:]
	}
	return nil
}
