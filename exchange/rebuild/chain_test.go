package rebuild

import (
	"bytes"
	"slices"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// Triggered orders, the cancels after a participant is stopped, and the end of an auction each take several transactions. If the
// exchange dies between two of them, its successor produces the same remaining records.
func TestChainsGoOn(t *testing.T) {
	long.Scenario(t)
	chains, stops, auctions, f := 0, 0, 0, newFlow(t, 11)
	for i := range 6000 {
		if i%1500 == 0 {
			f = newFlow(t, 11+uint64(i))
		}
		file, at := encoded(t, f.ex.Snapshot()), len(f.sink.Records())
		f.step()
		records := f.sink.Records()[at:]
		activated := slices.ContainsFunc(records, func(r record.Record) bool { return r.Type == record.TypeOrderTriggered })
		auction := len(records) > 2 && (records[0].Type == record.TypeTradeExecuted || records[0].Type == record.TypeTradingState && records[1].Type == record.TypeTradeExecuted)
		first := slices.IndexFunc(records, func(r record.Record) bool { return r.Flags&record.FlagLast != 0 }) + 1
		if len(records) == 0 || f.sink.room != 0 {
			continue
		}
		switch records[0].Type {
		case record.TypeTradeExecuted, record.TypeTradingState:
			if !auction {
				continue
			}
		case record.TypeParticipantState:
			stops += len(records) - 1
		case record.TypeOrderInsert, record.TypeOrderAmend:
			if !activated {
				continue
			}
		default:
			continue
		}
		for end := first; end < len(records); end++ {
			if records[end-1].Flags&record.FlagLast == 0 {
				continue
			}
			b := after(t, file)
			for _, r := range records[:end] {
				if err := b.Add(&r); err != nil {
					t.Fatal(err)
				}
			}
			next := newSink(b.GlobalSeq())
			ex, err := b.Exchange(gateway.New(next, gateway.Options{HeadroomRecords: 8}))
			if err != nil {
				t.Fatal(err)
			}
			ex.SetLiveOrdersMax(liveOrdersMax)
			if auction {
				ex.Cancel(f.now, &core.CancelOrder{Instrument: records[0].Instrument, Account: 1}) // comes after the whole auction
				ex.SetPhase(f.now, records[0].Instrument, f.phased)
				auctions++
			}
			ex.ActivateElected(f.now)
			if !bytes.Equal(record.SliceBytes(next.Records()), record.SliceBytes(records[end:])) {
				t.Fatalf("command %d, %s: after %d of %d records it goes on with %v", i, f.said, end, len(records), next.Records())
			}
			chains++
		}
	}
	if chains-auctions < 10 || stops < 3 || auctions < 5 {
		t.Errorf("only %d chains were cut, %d of them auctions; stops cancelled %d orders", chains, auctions, stops)
	}
}
