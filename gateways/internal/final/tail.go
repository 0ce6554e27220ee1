package final

import (
	"context"
	"errors"
	"sort"
	"sync"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Position is a reader's place in an instrument's stream.
type Position struct {
	Symbol record.Symbol
	Next   uint64 // seq
	// Spare lets the feed begin later than Next, by skipping records up to this global sequence number.
	Spare uint64
}

// view is what a feed has for a position at one moment.
type view struct {
	of      *stream // another one after a reset
	live    bool
	covered bool            // the reader needs no shard
	next    uint64          // if covered: where the reader goes on,
	records []record.Record // and the records from there
	changed <-chan struct{}
}

func (f *Feed) view(p Position) view {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := f.stream(p.Symbol)
	if s.changed == nil {
		s.changed = make(chan struct{})
	}
	v := view{of: s, live: f.live, covered: s.first != 0 && (s.first <= p.Next || p.Spare != 0 && s.floor <= p.Spare), changed: s.changed}
	if v.covered {
		v.next = max(p.Next, s.first)
		v.records = s.recent[min(v.next-s.first, uint64(len(s.recent))):]
	}
	return v
}

// await waits until the view is out of date, or ctx ends.
func (v *view) await(ctx context.Context) {
	select {
	case <-v.changed:
	case <-ctx.Done():
	}
}

// untilCovered calls do, and cancels it once the feed covers p or has been reset since the view was taken.
func (f *Feed) untilCovered(ctx context.Context, p Position, since view, do func(context.Context) error) (interrupted bool, err error) {
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for v := since; !v.covered && v.of == since.of; v = f.view(p) {
			if v.await(ctx); ctx.Err() != nil {
				return
			}
		}
		interrupted = true
		cancel()
	})
	err = do(ctx)
	cancel()
	watching.Wait()
	return interrupted, err
}

// Tail yields an instrument's records from a position on, until ctx ends or an error occurs. If they were trimmed, that
// is a rpcerr.ErrTrimmed. yield must not change the records. It may take its time: no other reader waits for it.
func (f *Feed) Tail(ctx context.Context, p Position, yield client.Yield) error {
	var failed error
	take := func(rs []record.Record) error {
		p.Next, p.Spare = rs[len(rs)-1].Seq+1, 0
		failed = yield(rs)
		return failed
	}
	for failed == nil && ctx.Err() == nil {
		v := f.view(p)
		switch {
		case len(v.records) > 0:
			failed = take(v.records)
		case v.covered:
			v.await(ctx)
		default:
			interrupted, err := f.untilCovered(ctx, p, v, func(ctx context.Context) error {
				if !v.live {
					return f.storage.Tail(ctx, p.Symbol, p.Next, client.Replica{}, take)
				}
				return f.storage.Scan(ctx, p.Symbol, client.Range{FromSeq: p.Next}, client.Replica{}, take)
			})
			if err != nil && !interrupted && failed == nil {
				return err
			}
			if failed == nil { // the reader has all that was final when the view was taken
				v.await(ctx)
			}
		}
	}
	if failed != nil {
		return failed
	}
	return ctx.Err()
}

// Locate returns a seq from which Tail yields all of an instrument's records after a global sequence number. ask gets
// one from the shard. It is cancelled as soon as the journal shows one.
func (f *Feed) Locate(ctx context.Context, symbol record.Symbol, after uint64, ask func(context.Context) (uint64, error)) (seq uint64, err error) {
	p := Position{Symbol: symbol, Spare: after}
	for interrupted := true; interrupted; {
		v := f.view(p)
		if v.covered {
			return v.next + uint64(sort.Search(len(v.records), func(i int) bool { return v.records[i].GlobalSeq > after })), nil
		}
		interrupted, err = f.untilCovered(ctx, p, v, func(ctx context.Context) (err error) {
			seq, err = ask(ctx)
			return err
		})
	}
	return seq, err
}

var errFound = errors.New("found")

// Await returns a record once it is final.
func (f *Feed) Await(ctx context.Context, symbol record.Symbol, seq uint64) (r record.Record, err error) {
	err = f.Tail(ctx, Position{Symbol: symbol, Next: seq}, func(rs []record.Record) error {
		r = rs[0]
		return errFound
	})
	if errors.Is(err, errFound) {
		return r, nil
	}
	return r, err
}

var errOtherWriter = errors.New("another exchange has opened the journal, and may have other records at these numbers")

// Reach waits until a stream is final up to a seq that the exchange has just named.
func (f *Feed) Reach(ctx context.Context, symbol record.Symbol, seq uint64) error {
	f.mu.Lock()
	s := f.stream(symbol)
	reached := s.reached
	f.mu.Unlock()
	if seq <= reached {
		return nil
	}
	before, err := f.storage.Journal(ctx)
	if err != nil {
		return err
	}
	r, err := f.Await(ctx, symbol, seq)
	if err != nil && !errors.Is(err, rpcerr.ErrTrimmed) {
		return err
	}
	f.mu.Lock()
	s.reached = max(s.reached, seq)
	f.mu.Unlock()
	if !before.IsOpen() || r.GlobalSeq <= before.End {
		return nil
	}
	after, err := f.storage.Journal(ctx)
	if err == nil && after.Incarnation() != before.Incarnation() { // the same exchange reopens it after each election
		return errOtherWriter
	}
	return err
}
