package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/sstable"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// ended is the streams that may stay in the lake: those that are delisted in its newest checkpoint. An exchange starts
// from that checkpoint, so their shard needs only a stub. For a foreign engine, see readDelisted.
type ended struct {
	globalSeq uint64                   // of the checkpoint
	lastSeqs  map[record.Symbol]uint64 // nil until it is read
	fitting   map[record.Symbol]bool   // those that are restored all the same, if a pattern matches them
}

func errOwner(sym record.Symbol) error {
	return fmt.Errorf("%s: %w: give it to a shard, and name it in the shard map", sym, ErrOwner)
}

// leaveInLake returns the state of a stream that no shard takes, or ErrOwner unless it has ended.
func (r *run) leaveInLake(ctx context.Context, sym record.Symbol) (*stream, error) {
	if err := r.readEnded(ctx); err != nil {
		return nil, err
	}
	if r.ended.lastSeqs[sym] == 0 {
		if s := r.Client.ShardOf(sym.String()); s != nil {
			return nil, fmt.Errorf("%s: %w, although the shard map gives it to %s: run \"countinghouse assign\" first", sym, ErrOwner, s.Name)
		}
		return nil, errOwner(sym)
	}
	return &stream{stays: true, endsAt: r.ended.lastSeqs[sym]}, nil
}

func (r *run) readEnded(ctx context.Context) error {
	if r.ended.lastSeqs != nil {
		return nil
	}
	r.ended.lastSeqs = make(map[record.Symbol]uint64)
	if (r.Shard == "" || r.Fence) && r.Cut.GlobalSeq < r.contents.Through {
		return nil // going back in time needs a new lake, which is filled from the shards
	}
	globalSeqs, err := r.Lake.Checkpoints(ctx)
	if err != nil {
		return err
	}
	for _, globalSeq := range globalSeqs {
		if globalSeq > r.contents.Through || globalSeq > r.Cut.GlobalSeq && !r.gap {
			continue
		}
		content, err := r.Lake.Get(ctx, r.Lake.CheckpointPath(globalSeq))
		if err != nil {
			return err
		}
		_, s, err := checkpoint.Parse(content, globalSeq)
		if errors.Is(err, record.ErrCorrupt) || err == nil && r.history.Check("", lineage.Name(s.History), globalSeq) != nil {
			continue
		}
		if err != nil {
			return err
		}
		for sym, f := range s.Former {
			r.ended.lastSeqs[sym] = f.Seq
		}
		r.ended.globalSeq = globalSeq
		return nil
	}
	return r.readDelisted(ctx)
}

// delistedMax is the most delisted instruments whose records a pattern brings back to a shard. Each stream takes several syncs,
// and years of expiries must not keep the engine waiting.
const delistedMax = 1 << 13

// readDelisted is readEnded for a foreign engine, which has no checkpoints. A shard gets the instruments that were delisted
// last, as far as its list has room.
func (r *run) readDelisted(ctx context.Context) error {
	through := r.Cut.GlobalSeq
	if r.gap {
		through = r.contents.Through
	}
	delisted, err := r.contents.Delisted(ctx, through)
	if err != nil || len(delisted) == 0 {
		return err
	}
	all, err := r.contents.Streams(ctx, through)
	if err != nil {
		return err
	}
	taken := make(map[string]int) // places on each shard's list
	for _, shard := range r.Client.Map().Shards {
		taken[shard.Name] = len(shard.Instruments) + 1 // for record.RestoreStream
	}
	for _, sym := range all {
		if shard := r.Client.ByPattern(sym.String()); shard != nil && delisted[sym].Seq == 0 {
			taken[shard.Name]++
		}
	}
	room := make(map[string]int)
	for shard, n := range taken {
		room[shard] = min(delistedMax, sharddir.InstrumentsMax-n)
	}
	r.ended.globalSeq, r.ended.fitting = through, make(map[record.Symbol]bool)
	newestFirst := func(a, b record.Header) int { return cmp.Compare(b.GlobalSeq, a.GlobalSeq) }
	for _, last := range slices.SortedFunc(maps.Values(delisted), newestFirst) {
		r.ended.lastSeqs[last.Instrument] = last.Seq
		if shard := r.Client.ByPattern(last.Instrument.String()); shard != nil && room[shard.Name] > 0 {
			room[shard.Name]--
			r.ended.fitting[last.Instrument] = true
		}
	}
	return nil
}

