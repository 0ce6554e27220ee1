package search

import (
	"context"
	"errors"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// KeptFrom returns 0 if an instrument's shard has all records with a filter's id from a time on. If some may have been
// trimmed, it returns the first whole millisecond after the trimmed records. Times are in Unix nanoseconds.
func KeptFrom(ctx context.Context, storage Storage, instrument string, f Filter, from int64) (kept int64, err error) {
	symbol, err := record.InstrumentSymbol(instrument)
	if err != nil {
		return 0, err
	}
	trim, err := trimSince(ctx, storage, symbol, from)
	if trim == nil {
		return 0, err
	}
	mayLack, err := MayLack(ctx, storage, instrument, f)
	if !mayLack {
		return 0, err
	}
	return endOf(ctx, storage, symbol, trim, from)
}

// MayLack reports whether an instrument's shard may have trimmed records with a filter's id.
func MayLack(ctx context.Context, storage Storage, instrument string, f Filter) (bool, error) {
	symbol, err := record.InstrumentSymbol(instrument)
	if err != nil {
		return false, err
	}
	err = storage.Get(ctx, symbol, client.ByID{Account: f.Account, Order: f.Order, Trade: f.Trade, Limit: 1}, client.Replica{}, ignore)
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return true, nil
	}
	return false, err
}

func ignore([]record.Record) error { return nil }

// trimSince returns the shard's refusal if it has trimmed a stream's records from a time on, and otherwise nil.
func trimSince(ctx context.Context, storage Storage, symbol record.Symbol, from int64) (*rpcerr.Error, error) {
	err := storage.Scan(ctx, symbol, client.Range{FromTime: max(from, 1), Limit: 1}, client.Replica{}, ignore)
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return rpcerr.FromError(err), nil
	}
	return nil, err
}

// endOf returns the first whole millisecond after a trim that reaches the time from. A shard does not tell that time, so
// endOf bisects. The oldest kept record is only an upper bound: in a quiet stream it is much later.
func endOf(ctx context.Context, storage Storage, symbol record.Symbol, trim *rpcerr.Error, from int64) (int64, error) {
	const milli = int64(time.Millisecond)
	// Invariant: the shard refuses a scan from the millisecond low on, and serves one from high on.
	low, high := max(from, 0)/milli, int64(0)
	oldest := min(trim.FirstSeq, trim.LastSeq) // a stream's last record can always be read
	err := storage.Scan(ctx, symbol, client.Range{FromSeq: oldest, ToSeq: oldest}, client.Replica{}, func(rs []record.Record) error {
		high = rs[0].Time/milli + 1
		return nil
	})
	if err != nil {
		return 0, err
	}
	for low+1 < high {
		middle := low + (high-low)/2
		switch refusal, err := trimSince(ctx, storage, symbol, middle*milli); {
		case err != nil:
			return 0, err
		case refusal != nil:
			low = middle
		default:
			high = middle
		}
	}
	return (low + 1) * milli, nil
}
