package feed

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// step is a transaction and the position after it.
type step struct {
	records []*record.Record
	to      position
}

// reader checks a consumer's position, and reads the valid transactions after it.
type reader struct {
	Source
	headerOnly bool        // see positionAfter
	runs       chan []step // the first has one step without records, which confirms the consumer's position

	gathered []step           // the next run
	records  []*record.Record // of those steps

	start     position // where the consumer begins, as it is told
	at        position
	journal   *storagepb.JournalState // when the read began
	confirmed bool

	branch   lineage.Name // a history that has written the last record itself
	branchID string       // its author
}

func (r *reader) run(ctx context.Context, req *feedpb.FollowRequest) (err error) {
	if r.at, r.journal, err = r.resolve(ctx, req.After); err == nil {
		r.start = r.identify(ctx, r.at, r.journal.GetIdentity().Name(), r.headerOnly)
		err = r.follow(ctx, req.UntilNow)
	}
	if errors.Is(err, rpcerr.ErrTrimmed) && r.at.checked && !r.confirmed { // perhaps only the record to compare is gone
		r.at = position{globalSeq: r.at.globalSeq}
		err = r.follow(ctx, req.UntilNow)
	}
	err = cmp.Or(err, r.flush(ctx))
	lastValid, voided := history.LastValid(err)
	switch {
	case voided:
		return errVoided(r.at, lastValid)
	case errors.Is(err, client.ErrRewritten): // its text has records, which a trader must not see
		return errRewritten(r.at, "its record is gone")
	case errors.Is(err, rpcerr.ErrTrimmed):
		return r.errTrimmed(ctx, r.at.globalSeq)
	}
	return err
}

func (r *reader) follow(ctx context.Context, untilNow bool) error {
	after := r.at.globalSeq
	if r.at.checked {
		after-- // to compare the position's record
	}
	f := history.Of(r.Storage).Follow(after)
	f.Expect(r.journal.GetIdentity().Name())
	f.Flush = func() error { return r.flush(ctx) }
	take := func(t history.Transactions) error { return r.take(ctx, t, f.History()) }
	stored, err := f.Read(ctx, take)
	err = cmp.Or(err, r.flush(ctx))
	switch {
	case err != nil:
		return err
	case !r.confirmed && r.at.checked, untilNow && f.Through() < stored && r.hasJournal(ctx):
		return fmt.Errorf("the shards lack record %d or the rest of its transaction", f.Through()+1)
	}
	if err := r.confirm(ctx); err != nil || untilNow {
		return err
	}
	return f.Tail(ctx, take)
}

// hasJournal reports whether all stored records are final. Without a journal, the newest ones often follow a gap.
func (r *reader) hasJournal(ctx context.Context) bool {
	state, err := r.Storage.Journal(ctx)
	return err != nil || state.IsOpen()
}

func (r *reader) take(ctx context.Context, t history.Transactions, name lineage.Name) error {
	rs := t.Valid()
	if !r.confirmed {
		if err := r.check(ctx, t); err != nil {
			return err
		}
		if r.at.checked {
			rs = rs[1:]
		}
	}
	if err := r.confirm(ctx); err != nil || len(rs) == 0 {
		return err
	}
	r.at = positionAfter(rs[len(rs)-1], r.headerOnly)
	r.at.history = r.author(name, r.at.globalSeq)
	r.records = append(r.records, rs...)
	r.gathered = append(r.gathered, step{slices.Clip(r.records[len(r.records)-len(rs):]), r.at})
	if len(r.records) < runRecords {
		return nil
	}
	return r.flush(ctx)
}

// author is the function of that name. Once a history has written a record itself, it has written all later ones.
func (r *reader) author(name lineage.Name, globalSeq uint64) string {
	if name == r.branch {
		return r.branchID
	}
	id := author(name, globalSeq)
	if id == author(name, math.MaxUint64) {
		r.branch, r.branchID = name, id
	}
	return id
}

// check compares the consumer's position with the first record that was read.
func (r *reader) check(ctx context.Context, t history.Transactions) error {
	first := t.Records[t.Voids]
	switch {
	case r.at.checked && t.Cut() != nil:
		return t.Cut()
	case r.at.checked && !r.at.isAfter(first):
		return errRewritten(r.at, "another record has its number")
	case r.at.globalSeq == 0, r.journal.IsOpen() && r.at.globalSeq >= r.journal.Start: // the journal has no void records
		return nil
	}
	return r.checkNotVoid(ctx, first)
}

func (r *reader) confirm(ctx context.Context) error {
	if r.confirmed {
		return nil
	}
	r.confirmed, r.at = true, r.start
	r.gathered = []step{{to: r.at}}
	return r.flush(ctx)
}

func (r *reader) flush(ctx context.Context) error {
	if len(r.gathered) == 0 {
		return nil
	}
	select {
	case r.runs <- r.gathered:
		r.gathered, r.records = make([]step, 0, len(r.gathered)), make([]*record.Record, 0, min(len(r.records), runRecords))
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
