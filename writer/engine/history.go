// Package engine has the storage side of a foreign engine's writer: it reads the engine's sequence numbers back from
// the records, and runs an embedded storage node.
//
// # Sequence marks
//
// A record has no room for the engine's sequence number. So a transaction has the number after that of the one before
// it, unless its last record is a sequence mark (record.Record.IsSequenceMark), which states the number. A mark that
// repeats the number before it ends a transaction of the writer itself, such as a listing.
//
// The writer keeps two rules: the cluster's first record is a mark, and so is the last record of the account stream.
// The lake's trimmer keeps the records after the last mark in the shards. The sequence is therefore as durable as the
// records, and needs no file.
package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Accounts is record.AccountStream.
var Accounts = record.MustSymbol(record.AccountStream)

// errEnough ends a read.
var errEnough = errors.New("read far enough")

// markFrom returns the first mark at or after a seq of the account stream.
func markFrom(ctx context.Context, c *client.Client, seq uint64) (mark *record.Record, err error) {
	for n, more := uint64(1), true; mark == nil && more && err == nil; seq, n = seq+n, 2*n {
		more = false
		err = c.Scan(ctx, Accounts, client.Range{FromSeq: seq, ToSeq: seq + n - 1}, client.Replica{}, func(rs []record.Record) error {
			for i := 0; i < len(rs) && mark == nil; i++ {
				if more = true; rs[i].IsSequenceMark() {
					mark = &rs[i]
				}
			}
			return nil
		})
	}
	if mark == nil && err == nil {
		err = fmt.Errorf("%w: %s does not end with a sequence mark", record.ErrCorrupt, Accounts)
	}
	return mark, err
}

// numbered returns the number of the transaction that follows number last, and its records without a mark.
func numbered(last uint64, rs []*record.Record) (uint64, []*record.Record) {
	if end := rs[len(rs)-1]; end.IsSequenceMark() {
		return end.AccountOpened().Sequence, rs[:len(rs)-1]
	}
	return last + 1, rs
}

// windowRecords is about how many records a Window holds: 2 MiB.
const windowRecords = 1 << 14

// Window holds the stored transactions with the numbers From to To. An engine that repeats one usually repeats the next
// ones too.
type Window struct {
	From, To     uint64
	Transactions map[uint64][]record.Record

	records int
}

func windowAfter(mark *record.Record, from uint64) *Window {
	return &Window{From: from, To: mark.AccountOpened().Sequence, Transactions: make(map[uint64][]record.Record)}
}

// Has reports whether the window covers a sequence number. A nil window covers none.
func (w *Window) Has(sequence uint64) bool { return w != nil && w.From <= sequence && sequence <= w.To }

// add takes the next transaction.
func (w *Window) add(transaction []*record.Record) {
	sequence, rs := numbered(w.To, transaction)
	if sequence == w.To { // the writer's own
		return
	}
	if w.To = sequence; sequence < w.From {
		return
	}
	copied := make([]record.Record, len(rs))
	for i, r := range rs {
		copied[i] = *r
	}
	w.Transactions[sequence], w.records = copied, w.records+len(rs)+1
}

// recentRecords bounds the search for a mark in the outbox and in the journal, which have no index of marks.
const recentRecords = 1 << 20

// RecentWindow reads from a published sequence number on, without storage. It returns nil if that transaction is not
// among the outbox's recent records.
func RecentWindow(o *outbox.Writer, from uint64) *Window {
	published := o.Published()
	end, nextEnd := published, published // ends of transactions, which trail the search by about a window
	for r := range o.Backward(published) {
		if published-r.GlobalSeq > recentRecords {
			return nil
		}
		if isMarkBefore(r, from) {
			break
		}
		if r.IsSequenceMark() && nextEnd-r.GlobalSeq >= windowRecords {
			end, nextEnd = nextEnd, r.GlobalSeq
		}
	}
	var w *Window
	var newestFirst, transaction []*record.Record
	for r := range o.Backward(end) {
		if isMarkBefore(r, from) {
			w = windowAfter(r, from)
			break
		}
		newestFirst = append(newestFirst, new(*r))
	}
	if w == nil {
		return nil
	}
	for _, r := range slices.Backward(newestFirst) {
		if transaction = append(transaction, r); r.Flags&record.FlagLast != 0 {
			w.add(transaction)
			transaction = transaction[:0]
		}
	}
	return w
}

func isMarkBefore(r *record.Record, sequence uint64) bool {
	return r.IsSequenceMark() && r.AccountOpened().Sequence < sequence
}

// ReadWindow reads from a sequence number on, up to which all is durable. The error wraps rpcerr.ErrTrimmed if only
// the lake has that transaction.
func ReadWindow(ctx context.Context, c *client.Client, from uint64) (*Window, error) {
	mark, err := markBefore(ctx, c, from)
	if err != nil {
		return nil, err
	}
	w := windowAfter(mark, from)
	_, err = history.Of(c).Follow(mark.GlobalSeq).Read(ctx, func(t history.Transactions) error {
		if w.add(t.Records); w.records >= windowRecords {
			return errEnough
		}
		return nil
	})
	switch {
	case err != nil && !errors.Is(err, errEnough):
		return nil, err
	case w.To < from:
		return nil, errors.New("the shards do not have it yet")
	}
	return w, nil
}

// markBefore returns the last mark with a lower sequence number, by a binary search.
func markBefore(ctx context.Context, c *client.Client, sequence uint64) (found *record.Record, err error) {
	stream, err := c.Instrument(ctx, Accounts, client.Replica{})
	if err != nil {
		return nil, err
	}
	for low, high := stream.TrimmedSeq+1, max(stream.LastSeq, 1); low <= high; {
		middle := low + (high-low)/2
		mark, err := markFrom(ctx, c, middle)
		switch {
		case err != nil:
			return nil, err
		case mark.AccountOpened().Sequence < sequence:
			found, low = mark, mark.Seq+1
		default:
			high = middle - 1
		}
	}
	if found == nil {
		found, err = markInJournal(ctx, c, sequence)
	}
	if found == nil && err == nil {
		err = fmt.Errorf("%w: it is in %s", rpcerr.ErrTrimmed, stream.Where)
	}
	return found, err
}

// markInJournal is markBefore for the journal's recent records, which can outlive those of the shards. It may find none.
func markInJournal(ctx context.Context, c *client.Client, sequence uint64) (found *record.Record, err error) {
	journal, err := c.Journal(ctx)
	if err != nil || !journal.IsOpen() {
		return nil, err
	}
	_, err = history.Of(c).Follow(max(journal.Start, journal.End-min(journal.End, recentRecords))).Read(ctx, func(t history.Transactions) error {
		if last := t.Records[len(t.Records)-1]; isMarkBefore(last, sequence) {
			found = new(*last)
		} else if last.IsSequenceMark() {
			return errEnough
		}
		return nil
	})
	if errors.Is(err, errEnough) {
		err = nil
	}
	return found, err
}
