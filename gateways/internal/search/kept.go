package search

import (
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// KeptFrom returns 0 if an instrument's shard has all records with a filter's id from a time on. If some may have been
// trimmed, it returns a time from which on none were. Times are in Unix nanoseconds.
func KeptFrom(ctx context.Context, storage Storage, instrument string, f Filter, from int64) (kept int64, err error) {
	symbol, err := record.InstrumentSymbol(instrument)
	if err != nil {
		return 0, err
	}
	ignore := func([]record.Record) error { return nil }
	err = storage.Scan(ctx, symbol, client.Range{FromTime: max(from, 1), Limit: 1}, client.Replica{}, ignore)
	if !errors.Is(err, rpcerr.ErrTrimmed) {
		return 0, err
	}
	err = storage.Get(ctx, symbol, client.ByID{Account: f.Account, Order: f.Order, Trade: f.Trade, Limit: 1}, client.Replica{}, ignore)
	refused, isRefusal := errors.AsType[*rpcerr.Error](err)
	if !isRefusal || !errors.Is(err, rpcerr.ErrTrimmed) {
		return 0, err
	}
	oldest := min(refused.FirstSeq, refused.LastSeq) // a stream's last record can always be read
	err = storage.Scan(ctx, symbol, client.Range{FromSeq: oldest, ToSeq: oldest}, client.Replica{}, func(rs []record.Record) error {
		kept = rs[0].Time + 1
		return nil
	})
	return kept, err
}
