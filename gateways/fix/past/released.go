package past

import (
	"context"
	"maps"
	"math"
	"slices"

	"github.com/countinghouse/countinghouse/gateways/fix/received"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Streams returns a shard's instruments, and the released ones in which a client may lack reports.
func (r *Reader) Streams(ctx context.Context, shard string, has map[uint64]received.Reports) ([]*storagepb.InstrumentStats, error) {
	held, err := r.Storage.DurableInstruments(ctx, shard)
	if err != nil || !slices.ContainsFunc(held.Instruments, (*storagepb.InstrumentStats).GetReleased) {
		return held.GetInstruments(), err
	}
	from, cursors := int64(math.MaxInt64), make(map[string]uint64)
	for _, h := range has {
		from = min(from, h.Until.UnixNano())
		maps.Copy(cursors, h.Read)
	}
	recent, err := r.Storage.Released(ctx, shard, from)
	if err != nil {
		return nil, err
	}
	begun, err := r.Storage.Stubs(ctx, shard, client.Replica{}, slices.Collect(maps.Keys(cursors)))
	if err != nil {
		return nil, err
	}
	seen := make(map[string]bool)
	return slices.DeleteFunc(slices.Concat(held.Instruments, recent, begun.Instruments), func(st *storagepb.InstrumentStats) (again bool) {
		again, seen[st.Instrument] = seen[st.Instrument], true
		return again
	}), nil
}

// hasShard reports whether a stream is in the shard map, or has ended in a shard.
func (r *Reader) hasShard(ctx context.Context, symbol record.Symbol) bool {
	if r.Storage.ShardOf(symbol.String()) != nil {
		return true
	}
	shard, _ := r.Storage.Ended(ctx, symbol)
	return shard != ""
}
