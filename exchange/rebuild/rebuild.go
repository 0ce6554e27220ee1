// Package rebuild rebuilds an exchange from its records. It merges the streams of all
// instruments and of the accounts, from storage nodes or an outbox, by global sequence
// number, and applies the records one after the other. The result equals the exchange
// that wrote them, and continues where it ended.
//
// Everything is checked. Sequence numbers must have no gaps. Every transaction must be
// complete. What a record states about orders and accounts must follow from the records
// before it.
package rebuild

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history/whole"
	"github.com/countinghouse/countinghouse/recorder/ordered"
)

// Rebuilder applies records. It is not goroutine-safe.
//
// It applies a transaction only when it has the last record. So its state is always one
// that the exchange was in.
type Rebuilder struct {
	replay  *core.Replayer
	order   whole.Tracker
	seqs    map[record.Symbol]*uint64 // it may lack unlisted instruments, whose seqs replay has
	pending []record.Record           // the current transaction
	applied uint64
	latest  int64
	void    void
}

// New returns a rebuilder that expects the record with global sequence number 1.
func New() *Rebuilder {
	return &Rebuilder{replay: core.NewReplayer(), seqs: make(map[record.Symbol]*uint64)}
}

// After returns a rebuilder that starts from a snapshot. Errors wrap core.ErrSnapshot.
func After(s *core.Snapshot) (*Rebuilder, error) {
	replay, err := core.Restore(s)
	if err != nil {
		return nil, err
	}
	b := &Rebuilder{replay: replay, order: whole.After(s.GlobalSeq), latest: s.Time, seqs: make(map[record.Symbol]*uint64, len(s.Markets)+1)}
	listed := core.Snapshot{AccountSeq: s.AccountSeq, Markets: s.Markets}
	for sym, seq := range listed.LastSeqs() {
		b.seqs[sym] = &seq
	}
	return b, nil
}

// Run rebuilds an exchange from src. After ErrTorn, the rebuilder has the state after
// the last complete transaction. After any other error its state is unusable.
func Run(ctx context.Context, src ordered.Source) (*Rebuilder, error) {
	b := New()
	if err := b.AddAll(ctx, src, nil); err != nil {
		return b, err
	}
	return b, b.End()
}

// AddAll adds the records of src. If added is not nil, it is called after each record. AddAll stops at the first error,
// which leaves the rebuilder unusable. It does not call End.
func (b *Rebuilder) AddAll(ctx context.Context, src ordered.Source, added func(*record.Record) error) error {
	for n := 0; ; n++ {
		if n%4096 == 0 && ctx.Err() != nil {
			return fmt.Errorf("rebuild after record %d: %w", b.order.Last, ctx.Err())
		}
		r, err := src.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return fmt.Errorf("rebuild after record %d: %w", b.order.Last, err)
		}
		if err := b.Add(r); err != nil {
			return err
		}
		if added == nil {
			continue
		}
		if err := added(r); err != nil {
			return err
		}
	}
}

// Add adds the next record. Errors wrap ErrGap, ErrDuplicate, record.ErrVersion,
// record.ErrCorrupt or ordered.ErrReplay, and name the record. A missing global sequence
// number is not an error yet, because a HistoryCut may follow. End reports it.
func (b *Rebuilder) Add(r *record.Record) error {
	seq, met := b.seqs[r.Instrument]
	if !met {
		seq = new(b.replay.FormerSeq(r.Instrument))
	}
	if err := b.check(r, *seq); err != nil {
		return fmt.Errorf("rebuild: %w", err)
	}
	if !met {
		b.seqs[r.Instrument] = seq
	}
	b.latest = max(b.latest, r.Time)
	last := b.order.Last
	if _, err := b.order.Add(r); err != nil {
		return fmt.Errorf("rebuild: %s seq %d: %w: %w", r.Instrument, r.Seq, ordered.ErrReplay, err)
	}
	if *seq = r.Seq; b.order.Broken || b.order.Cut > 0 {
		return b.addVoid(r, last)
	}
	if len(b.pending) == 0 && r.Flags&record.FlagLast != 0 {
		return b.apply(r)
	}
	b.pending = append(b.pending, *r)
	if r.Flags&record.FlagLast == 0 {
		return nil
	}
	for i := range b.pending {
		if err := b.apply(&b.pending[i]); err != nil {
			return err
		}
	}
	b.pending = b.pending[:0]
	return nil
}

