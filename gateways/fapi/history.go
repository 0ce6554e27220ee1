package fapi

import (
	"context"
	"errors"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// explained tells a client what to do about a search that was too long.
func explained(err error) error {
	if errors.Is(err, errTooMany) {
		return errcode.Fail(errcode.Invalid, "%v: narrow the call with startTime and endTime, or ask the lake", err)
	}
	return err
}

// part is the events of a stream that a call searches.
type part struct {
	*stream
	sought       finding.Sought
	id           uint64
	since, until int64  // see storagepb.FindQuery
	after        uint64 // a global sequence number
	newest       bool   // the call wants the newest events, not the oldest
	anchored     bool   // the shard has a record at or before the id with which the call begins
}

// partOf returns the events of an account in the time of a call.
func (s *Server) partOf(name string, p *span.Trades, sought finding.Sought) (*part, error) {
	from, err := s.history(name)
	return &part{stream: from, sought: sought, id: p.Account, since: p.From, until: p.To + 1, newest: !p.BeginsFirst}, err
}

// seek leaves out the events before the first one with an id of at least least. The ids must rise. idOf returns 0 for a record
// without one.
func (p *part) seek(ctx context.Context, least int64, idOf func(*record.Record) uint64) error {
	if least == 0 {
		return nil
	}
	// first returns the position and id of the first event that a query finds, or zeros.
	first := func(q *storagepb.FindQuery) (globalSeq, id uint64, err error) {
		q.Limit = 1
		err = p.records(ctx, q, func(r *record.Record) error {
			if idOf(r) == 0 {
				return nil
			}
			globalSeq, id = r.GlobalSeq, idOf(r)
			p.anchored = p.anchored || id <= uint64(least)
			return client.ErrEnough
		})
		return globalSeq, id, err
	}
	q := p.query(p.sought, p.id)
	q.OldestFirst = false
	// Invariant: no event up to p.after has reached the id, and all after high have.
	high, id, err := first(q)
	if id < uint64(least) {
		p.after = high
	}
	for p.after < high && err == nil {
		middle := p.after + (high-p.after)/2
		q = p.query(p.sought, p.id)
		q.After, q.Before = middle, high+1
		var globalSeq uint64
		switch globalSeq, id, err = first(q); {
		case id == uint64(least):
			p.after, high = globalSeq-1, globalSeq-1
		case id != 0 && id < uint64(least):
			p.after = globalSeq
		default:
			high = middle
		}
	}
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
	case p.newest && p.sought != finding.Order:
		return s.checkKeptFrom(ctx, p, s.defaultFrom(call))
	}
	return s.checkKeptFrom(ctx, p, call.From)
}

// checkKeptFrom returns an error if some of the records from a time on may have been trimmed.
func (s *Server) checkKeptFrom(ctx context.Context, p *part, from int64) error {
	q := p.query(p.sought, p.id)
	q.Since = from
	return unlessKept(s.options.Storage.KeptFrom(ctx, q))
}

// unlessKept returns the error for a result of client.Client.KeptFrom, or nil if all records are kept.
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

// collect returns up to limit results, oldest first. It hands the records of the wanted events to results in batches, each
// oldest first, until there are enough: a record may turn out to have no result.
func collect[T any](ctx context.Context, p *part, limit int, wanted func(client.Event) bool, results func([]record.Record) ([]T, error)) ([]T, error) {
	var found []T
	var batch []record.Record
	dropped, q := 0, p.query(p.sought, p.id)
	q.Since, q.Until, q.After, q.OldestFirst, q.Limit = p.since, p.until, p.after, !p.newest, uint32(min(limit, finding.LimitMax))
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
	err := p.walk(ctx, q, func(e client.Event) error {
		if !wanted(e) {
			return nil
		}
		if batch = append(batch, e.Records[0]); len(batch) < limit-len(found)+dropped {
			return nil
		}
		if err := flush(); err != nil || len(found) < limit {
			return err
		}
		return client.ErrEnough
	})
	if err == nil && len(batch) > 0 {
		err = flush()
	}
	if found = found[:min(len(found), limit)]; p.newest {
		slices.Reverse(found)
	}
	return found, err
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
