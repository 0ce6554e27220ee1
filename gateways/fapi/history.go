package fapi

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/internal/search"
	"github.com/countinghouse/countinghouse/record"
)

// gaps holds what searches have learned in one era of the feed.
type gaps struct {
	mu    sync.Mutex
	era   context.Context // guarded by mu, like known
	known *search.Gaps
}

func (g *gaps) of(era context.Context) *search.Gaps {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.era != era {
		g.era, g.known = era, new(search.Gaps)
	}
	return g.known
}

// history opens a stream for the searches of one call.
func (s *Server) history(ctx context.Context, name string) (*search.Stream, error) {
	if s.options.Storage == nil {
		return nil, errNoStorage
	}
	return search.Open(ctx, s.options.Storage, name, s.gaps.of(s.feed().Era()))
}

// explained tells a client what to do about a search that was too long.
func explained(err error) error {
	if errors.Is(err, search.ErrTooMany) {
		return errcode.Fail(errcode.Invalid, "%v: narrow the call with startTime and endTime, or ask the lake", err)
	}
	return err
}

// part is the records of a stream that a call searches.
type part struct {
	*search.Stream
	name        string
	filter      search.Filter
	first, last uint64 // seqs, inclusive
	newest      bool   // the call wants the newest records, not the oldest
	anchored    bool   // the shard has a record at or before the id with which the call begins
}

// partOf returns the records of an account in the time of a call.
func (s *Server) partOf(r *request, name string, p *span.Trades, kind search.Kind) (_ *part, err error) {
	out := &part{name: name, filter: search.Filter{Account: p.Account, Kind: kind}, last: search.End, newest: !p.BeginsFirst}
	if out.Stream, err = s.history(r, name); err != nil {
		return nil, err
	}
	if out.first, err = out.At(r, p.From); err != nil || r.Values["endTime"] == "" {
		return out, err
	}
	out.last, err = out.At(r, p.To+1)
	out.last--
	return out, err
}

// seek leaves out the records before the first one with an id of at least least. id returns 0 for a record without one.
func (p *part) seek(ctx context.Context, least int64, id func(*record.Record) uint64) error {
	if least == 0 {
		return nil
	}
	seq, err := p.Seek(ctx, p.filter, func(r *record.Record) (bool, bool) {
		hasID := id(r) != 0
		if hasID && id(r) <= uint64(least) {
			p.anchored = true
		}
		return id(r) >= uint64(least), hasID
	})
	p.first = max(p.first, seq)
	return err
}

// defaultSpan is how far back a call without a beginning must look, as in the imitated API.
const defaultSpan = 7 * 24 * time.Hour

// defaultFrom returns the beginning of such a call, in Unix nanoseconds.
func (s *Server) defaultFrom(call *span.Trades) int64 {
	return min(call.To, time.Now().UnixNano()) - int64(s.defaultSpan)
}

// checkKept returns an error if trimmed records may belong to the answer to a call, for which the search has found some rows.
func (s *Server) checkKept(ctx context.Context, p *part, call *span.Trades, found int) error {
	isFull := p.newest && int64(found) >= call.Limit
	switch {
	case isFull, p.anchored:
		return nil
	case p.newest && p.filter.Order == 0:
		return s.checkKeptFrom(ctx, p, s.defaultFrom(call))
	}
	return s.checkKeptFrom(ctx, p, call.From)
}

// checkKeptFrom returns an error if some of the records from a time on may have been trimmed.
func (s *Server) checkKeptFrom(ctx context.Context, p *part, from int64) error {
	return unlessKept(search.KeptFrom(ctx, s.options.Storage, p.name, p.filter, from))
}

// unlessKept returns the error for a result of search.KeptFrom, or nil if all records are kept.
func unlessKept(kept int64, err error) error {
	switch {
	case err != nil:
		return notRead(err)
	case kept != 0:
		return tooOld(kept)
	}
	return nil
}

// tooOld refuses a call that needs records from before a time, in Unix nanoseconds.
func tooOld(kept int64) error {
	return errcode.Fail(errcode.Invalid, "startTime: give %d or later: the lake has the earlier records", (kept+999_999)/1e6)
}

// collect returns up to limit results, oldest first. It hands the wanted records to results in batches, each oldest first,
// until there are enough: a record may turn out to have no result.
func collect[T any](ctx context.Context, p *part, limit int, wanted func(*record.Record) bool, results func([]record.Record) ([]T, error)) ([]T, error) {
	var found []T
	var batch []record.Record
	dropped, walk := 0, p.Forward
	if p.newest {
		walk = p.Backward
	}
	flush := func() error {
		if p.newest {
			slices.Reverse(batch)
		}
		more, err := results(batch)
		if p.newest {
			slices.Reverse(more)
		}
		found, dropped, batch = append(found, more...), dropped+max(0, len(batch)-len(more)), nil
		return err
	}
	err := walk(ctx, p.filter, p.first, p.last, func(r *record.Record) error {
		if !wanted(r) {
			return nil
		}
		if batch = append(batch, *r); len(batch) < limit-len(found)+dropped {
			return nil
		}
		if err := flush(); err != nil || len(found) < limit {
			return err
		}
		return search.ErrEnough
	})
	if err == nil && len(batch) > 0 {
		err = flush()
	}
	if found = found[:min(len(found), limit)]; p.newest {
		slices.Reverse(found)
	}
	return found, err
}

// sequelRecords is how many of an account's records sequel reads for each order or trade.
const sequelRecords = 8

// sequel yields an account's records from a seq on, to learn what became of n orders or trades. It reports whether it
// has reached the end. For an old page it does not, and a search by id for each of them costs less.
func sequel(ctx context.Context, from *search.Stream, account, first uint64, n int, yield func(*record.Record)) (whole bool, err error) {
	left := sequelRecords * (n + 1)
	err = from.Forward(ctx, search.Filter{Account: account}, first, search.End, func(r *record.Record) error {
		yield(r)
		if left--; left == 0 {
			return search.ErrEnough
		}
		return nil
	})
	return left > 0, err
}

// searchesMax bounds the searches by id that a call runs at once.
const searchesMax = 8

// searchEach calls do for 0 to n-1, several at a time.
func searchEach(ctx context.Context, n int, do func(ctx context.Context, i int) error) error {
	all, running := errgroup.WithContext(ctx)
	all.SetLimit(searchesMax)
	for i := 0; i < n && running.Err() == nil; i++ {
		all.Go(func() error { return do(running, i) })
	}
	if err := all.Wait(); err != nil {
		return err
	}
	return ctx.Err()
}
