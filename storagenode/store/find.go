package store

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// findWorkMax bounds the pages and groups of ids that a search reads for events, and as many again for their busts. It then
// answers with what it has.
const findWorkMax = 1 << 15

// Find searches the streams that the shard serves, and merges them by global sequence number. Its cost follows the number of
// streams and of events wanted, not the age of the shard, unless it has to search all.
func (s *Shard) Find(ctx context.Context, query *storagepb.FindQuery) (*storagepb.Findings, error) {
	return s.findWithin(ctx, query, findWorkMax)
}

func (s *Shard) findWithin(ctx context.Context, query *storagepb.FindQuery, workMax int) (*storagepb.Findings, error) {
	q, err := finding.QueryOf(query)
	if err != nil {
		return nil, err
	}
	if q.Sought > finding.Rejections || q.OldestFirst {
		return nil, errors.ErrUnsupported
	}
	f := finders.Get().(*finder)
	defer f.release()
	f.shard, f.q, f.workMax = s, q, workMax
	for {
		found, err := f.search(ctx)
		if !errors.Is(err, errGone) {
			return found, s.read(err)
		}
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
}

// CatalogThrough returns global sequence numbers after which the accounts' stream has no terms, and no opening of an account.
func (s *Shard) CatalogThrough() (terms, openings uint64, err error) {
	in, err := s.findReadable(accountStream)
	if err != nil {
		return 0, 0, err
	}
	v := in.view.Load()
	chain, err := v.mem.Chain(finding.Fills, 0, v.lastSeq)
	flushed := chain.Before
	if v.mem.Bytes() == 0 {
		flushed = v.lastGlobalSeq
	}
	return max(flushed, chain.Landmarks.Terms), max(flushed, chain.Landmarks.Opening), err
}

// Serves reports whether readers find an instrument here, or its stub.
func (s *Shard) Serves(sym record.Symbol) bool { return s.Knows(sym) && s.CheckHere(sym) == nil }

// finder is one call of Find.
type finder struct {
	streamReader
	q       *finding.Query
	workMax int
	trails  []trail
	reached map[record.Symbol]*trail // those that have led to an event
	open    trailHeap
}

var finders = sync.Pool{New: func() any { return &finder{reached: map[record.Symbol]*trail{}} }}

func (f *finder) release() {
	f.run.Close()
	clear(f.reached)
	clear(f.trails)
	f.shard, f.in, f.v, f.window, f.heals = nil, nil, nil, nil, 0
	finders.Put(f)
}

func (f *finder) search(ctx context.Context) (*storagepb.Findings, error) {
	set := f.shard.owned.Load()
	f.begin(set)
	events, busts := finding.NewEvents(), finding.NewEvents()
	defer events.Release()
	defer busts.Release()
	floor, err := f.merge(ctx, events)
	if err != nil {
		return nil, err
	}
	events.Keep(floor)
	if floor, err = f.findBusts(ctx, events, busts, floor); err != nil {
		return nil, err
	}
	events.Keep(floor)
	out := &storagepb.Findings{Events: events.Message(), Busts: busts.Message(), Floor: floor}
	f.noteTrims(out, set)
	return out, nil
}

// begin lays a trail in each stream that the query covers.
func (f *finder) begin(set *ownedSet) {
	streams := set.served()
	if f.q.Instrument != (record.Symbol{}) {
		streams = slices.DeleteFunc([]*instrument{set.bySymbol[f.q.Instrument], set.bySymbol[accountStream]}, func(in *instrument) bool {
			return in == nil || set.moves.arriving[in.sym] || IsReserved(in.sym)
		})
		streams = slices.Compact(streams)
	}
	clear(f.trails)
	f.trails, f.open, f.in, f.work = f.trails[:0], f.open[:0], nil, 0
	for _, in := range streams {
		if in.sym != accountStream || f.q.SearchesAccounts() {
			f.trails = append(f.trails, newTrail(in, in.view.Load(), f.q.Sought, f.q.ID, f.q.Before))
		}
	}
	for i := range f.trails {
		f.open = append(f.open, openTrail{f.trails[i].bound, i})
	}
	for i := len(f.open)/2 - 1; i >= 0; i-- {
		f.open.sink(i)
	}
}

// merge always follows the trail that may have the newest record. It returns the floor; see storagepb.Findings.
func (f *finder) merge(ctx context.Context, events *finding.Events) (floor uint64, err error) {
	if len(f.open) == 0 {
		return 0, nil
	}
	start := f.open[0].bound
	for steps := 1; ; steps++ {
		t := &f.trails[f.open[0].index]
		isFull := events.Len() >= f.q.Limit && events.GlobalSeq(f.q.Limit-1) > t.bound
		switch {
		case isFull:
			return events.GlobalSeq(f.q.Limit-1) - 1, nil
		case t.bound <= f.q.After:
			return 0, nil
		case f.work > f.workMax && t.bound < start: // or the next call would begin at the same place
			return t.bound, nil
		case steps%1024 == 0 && ctx.Err() != nil:
			return 0, ctx.Err()
		}
		if t.seq != 0 {
			if err := f.collect(ctx, t, events); err != nil {
				return 0, err
			}
		}
		if err := f.step(t); err != nil {
			return 0, err
		}
		f.open[0].bound = t.bound
		f.open.sink(0)
	}
}

// collect adds the event that a trail has reached, if it is wanted.
func (f *finder) collect(ctx context.Context, t *trail, events *finding.Events) error {
	f.turnTo(t)
	r, err := f.At(t.seq)
	if err != nil || !f.q.Wants(r) {
		return err
	}
	if isVoid, err := f.isVoid(ctx, t, t.seq); isVoid || err != nil {
		return err
	}
	f.reached[t.in.sym] = t
	return events.Add(f.q, f, t.seq)
}

// isVoid reports whether a history cut voids a record of a trail's stream.
func (f *finder) isVoid(ctx context.Context, t *trail, seq uint64) (isVoid bool, err error) {
	id := record.ID{Kind: record.AccountID, Value: record.CutAccount}
	later := t.v.tables[t.v.tableOf(seq):]
	if t.chain.Landmarks.Cut == 0 && !slices.ContainsFunc(later, func(t *table) bool { return t.mayHold(id) }) {
		return false, nil
	}
	f.work += 1 + len(later)
	cuts := &search{ctx: ctx, shard: f.shard, id: id, from: seq, yield: func(rs []record.Record) error {
		for i := range rs {
			isVoid = isVoid || rs[i].Type == record.TypeHistoryCut && rs[i].HistoryCut().FirstVoid() <= seq
		}
		return nil
	}}
	err = cuts.instrument(t.in)
	if seq <= t.in.view.Load().trimmed() { // a trim since the search began may have taken the cut too
		return false, errGone
	}
	return isVoid, err
}

// findBusts searches for a bust of each trade among the events. If that takes too long, it returns a higher floor.
func (f *finder) findBusts(ctx context.Context, events, busts *finding.Events, floor uint64) (uint64, error) {
	f.work = 0
	hasBustsByID := f.q.Sought == finding.Trades && f.q.Before == math.MaxUint64 // the events have them
	for r := range events.All() {
		if f.work > f.workMax {
			return r.GlobalSeq, nil
		}
		if !finding.IsTrade(r) {
			continue
		}
		of := f.reached[r.Instrument]
		if r.Seq > of.v.flushedSeq && of.chain.Landmarks.Bust < r.GlobalSeq {
			continue
		}
		if id := r.TradeExecuted().TradeID; id != 0 && !hasBustsByID {
			if err := f.findBust(ctx, of, finding.Trades, id, r, busts); err != nil {
				return 0, err
			}
		}
		if !f.q.IsExchange {
			if err := f.findBust(ctx, of, finding.Order, r.GlobalSeq, r, busts); err != nil {
				return 0, err
			}
		}
	}
	return floor, nil
}

// findBust adds the last bust with a key that follows a trade in the stream of a trail; see finding.BustKey.
func (f *finder) findBust(ctx context.Context, of *trail, sought finding.Sought, key uint64, trade *record.Record, busts *finding.Events) error {
	t := newTrail(of.in, of.v, sought, key, math.MaxUint64)
	if of.chain.Landmarks.Bust == 0 { // so the memtable needs no chains of this kind
		t.stage, t.rest = inTables, of.v.flushedSeq
	}
	for t.bound > trade.GlobalSeq {
		if t.stage == inTables && t.taken == t.count && t.rest <= trade.Seq {
			return nil
		}
		if err := f.step(&t); err != nil {
			return err
		}
		if t.seq == 0 {
			continue
		}
		if t.seq <= trade.Seq {
			return nil
		}
		f.turnTo(&t)
		r, err := f.At(t.seq)
		if err != nil {
			return err
		}
		if !finding.IsBust(r) || finding.BustKey(r) != key {
			continue
		}
		switch isVoid, err := f.isVoid(ctx, of, t.seq); {
		case err != nil:
			return err
		case !isVoid:
			return busts.Add(f.q, f, t.seq)
		}
	}
	return nil
}

// noteTrims says where trimmed records may have the id.
func (f *finder) noteTrims(out *storagepb.Findings, set *ownedSet) {
	id := finding.IndexID(f.q.Sought, f.q.ID)
	note := func(t *sharddir.Trim) {
		if t == nil || t.GlobalSeq <= f.q.After || !t.IDs.Has(id) {
			return
		}
		out.TrimmedTime = max(out.TrimmedTime, t.MaxTime)
		if t.GlobalSeq > out.TrimmedGlobalSeq {
			out.TrimmedGlobalSeq, out.TrimmedWhere = t.GlobalSeq, t.Where
		}
	}
	for i := range f.trails {
		note(f.trails[i].v.trim)
	}
	if f.q.Instrument != (record.Symbol{}) {
		if stub := set.stubs.Find(f.q.Instrument); stub != nil {
			note(stub.Trim)
		}
	} else if set.lastReleased != nil && set.lastReleased.LastGlobalSeq > out.Floor {
		for _, stub := range set.stubs {
			note(stub.Trim)
		}
	}
}

// trailHeap is a binary heap with the highest bound on top. Trails that have ended sink to the bottom.
type trailHeap []openTrail

type openTrail struct {
	bound uint64
	index int // in finder.trails
}

// sink moves an element down to its place.
func (h trailHeap) sink(i int) {
	for child := 2*i + 1; child < len(h); i, child = child, 2*child+1 {
		if child+1 < len(h) && h[child+1].bound > h[child].bound {
			child++
		}
		if h[i].bound >= h[child].bound {
			return
		}
		h[i], h[child] = h[child], h[i]
	}
}
