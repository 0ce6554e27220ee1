//go:build linux

package writer_test

import (
	"slices"
	"strings"
	"testing"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/writer"
)

// lifeOf returns entries as the feed shows them.
func lifeOf(instrument string) []Entry {
	return []Entry{
		Adjustment{Account: 1, Asset: "USD", Amount: dec("-7.001"), Reason: "funding", Instrument: instrument, Reference: 4},
		Adjustment{Account: 2, AccountText: uuid, Asset: "以太", Amount: dec("-12345678901234567890.123456789012345678"), Reason: "rebate", Reference: 5, ReferenceText: "r", Data: "\x00"},
		Settlement{Instrument: instrument, Day: 20261217, Price: dec("100.0123"), Data: "index"},
		Settlement{Instrument: instrument, Day: 20261218, Price: dec("-37.63"), Final: true},
		Delisting{Instrument: instrument},
		Adjustment{Account: 1, Asset: "USD", Amount: dec("3"), Reason: "liquidation", Instrument: instrument},
	}
}

func TestAnInstrumentsLifeComesBack(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	noError(t, w.List(t.Context(), Listing{Instrument: option, Tick: dec("0.05")}))
	for text, entries := range map[string][]Entry{
		"Reason is missing":   {Adjustment{Account: 1, Amount: dec("1")}},
		"is not listed":       {Adjustment{Account: 1, Reason: "funding", Instrument: "XYZ"}},
		"Day 20260230":        {Settlement{Instrument: "ABC", Day: 20260230, Price: dec("1")}},
		"Price is missing":    {Settlement{Instrument: "ABC", Day: 20260227}},
		"at most 12 decimals": {Settlement{Instrument: "ABC", Day: 20260227, Price: dec("0.0000000000001")}},
		"is delisted":         {tradeOf(1), Delisting{Instrument: "ABC"}, tradeOf(2)},
	} {
		wantError(t, w.Publish(1, entries...), ErrInvalid, text)
	}
	life := lifeOf(option)
	noError(t, w.Publish(1, life...))
	noError(t, w.Publish(2, life[0], tradeOf(2)))
	all := append(slices.Clone(life), life[0])
	for only, want := range map[string][]Entry{"": all, option: slices.Concat(all[:1], all[2:])} {
		var got []Entry
		for _, tx := range followed(t, w, FollowOptions{Instruments: strings.Fields(only), Types: []string{"deposit", "settlement", "trading_state"}}) {
			for _, e := range tx.Events {
				got = append(got, entryOf(e))
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("of %q: got %+v, want %+v", only, got, want)
		}
	}
	var last error
	for _, err := range Follow(t.Context(), FollowOptions{Shards: w.Shards(), UntilNow: true, Types: []string{"deposit"}}) {
		last = err
	}
	if last == nil || !strings.Contains(last.Error(), "must not skip") {
		t.Errorf("a consumer of deposits that handles no adjustment: %v", last)
	}
}

func TestADelistingLastsUntilTheEngineListsAgain(t *testing.T) {
	t.Parallel()
	o := writerOptions(t, startNode(t, t.TempDir()).MapPath)
	pair := Pair{Instrument: option, Tick: dec("0.05"), Base: "BTC", Lot: dec("0.1")}
	o.Pairs = []Pair{pair}
	w := openWriter(t, o)
	noError(t, w.List(t.Context(), Listing{Instrument: option, Tick: dec("0.02")}))
	trade := Trade{Instrument: option, ID: 1, Price: dec("1.02"), Volume: 1}
	end := slices.Concat([]Entry{trade, trade, Delisting{Instrument: "ABC"}}, lifeOf(option))
	noError(t, w.Publish(1, end...))
	for _, dir := range []string{o.Dir, t.TempDir(), t.TempDir()} {
		noError(t, w.Publish(1, end...))
		wantError(t, w.Publish(1, trade), ErrConflict, "entries")
		wantError(t, w.Publish(2, trade), ErrInvalid, "is delisted")
		wantError(t, w.List(t.Context(), Listing{Instrument: option, Tick: pair.Tick}), ErrConflict, "that it had")
		if n := writer.Inside(w).Kept(); n != 0 {
			t.Errorf("the writer keeps %d entries of listed instruments", n)
		}
		noError(t, w.Close())
		before := writer.Inside(w).Cache()
		o.Dir = dir
		w = openWriter(t, o)
		state, err := before.Load(t.Context(), writer.Inside(w).Recorder().Client())
		if err != nil || state.Formers.Len() != 2 {
			t.Fatalf("the state file has %+v, %v", state, err)
		}
	}
	pair.Tick, pair.Quote, trade.Price = dec("0.001"), "USD", dec("1.003")
	noError(t, w.ListPairs(t.Context(), pair))
	noError(t, w.Close())
	o.Dir = t.TempDir()
	w = openWriter(t, o)
	noError(t, w.Publish(1, end...))
	noError(t, w.Publish(2, trade))
	got := followed(t, w, FollowOptions{Types: []string{"trade"}})
	if e := got[1].Events[0]; e.Instrument != option || e.Trade.Price != trade.Price || e.Detail.GetTrade().Quantity != "0.1" {
		t.Errorf("after the new listing: %v", e.Detail)
	}
}
