package trim

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

var accountStream = record.MustSymbol(record.AccountStream)

var errNeedsCheckpoints = errors.New("--keep-hot: needs --checkpoint-listen: without a checkpoint no exchange starts on shards that lack old records")

// CheckEngine fails if ForeignOnly is set and the shards have the records of an exchange. Shards that are empty or do
// not answer pass, because each round checks again.
func (t *Trimmer) CheckEngine(ctx context.Context) error {
	if t.ForeignOnly {
		if first, err := t.recordAt(ctx, accountStream, 1); err == nil && !first.IsSequenceMark() {
			return errNeedsCheckpoints
		}
	}
	return nil
}

// isForeign reports whether another engine than the exchange has written the records. Its account stream begins with a
// sequence mark, or it trades without having opened any account.
func (t *Trimmer) isForeign(ctx context.Context, contents *readback.Contents, accounts *stream) (bool, error) {
	if accounts == nil || accounts.last == 0 {
		return !contents.HasRows(tables.CashMovements) && (contents.HasRows(tables.Trades) || contents.HasRows(tables.OrderEvents)), nil
	}
	first, err := t.recordAt(ctx, accountStream, 1)
	return first.IsSequenceMark(), err
}

// stepForeign is step for a foreign engine. Its records cannot be replayed, and it starts without a checkpoint. Instead,
// the shards keep all from the last sequence mark on, and the account stream from the first opening on: the feed finds
// the owners of accounts there.
func (t *Trimmer) stepForeign(ctx context.Context, contents *readback.Contents, limit readback.Point, held map[record.Symbol]*stream) (uint64, error) {
	after, ownersNext, err := t.trimmedThrough(ctx, held)
	if err == nil {
		limit.GlobalSeq, err = t.beforeLastMark(ctx, held[accountStream], min(limit.GlobalSeq, after+stepRecords))
	}
	if err != nil || limit.GlobalSeq <= after {
		return 0, err
	}
	through, err := checkedCut(ctx, contents, after, limit)
	if err != nil || through == 0 {
		return 0, err
	}
	var behind *behindError
	advanced := false
	err = contents.Read(ctx, after, through, record.Symbol{}, func(rs []record.Record) error {
		s := held[rs[0].Instrument]
		if s == nil {
			return fmt.Errorf("no shard has %s: correct the shard map", rs[0].Instrument)
		}
		for i := 0; i < len(rs) && rs[i].Instrument == accountStream; i++ {
			if ownersNext = ownersNext || !rs[i].IsSequenceMark(); ownersNext {
				rs = rs[:i]
			}
		}
		err := s.addAll(rs, &behind)
		advanced = advanced || s.Seq > s.trimmed
		return errors.Join(err, ctx.Err())
	})
	switch {
	case err != nil:
		return 0, fmt.Errorf("read back records %d to %d from lake %s: %w", after+1, through, t.Lake.Root(), err)
	case behind != nil:
		return 0, behind
	case !advanced:
		return 0, nil
	}
	return t.finish(ctx, held, through)
}

// trimmedThrough returns a position up to which nothing is left to trim, even if the last round was interrupted.
// ownersNext is set if the account stream is trimmed up to an account's opening.
func (t *Trimmer) trimmedThrough(ctx context.Context, held map[record.Symbol]*stream) (after uint64, ownersNext bool, err error) {
	for _, s := range held {
		after = max(after, s.GlobalSeq)
	}
	for sym, s := range held {
		if s.trimmed == s.last {
			continue
		}
		next, err := t.recordAt(ctx, sym, s.trimmed+1)
		switch {
		case err != nil:
			return 0, false, err
		case sym == accountStream && !next.IsSequenceMark():
			ownersNext = true
		default:
			after = min(after, next.GlobalSeq-1)
		}
	}
	return after, ownersNext, nil
}

// beforeLastMark lowers a position to before the last record of the account stream. If that is no sequence mark, the
// rest of its transaction is on its way, and ends with one.
func (t *Trimmer) beforeLastMark(ctx context.Context, accounts *stream, position uint64) (uint64, error) {
	if accounts == nil || accounts.last == 0 {
		return position, nil
	}
	last, err := t.recordAt(ctx, accountStream, accounts.last)
	return min(position, last.GlobalSeq-1), err
}

func (t *Trimmer) recordAt(ctx context.Context, sym record.Symbol, seq uint64) (r record.Record, err error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	err = t.Client.Scan(ctx, sym, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
		r = rs[0]
		return nil
	})
	if err == nil && r.Seq != seq {
		err = fmt.Errorf("the shard of %s has lost seq %d", sym, seq)
	}
	return r, err
}
