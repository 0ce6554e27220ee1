package search

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// askedMax bounds the trimmed streams that are asked for an account. Further ones count as having it.
const askedMax = 200

// KeptEverywhereFrom is KeptFrom for an account's records in all instruments, including the delisted and released ones.
func KeptEverywhereFrom(ctx context.Context, storage *client.Client, account uint64, from int64) (kept int64, err error) {
	streams, err := trimmedStreams(ctx, storage, from)
	if err != nil {
		return 0, err
	}
	for i, st := range streams {
		symbol := record.MustSymbol(st.Instrument)
		trim, err := trimSince(ctx, storage, symbol, from)
		if trim == nil { // times never go back, so the other trims end before from too
			return 0, err
		}
		mayLack, err := MayLack(ctx, storage, st.Instrument, Filter{Account: account})
		if err != nil {
			return 0, err
		}
		if mayLack || i == askedMax {
			return endOf(ctx, storage, symbol, trim, from)
		}
	}
	return 0, nil
}

// trimmedStreams returns the instruments that have trimmed records and end at or after a time. The one with the newest
// trimmed record comes first.
func trimmedStreams(ctx context.Context, storage *client.Client, from int64) (all []*storagepb.InstrumentStats, err error) {
	err = storage.AskAll(ctx, func(shards []client.Shard) error {
		all = nil
		for _, shard := range shards {
			held, err := streamsIn(ctx, storage, shard.Name, from)
			if err != nil {
				return err
			}
			all = append(all, held...)
		}
		return nil
	})
	all = slices.DeleteFunc(all, func(st *storagepb.InstrumentStats) bool {
		isInstrument := !strings.HasPrefix(st.Instrument, "__")
		return !isInstrument || st.TrimmedSeq == 0 || st.LastTime < from
	})
	slices.SortFunc(all, func(a, b *storagepb.InstrumentStats) int { return cmp.Compare(b.TrimmedGlobalSeq, a.TrimmedGlobalSeq) })
	return all, err
}

// streamsIn returns a shard's streams, with the released ones that end at or after a time.
func streamsIn(ctx context.Context, storage *client.Client, shard string, from int64) ([]*storagepb.InstrumentStats, error) {
	held, err := storage.Listed(ctx, shard) // it has the newest of the released streams
	if err != nil {
		return nil, err
	}
	isRecentlyReleased := func(st *storagepb.InstrumentStats) bool { return st.Released && st.LastTime >= from }
	if !slices.ContainsFunc(held.Instruments, isRecentlyReleased) {
		return held.Instruments, nil
	}
	released, err := storage.Released(ctx, shard, from)
	return append(slices.DeleteFunc(held.Instruments, isRecentlyReleased), released...), err
}
