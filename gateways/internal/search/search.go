// Package search reads a part of an account's history from a shard, at a cost that does not grow with the rest of it.
//
// A shard finds the records of an account or an order from a seq on, oldest first. A search reads them in pages that begin
// small, and bisects to go backward or to find an id. The shard's index does not know the types of records, so a search for
// trades must pass the account's orders. Gaps remembers such stretches, and they are read once.
package search

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// RecordsMax bounds the records that are read through one Stream.
	RecordsMax = 1_000_000
	// pageMin and pageMax bound the records of one read.
	pageMin = 32
	pageMax = 8192
	// End is beyond the seq of every record.
	End = math.MaxUint64
)

var (
	// ErrTooMany says that a search has read RecordsMax records.
	ErrTooMany = fmt.Errorf("more than %d records would have to be searched", RecordsMax)
	// ErrEnough ends a search without an error, if a Yield returns it.
	ErrEnough = errors.New("enough records")
)

// Yield receives a record, and may keep it.
type Yield func(*record.Record) error

// Kind selects records by their type.
type Kind uint8

// The kinds.
const (
	All    Kind = iota
	Orders      // the record with which an order comes in
	Stops       // the same, for orders with a trigger
	Money       // trades, busts, totals and cash movements
)

func (k Kind) has(r *record.Record) bool {
	switch r.Type {
	case record.TypeOrderInsert:
		return k == All || k == Orders || k == Stops && r.OrderInsert().Trigger != 0
	case record.TypeTradeExecuted, record.TypeTradeBusted, record.TypeAccountUpdate, record.TypeDeposit, record.TypeWithdraw, record.TypeCashAdjusted:
		return k == All || k == Money
	}
	return k == All
}

// Filter selects the records of a kind that carry an id. Exactly one of the ids is set.
type Filter struct {
	Account, Order, Trade uint64
	Kind                  Kind
}

// Storage is the part of a client.Client that a search uses.
type Storage interface {
	Get(context.Context, record.Symbol, client.ByID, client.Replica, client.Yield) error
	Scan(context.Context, record.Symbol, client.Range, client.Replica, client.Yield) error
	Voids(context.Context, record.Symbol, client.Replica) (client.Voids, error)
	Instrument(context.Context, record.Symbol, client.Replica) (*storagepb.InstrumentStats, error)
}

// Stream is an instrument's records, for the searches of one call. They leave out void and trimmed records, and their
// bounds are inclusive. It is safe for concurrent use.
type Stream struct {
	storage Storage
	symbol  record.Symbol
	voids   client.Voids
	gaps    *Gaps

	read    atomic.Int64
	stored  atomic.Uint64 // see shardEnd; 0 until it is known
	trimmed atomic.Pointer[rpcerr.Error]
}

// Open returns an instrument's stream. gaps may be nil.
func Open(ctx context.Context, storage Storage, instrument string, gaps *Gaps) (*Stream, error) {
	symbol, err := record.InstrumentSymbol(instrument)
	if err != nil {
		return nil, err
	}
	voids, err := storage.Voids(ctx, symbol, client.Replica{})
	return &Stream{storage: storage, symbol: symbol, voids: voids, gaps: gaps}, err
}

// Trimmed returns a rpcerr.ErrTrimmed if a search may have missed trimmed records, and otherwise nil.
func (s *Stream) Trimmed() error {
	if err := s.trimmed.Load(); err != nil {
		return err
	}
	return nil
}

// At returns the seq of the first record from a time on, in Unix nanoseconds. It returns End if there is none, and the
// oldest record's if the time is in the trimmed ones.
func (s *Stream) At(ctx context.Context, from int64) (uint64, error) {
	if from <= 0 {
		return 1, nil
	}
	seq := uint64(End)
	err := s.storage.Scan(ctx, s.symbol, client.Range{FromTime: from, Limit: 1}, client.Replica{}, func(rs []record.Record) error {
		seq = rs[0].Seq
		return nil
	})
	if refused, is := errors.AsType[*rpcerr.Error](err); is && errors.Is(err, rpcerr.ErrTrimmed) {
		return refused.FirstSeq, nil
	}
	return seq, err
}

// shardEnd returns a seq up to which the shard itself has the records. Later ones may be in the journal only.
func (s *Stream) shardEnd(ctx context.Context) (uint64, error) {
	if seq := s.stored.Load(); seq != 0 {
		return seq, nil
	}
	state, err := s.storage.Instrument(ctx, s.symbol, client.Replica{})
	if errors.Is(err, rpcerr.ErrNotOwner) { // the shard has released the stream
		err = nil
	}
	s.stored.Store(state.GetLastSeq())
	return state.GetLastSeq(), err
}

// walk is one search.
type walk struct {
	*Stream
	filter Filter
	yield  Yield
	passed int // records so far, wanted or not

	known  stretches // the gaps that earlier searches have found
	sure   uint64    // no gap is noted beyond this seq
	gap    stretch   // the records since the last wanted one
	unused int       // how many of the filter's id are in gap
}

func (s *Stream) walk(ctx context.Context, f Filter, yield Yield) (w *walk, err error) {
	w = &walk{Stream: s, filter: f, yield: yield}
	if s.gaps != nil && f.Kind != All {
		w.known = s.gaps.of(s.symbol, f)
		w.sure, err = s.shardEnd(ctx)
	}
	return w, err
}