// check reports why r cannot be the next record. last is the last seq of its stream.
func (b *Rebuilder) check(r *record.Record, last uint64) error {
	if err := r.Check(); err != nil {
		return err
	}
	globalSeq, seq := follows(r.GlobalSeq, b.order.Last), follows(r.Seq, last)
	switch {
	case globalSeq != nil && (seq != nil || errors.Is(globalSeq, ordered.ErrDuplicate)):
		return fmt.Errorf("%s seq %d: global_seq %d after %d: %w", r.Instrument, r.Seq, r.GlobalSeq, b.order.Last, globalSeq)
	case seq != nil:
		return fmt.Errorf("%s: seq %d after %d (global_seq %d): %w", r.Instrument, r.Seq, last, r.GlobalSeq, seq)
	}
	return nil
}

func follows(n, last uint64) error {
	switch {
	case n > last+1:
		return ordered.ErrGap
	case n <= last:
		return ordered.ErrDuplicate
	}
	return nil
}

func (b *Rebuilder) apply(r *record.Record) error {
	if err := b.replay.Apply(r); err != nil {
		return fmt.Errorf("rebuild: %w; record: %s", err, r)
	}
	b.applied++
	return nil
}

// End reports whether the records are one complete history. The error wraps ErrGap if a
// global sequence number is missing and no HistoryCut excludes the records after it. It
// wraps ErrTorn if the last transaction is incomplete.
func (b *Rebuilder) End() error {
	if b.void.cause != nil {
		return fmt.Errorf("rebuild: %w", b.void.cause)
	}
	if n := len(b.pending); n > 0 {
		first := &b.pending[0]
		return fmt.Errorf("rebuild: %w: records %d to %d, of which the first is %s seq %d, lack the end; the last whole transaction ends with record %d",
			ordered.ErrTorn, first.GlobalSeq, b.order.Last, first.Instrument, first.Seq, b.replay.GlobalSeq())
	}
	return nil
}

// GlobalSeq returns the global sequence number of the last record of the last complete
// transaction.
func (b *Rebuilder) GlobalSeq() uint64 { return b.replay.GlobalSeq() }

// State returns the state after the last complete transaction.
func (b *Rebuilder) State() core.State { return b.replay.State() }

// Hash returns the hash of State.
func (b *Rebuilder) Hash() string { return b.State().Hash() }

// HasHash reports whether hash is that of State, as the release that wrote the records noted it.
func (b *Rebuilder) HasHash(hash string) bool { return b.replay.HasHash(hash) }

// Snapshot returns a copy of the exchange after the last complete transaction.
func (b *Rebuilder) Snapshot() *core.Snapshot {
	s := b.replay.Snapshot()
	s.Time = b.latest
	return s
}

// Money returns the currency of the accounts' money. It is zero before the first account.
func (b *Rebuilder) Money() order.Asset { return b.replay.Money() }

// Latest returns the time of the latest record, in Unix nanoseconds.
func (b *Rebuilder) Latest() int64 { return b.latest }

// Records returns the number of records applied.
func (b *Rebuilder) Records() uint64 { return b.applied }

// LastSeqs returns the seq of the last record added, for every stream.
func (b *Rebuilder) LastSeqs() map[record.Symbol]uint64 {
	former, n := b.replay.FormerSeqs()
	last := make(map[record.Symbol]uint64, n+len(b.seqs))
	maps.Insert(last, former)
	for in, seq := range b.seqs {
		last[in] = *seq
	}
	return last
}

// Watch returns the exchange for queries, see core.Replayer.Watch. Queries must not run concurrently with Add.
func (b *Rebuilder) Watch(gw *gateway.Gateway) *core.Exchange { return b.replay.Watch(gw) }

// Exchange returns the exchange, which continues to write through gw. The sink of gw
// must have published exactly the applied records. The rebuilder must not be used
// again.
func (b *Rebuilder) Exchange(gw *gateway.Gateway) (*core.Exchange, error) {
	if err := b.End(); err != nil {
		return nil, err
	}
	return b.replay.Finish(gw)
}
