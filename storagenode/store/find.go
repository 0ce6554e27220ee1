package store

import (
	"context"
	"errors"
	"math"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/index"
)

// findWorkMax bounds the entries, pages and batches that a search reads for events, and as many again for their busts. It then
// answers with what it has.
const findWorkMax = 1 << 15

// Find searches the streams that the shard serves. Its cost follows the number of events wanted, not the number of streams or the
// age of the shard. It fails with CODE_UNAVAILABLE while the index is being built.
func (s *Shard) Find(ctx context.Context, q *finding.Query) (*storagepb.Findings, error) {
	return s.findWithin(ctx, q, findWorkMax)
}

func (s *Shard) findWithin(ctx context.Context, q *finding.Query, workMax int) (*storagepb.Findings, error) {
	f := finders.Get().(*finder)
	defer f.release()
	f.shard, f.q, f.workMax = s, q, workMax
	for {
		found, err := f.attempt(ctx)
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
	if known := s.catalog.Load(); known != nil && known.in == in && known.seq == v.lastSeq {
		return known.terms, known.openings, nil
	}
	c, err := s.indexer.cover()
	if err != nil {
		return 0, 0, err
	}
	defer c.Release()
	if c.through(in) < v.lastSeq {
		return v.lastGlobalSeq, v.lastGlobalSeq, nil
	}
	f := finders.Get().(*finder)
	defer f.release()
	terms, termsErr := f.lastOfCatalog(&c, in, finding.TermsKey)
	openings, openingsErr := f.lastOfCatalog(&c, in, finding.OpeningKey)
	if err := errors.Join(termsErr, openingsErr); err != nil {
		s.indexer.discard(c.resets, err)
		return v.lastGlobalSeq, v.lastGlobalSeq, nil
	}
	s.catalog.Store(&catalogMarks{in, v.lastSeq, terms, openings})
	return terms, openings, nil
}

// catalogMarks is the result of CatalogThrough while the accounts' stream ends with seq.
type catalogMarks struct {
	in                   *instrument
	seq, terms, openings uint64
}

// lastOfCatalog returns a global sequence number after which the accounts' stream has no record with a key.
func (f *finder) lastOfCatalog(c *coverage, accounts *instrument, key uint64) (globalSeq uint64, err error) {
	v := accounts.view.Load()
	f.entries.Open(c.Snapshot, []finding.Key{{Kind: finding.Catalog, Value: key}}, within(accounts, 0))
	if f.entries.Next() {
		globalSeq = min(f.entries.Entry.GlobalSeq, v.lastGlobalSeq) // a crash may have taken the record away
	}
	if v.trim != nil {
		globalSeq = max(globalSeq, v.trim.GlobalSeq)
	}
	return globalSeq, f.entries.Err()
}

// Serves reports whether readers find an instrument here, or its stub.
func (s *Shard) Serves(sym record.Symbol) bool { return s.Knows(sym) && s.CheckHere(sym) == nil }

// finder is one call of Find.
type finder struct {
	streamReader
	coverage
	q       *finding.Query
	workMax int

	entries, busts, cuts index.Cursor
	keys                 []finding.Key
	streams              [2]uint32
}

var finders = sync.Pool{New: func() any { return new(finder) }}

func (f *finder) release() {
	f.run.Close()
	f.entries.Close()
	f.busts.Close()
	f.cuts.Close()
	f.shard, f.in, f.v, f.window, f.heals, f.coverage = nil, nil, nil, nil, 0, coverage{}
	finders.Put(f)
}

// attempt fails with errGone if it must be repeated.
func (f *finder) attempt(ctx context.Context) (_ *storagepb.Findings, err error) {
	if f.coverage, err = f.shard.indexer.cover(); err != nil {
		return nil, err
	}
	defer f.Release()
	if err := f.check(f.q.Covers); err != nil {
		return nil, err
	}
	found, err := f.search(ctx)
	if errors.Is(err, index.ErrDamaged) {
		f.shard.indexer.discard(f.resets, err)
		return nil, errGone
	}
	return found, err
}

func (f *finder) search(ctx context.Context) (*storagepb.Findings, error) {
	out, events, busts := new(storagepb.Findings), finding.NewEvents(), finding.NewEvents()
	defer events.Release()
	defer busts.Release()
	if err := f.findEvents(ctx, events, out); err != nil {
		return nil, err
	}
	if err := f.findBusts(events, busts, out); err != nil {
		return nil, err
	}
	out.Events, out.Busts = events.Message(), busts.Message()
	f.shard.noteTrims(out, f.set, f.q)
	return out, nil
}

// covered returns the numbers of the streams that the query covers, or nil for all.
func (f *finder) covered() []uint32 {
	if f.q.Instrument == (record.Symbol{}) {
		return nil
	}
	numbers := f.streams[:0]
	for _, sym := range [...]record.Symbol{f.q.Instrument, accountStream} {
		if in := f.set.bySymbol.get(sym); in != nil && f.q.Covers(sym) {
			numbers = append(numbers, in.indexing.number[0])
		}
	}
	return numbers
}

func (f *finder) findEvents(ctx context.Context, events *finding.Events, out *storagepb.Findings) error {
	q := f.q
	f.keys, f.work = q.AppendKeys(f.keys[:0]), 0
	f.entries.Open(f.Snapshot, f.keys, index.Range{After: q.After, Before: q.Before, Times: q.Times, Streams: f.covered(), OldestFirst: q.OldestFirst})
	for last, steps := uint64(0), 1; f.entries.Next(); steps++ {
		e := &f.entries.Entry
		mayStop := last != 0 && e.GlobalSeq != last // or the next call would begin at the same place
		switch {
		case events.Len() == q.Limit:
			events.EndPage(q, out)
			return nil
		case f.work > f.workMax && mayStop:
			events.EndEarly(q, out, e.GlobalSeq)
			return nil
		case steps%1024 == 0 && ctx.Err() != nil:
			return ctx.Err()
		}
		if err := f.collect(e, events); err != nil {
			return err
		}
		last = e.GlobalSeq
	}
	return f.entries.Err()
}

// collect adds the event of an entry, if it is wanted.
func (f *finder) collect(e *index.Entry, events *finding.Events) error {
	f.work++
	in := f.numbered.get(e.Stream)
	if in == nil || f.set.moves.arriving[in.sym] || !f.q.Covers(in.sym) {
		return nil
	}
	f.turnTo(in)
	r, err := f.recordOf(e)
	if r == nil || !f.q.Wants(r) {
		return err
	}
	if isVoid, err := f.isVoid(e.Seq, e.GlobalSeq); isVoid || err != nil {
		return err
	}
	return events.Add(f.q, f, e.Seq)
}

// within returns the range of a stream's entries after a global sequence number.
func within(in *instrument, after uint64) index.Range {
	return index.Range{After: after, Before: math.MaxUint64, Times: finding.Always, Streams: in.indexing.number[:]}
}

// isVoid reports whether a history cut voids a record of the present stream. It reads the cuts in the view that has the record,
// so a trim cannot take only them away.
func (f *finder) isVoid(seq, globalSeq uint64) (bool, error) {
	if !f.Has(finding.Cut) {
		return false, nil
	}
	f.cuts.Open(f.Snapshot, []finding.Key{{Kind: finding.Cut, Value: finding.StreamKey(f.in.sym)}}, within(f.in, globalSeq))
	for f.cuts.Next() {
		r, err := f.recordOf(&f.cuts.Entry)
		if err != nil {
			return false, err
		}
		if r != nil && r.Type == record.TypeHistoryCut && r.HistoryCut().FirstVoid() <= seq {
			return true, nil
		}
	}
	return false, f.cuts.Err()
}

// findBusts searches for a bust of each trade among the events. If that takes too long, it ends the page earlier.
func (f *finder) findBusts(events, busts *finding.Events, out *storagepb.Findings) error {
	if !f.Has(finding.Bust) {
		return nil
	}
	f.work = 0
	for r := range events.InOrderOf(f.q) {
		if f.work > f.workMax {
			events.DropFrom(f.q, r.GlobalSeq)
			events.EndPage(f.q, out)
			return nil
		}
		if !finding.IsTrade(r) {
			continue
		}
		if id := r.TradeExecuted().TradeID; id != 0 {
			if err := f.findBust(r, id, true, busts); err != nil {
				return err
			}
		}
		if !f.q.IsExchange {
			if err := f.findBust(r, r.GlobalSeq, false, busts); err != nil {
				return err
			}
		}
	}
	return nil
}

// findBust adds the last bust with a key that follows a trade in its stream; see finding.BustKey.
func (f *finder) findBust(trade *record.Record, key uint64, hasID bool, busts *finding.Events) error {
	in := f.set.bySymbol.get(trade.Instrument)
	f.busts.Open(f.Snapshot, []finding.Key{{Kind: finding.Bust, Value: key}}, within(in, trade.GlobalSeq))
	for f.busts.Next() {
		f.work++
		f.turnTo(in)
		if trade.Seq <= f.v.trimmed() { // since it was read, and perhaps with its bust
			return errGone
		}
		e := &f.busts.Entry
		r, err := f.recordOf(e)
		if err != nil {
			return err
		}
		isOfTrade := r != nil && finding.IsBust(r) && finding.BustKey(r) == key && (r.TradeExecuted().TradeID != 0) == hasID
		if !isOfTrade {
			continue
		}
		switch isVoid, err := f.isVoid(e.Seq, e.GlobalSeq); {
		case err != nil:
			return err
		case !isVoid:
			return busts.Add(f.q, f, e.Seq)
		}
	}
	return f.busts.Err()
}