// stub collects what a shard remembers of an ended stream.
type stub struct {
	readback.Stream
	shard       string
	first, last record.Record
	ids         sstable.IDRanges
}

// lackedStubs returns the streams that stay in the lake and of which no shard knows records, by name. A stub goes to
// the shard that has the name, or else to the one that is restored, or else to the journal's.
func (r *run) lackedStubs(ctx context.Context) (map[string]*stub, error) {
	lacked := make(map[string]*stub)
	for sym := range r.ended.lastSeqs {
		// A stream that begins after the cut is in the journal, whose senders must know that it has ended.
		if s, owner := r.streams[sym], r.Client.ShardOf(sym.String()); s == nil && owner == nil || s != nil && s.endsAt > 0 {
			home := cmp.Or(owner, r.Client.Map().Shard(r.Shard), r.Client.JournalShard(), &r.shards()[0])
			lacked[sym.String()] = &stub{shard: home.Name}
		}
	}
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	for _, shard := range r.Client.Map().Shards {
		if len(lacked) == 0 {
			break
		}
		listed, err := r.Client.Instruments(ctx, shard.Name, client.Replica{})
		if err != nil {
			return nil, err
		}
		released, err := r.Client.Stubs(ctx, shard.Name, client.Replica{}, slices.Collect(maps.Keys(lacked)))
		if err != nil {
			return nil, err
		}
		for _, st := range slices.Concat(listed.Instruments, released.Instruments) {
			if st.LastSeq > 0 {
				delete(lacked, st.Instrument)
			} else if s := lacked[st.Instrument]; s != nil && r.Shard == "" {
				s.shard = shard.Name
			}
		}
	}
	return lacked, nil
}

// storeStubs gives the shards the stubs that they lack.
func (r *run) storeStubs(ctx context.Context) error {
	if r.gap {
		if err := r.readEnded(ctx); err != nil {
			return err
		}
	}
	lacked, err := r.lackedStubs(ctx)
	if err != nil || len(lacked) == 0 {
		return err
	}
	if err := r.contents.Read(ctx, 0, max(r.ended.globalSeq, r.Cut.GlobalSeq), record.Symbol{}, func(rs []record.Record) error {
		if s := lacked[rs[0].Instrument.String()]; s != nil {
			return s.add(rs)
		}
		return nil
	}); err != nil {
		return err
	}
	byShard := make(map[string][]*storagepb.Stub)
	for _, name := range slices.Sorted(maps.Keys(lacked)) { // in another order, a shard would compress all its stubs again for each call
		s := lacked[name]
		if sym := record.MustSymbol(name); s.Seq != r.ended.lastSeqs[sym] { // it was listed again
			return errOwner(sym)
		}
		out := &storagepb.Stub{FirstRecord: s.first.Bytes(), LastRecord: s.last.Bytes(), Chain: s.Chain}
		for _, ids := range s.ids {
			out.IdRanges = append(out.IdRanges, ids.Min, ids.Max)
		}
		byShard[s.shard] = append(byShard[s.shard], out)
	}
	ctx, cancel := context.WithTimeout(ctx, stubsTimeout)
	defer cancel()
	for shard, stubs := range byShard {
		if err := r.Client.RestoreStubs(ctx, shard, r.Lake.Root(), stubs); err != nil {
			return err
		}
	}
	return nil
}

// stubsTimeout bounds the storing of all stubs.
const stubsTimeout = 10 * stallTimeout

func (s *stub) add(rs []record.Record) error {
	if s.Seq == 0 {
		s.first = rs[0]
	}
	for i := range rs {
		if err := s.Add(&rs[i]); err != nil {
			return err
		}
	}
	s.ids.Note(rs)
	s.last = rs[len(rs)-1]
	return nil
}
