//go:build linux

package writer_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/writer/engine"
)

var tier = FieldsOf(map[string]string{"tier": "vip", "liquidation": "false"})

// asSent has an entry of each kind that v0.7 lacks, as a follower gets it.
func asSent(name string) []Entry {
	return []Entry{
		Trade{
			Instrument: name, ID: 1, Price: dec("64000.125"), Quantity: dec("0.00000017"), Fields: tier,
			MakerOffset: record.Net, TakerOffset: record.Net, MakerFee: dec("0.01"), TakerFee: dec("0.02"),
		},
		Order{
			Instrument: name, ID: 2, Side: Sell, Offset: record.Net, Kind: Limit, TimeInForce: GTD, ValidUntil: 20301231, Price: dec("0"), Quantity: dec("1.5"),
			Trigger: Fall, TriggerPrice: dec("-3"), DisplayQuantity: dec("0.5"),
		},
		Triggered{Instrument: name, ID: 2, Offset: record.Net},
		Amend{Instrument: name, OrderID: 2, Offset: record.Net, Quantity: dec("1"), OldQuantity: dec("1.5")},
		Cancel{Instrument: name, OrderID: 2, Offset: record.Net, Reason: record.CancelByUser},
		Rejection{Instrument: "no such thing", Request: "submit", Cause: "unknown-instrument", Quantity: dec("-1"), Account: 7},
		TradingState{Instrument: name, Halted: true, Phase: record.Auction, Fields: tier},
		Other{Kind: "recall-request", Instrument: name, Fields: tier},
	}
}

func allEvents(t *testing.T, w *Writer) (events []Event) {
	t.Helper()
	for _, transaction := range followed(t, w, FollowOptions{}) {
		events = append(events, transaction.Events...)
	}
	return events
}

func TestEntriesAsSentComeBackEqual(t *testing.T) {
	t.Parallel()
	w, want := openWriter(t, writerOptions(t, "")), asSent("BTC-USD")
	noError(t, w.Publish(1, want...))
	var got []Entry
	for _, e := range allEvents(t, w) {
		if e.Type != "listing" {
			got = append(got, entryOf(e))
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestAnInstrumentGetsItsTickLotAndFieldsLater(t *testing.T) {
	t.Parallel()
	o := writerOptions(t, startNode(t, t.TempDir()).MapPath)
	w := openWriter(t, o)
	restart := func() {
		noError(t, w.Close())
		noError(t, os.Remove(filepath.Join(o.Dir, engine.CacheName)))
		w = openWriter(t, o)
	}
	first, inLots := Trade{Instrument: "X", ID: 1, Price: dec("1.23"), Quantity: dec("4"), Fields: tier}, Trade{Instrument: "X", ID: 2, Price: dec("1.5"), Volume: 3}
	noError(t, w.Publish(1, first))
	noError(t, w.ListPairs(t.Context(), Pair{Instrument: "X", Fields: tier}))
	restart()
	wantError(t, w.Publish(2, inLots), ErrInvalid, "has no tick")
	noError(t, w.ListPairs(t.Context(), Pair{Instrument: "X", Fields: tier})) // it changes nothing
	noError(t, w.ListPairs(t.Context(), Pair{Instrument: "X", Tick: dec("0.5"), Lot: dec("2")}))
	noError(t, w.Publish(2, inLots, first))
	restart()
	noError(t, w.ListPairs(t.Context(), Pair{Instrument: "X", Tick: dec("0.1"), Fields: FieldsOf(map[string]string{"tier": "none"})}))

	padded := first
	padded.Price, padded.Quantity = dec("1.2300"), dec("4.0")
	noError(t, w.Publish(1, padded))
	noError(t, w.Publish(2, inLots, padded))
	padded.Fields = FieldsOf(map[string]string{"tier": "vip"})
	wantError(t, w.Publish(1, padded), ErrConflict, "the fields")
	padded.Quantity = dec("4.1")
	wantError(t, w.Publish(1, padded), ErrConflict, "quantity 4 not 4.1")

	var got []string
	for _, e := range allEvents(t, w) {
		switch {
		case e.Trade != nil:
			got = append(got, e.Trade.Price.String(), Decimal{Units: e.Trade.Volume}.String(), e.Detail.GetTrade().Quantity)
		case e.Instrument == "X":
			got = append(got, "tick "+e.Detail.GetListing().Tick+" "+e.Detail.Fields["tier"])
		}
	}
	want := []string{"tick  ", "1.23", "0", "4", "tick  vip", "tick 0.5 ", "1.5", "3", "6", "1.23", "2", "4", "tick 0.1 none"}
	if !slices.Equal(got, want) {
		t.Errorf("got  %q\nwant %q", got, want)
	}
}

func TestADelistedInstrumentIsNotListedByAnEvent(t *testing.T) {
	t.Parallel()
	w, trade := openWriter(t, writerOptions(t, "")), asSent("X")[0]
	noError(t, w.Publish(1, trade, Delisting{Instrument: "X", Fields: tier}))
	noError(t, w.Publish(1, trade, Delisting{Instrument: "X", Fields: tier}))
	wantError(t, w.Publish(2, trade), ErrInvalid, "is delisted")
	noError(t, w.List(t.Context(), Listing{Instrument: "X"}))
	noError(t, w.Publish(2, trade, Delisting{Instrument: "ABC"}))
	wantError(t, w.List(t.Context(), Listing{Instrument: "ABC"}), ErrInvalid, "had a tick")
}
