package storagenode_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// tradesOf returns transactions of one trade of account 7 and its fee.
func tradesOf(first uint64, n int) []record.Record {
	rs := make([]record.Record, 2*n)
	for i := range rs {
		r := &rs[i]
		if i%2 == 0 {
			r.Begin(record.TypeTradeExecuted)
			r.TradeExecuted().TradeID, r.TradeExecuted().MakerAccount = first+uint64(i), 7
		} else {
			r.Begin(record.TypeAssetEntry)
			r.AssetEntry().Back = 1
			r.SetLast()
		}
		r.Instrument, r.Seq, r.GlobalSeq = record.MustSymbol("A"), first+uint64(i), first+uint64(i)
	}
	return rs
}

// Nothing delivers here, as after the death of a writer.
func TestFindHasWhatOnlyTheJournalHas(t *testing.T) {
	_, cl, s := journalCluster(t)
	query := &storagepb.FindQuery{Sought: storagepb.Sought_SOUGHT_FILLS, Id: 7, Limit: 2}
	end := uint64(0)
	for _, n := range []int{2, 3000, 2, 5000} {
		rs := tradesOf(end+1, n)
		end = writeJournal(t, s, rs).End
		found, err := cl.Find(t.Context(), query)
		succeeds(t, err)
		events, err := found.Parts[0].Events.Split()
		succeeds(t, err)
		if want := slices.Concat(rs[len(rs)-2:], rs[len(rs)-4:len(rs)-2]); !slices.Equal(slices.Concat(events...), want) || found.End != end {
			t.Fatalf("up to %d: got %v, want %v", end, events, want)
		}
	}

	_, err := cl.TrimJournal(t.Context(), &storagepb.JournalTrimRequest{Through: end})
	succeeds(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if found, err := cl.Find(ctx, query); err == nil {
		t.Errorf("while neither the shard nor the journal has the records: %v, %v", found, err)
	}
}