// page reads the records with the filter's id in a range, or the first of them. more says that the range may have others.
func (w *walk) page(ctx context.Context, from, to uint64) (rs []record.Record, more bool, err error) {
	limit := min(uint64(min(pageMin+w.passed/2, pageMax)), to-from+1)
	if w.read.Load() >= RecordsMax {
		return nil, false, ErrTooMany
	}
	f := w.filter
	err = w.storage.Get(ctx, w.symbol, client.ByID{Account: f.Account, Order: f.Order, Trade: f.Trade, FromSeq: from, Limit: limit}, client.Replica{}, func(some []record.Record) error {
		rs = append(rs, some...)
		return nil
	})
	if refused, is := errors.AsType[*rpcerr.Error](err); is && errors.Is(err, rpcerr.ErrTrimmed) { // older records are only in the lake
		w.trimmed.Store(refused)
		err = nil
	}
	w.read.Add(int64(len(rs)))
	more = uint64(len(rs)) == limit && rs[len(rs)-1].Seq < to
	return slices.DeleteFunc(rs, func(r record.Record) bool { return r.Seq > to }), more, err
}

// pass yields a record if it is wanted, and otherwise adds it to the gap.
func (w *walk) pass(r *record.Record) error {
	w.passed++
	if w.voids.CutOf(r.Seq) == nil && w.filter.Kind.has(r) {
		w.noteGap()
		return w.yield(r)
	}
	w.widen(stretch{r.Seq, r.Seq}, 1)
	return nil
}

// skip adds a known gap to the current one, so that the two are kept as one.
func (w *walk) skip(known stretch) { w.widen(known, gapRecordsMin) }

func (w *walk) widen(by stretch, records int) {
	if w.unused == 0 {
		w.gap = by
	}
	w.gap, w.unused = w.gap.with(by), w.unused+records
}

func (w *walk) noteGap() {
	if w.unused >= gapRecordsMin && w.gap.first <= w.sure {
		w.gaps.add(w.symbol, w.filter, stretch{w.gap.first, min(w.gap.last, w.sure)})
	}
	w.unused = 0
}

func (w *walk) end(err error) error {
	if w.noteGap(); errors.Is(err, ErrEnough) {
		return nil
	}
	return err
}

// Forward yields the records of a range of seqs, oldest first.
func (s *Stream) Forward(ctx context.Context, f Filter, from, to uint64, yield Yield) error {
	w, err := s.walk(ctx, f, yield)
	if err != nil {
		return err
	}
	return w.end(w.forward(ctx, max(from, 1), to))
}

func (w *walk) forward(ctx context.Context, from, to uint64) error {
	for from <= to {
		if gap, in := w.known.around(from); in {
			w.skip(gap)
			from = gap.last + 1
			continue
		}
		rs, more, err := w.page(ctx, from, to)
		for i := 0; i < len(rs) && err == nil; i++ {
			err = w.pass(&rs[i])
		}
		if err != nil || !more {
			return err
		}
		from = rs[len(rs)-1].Seq + 1
	}
	return nil
}

// Backward yields the records of a range of seqs, newest first.
func (s *Stream) Backward(ctx context.Context, f Filter, from, to uint64, yield Yield) error {
	end, err := s.shardEnd(ctx)
	if err != nil {
		return err
	}
	w, err := s.walk(ctx, f, yield)
	if err != nil {
		return err
	}
	from = max(from, 1)
	for width := uint64(pageMin); from <= to && err == nil; width *= 4 {
		top := min(to, end)
		first := max(from, top-min(top, width))
		err, to = w.backward(ctx, first, to), first-1
	}
	return w.end(err)
}

// backward reads a page from the start of a range. If more records follow it, it passes those first, in two halves.
func (w *walk) backward(ctx context.Context, from, to uint64) error {
	if from > to {
		return nil
	}
	if gap, in := w.known.around(to); in {
		w.skip(gap)
		return w.backward(ctx, from, gap.first-1)
	}
	if gap, in := w.known.around(from); in {
		return w.backward(ctx, gap.last+1, to)
	}
	rs, more, err := w.page(ctx, from, to)
	if err == nil && more {
		rest := rs[len(rs)-1].Seq + 1
		middle := rest + (to-rest)/2
		if to == End { // the journal's records: double the distance from the shard's end
			middle = 2*rest - min(rest-1, w.stored.Load())
		}
		if err = w.backward(ctx, middle, to); err == nil {
			err = w.backward(ctx, rest, middle-1)
		}
	}
	for i := len(rs) - 1; i >= 0 && err == nil; i-- {
		err = w.pass(&rs[i])
	}
	return err
}

// Seek returns a seq from which on all of a filter's records have reached a value, such as an id, and no earlier one has.
// It ignores the records for which reached returns no verdict. The values must rise with seq.
func (s *Stream) Seek(ctx context.Context, f Filter, reached func(*record.Record) (yes, verdict bool)) (uint64, error) {
	end, err := s.shardEnd(ctx)
	// Invariant: no record before low has reached the value, and all from high on have.
	low, high := uint64(1), uint64(End)
	for low < high && err == nil {
		middle := low + (min(high, max(end, low))-low)/2
		last := high - 1
		high = middle
		err = s.Forward(ctx, f, middle, last, func(r *record.Record) error {
			yes, verdict := reached(r)
			if !verdict {
				return nil
			}
			if !yes {
				low, high = r.Seq+1, last+1
			}
			return ErrEnough
		})
	}
	return low, err
}
