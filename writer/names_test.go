//go:build linux

package writer_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestRealNamesAndAmountsComeBack(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o := writerOptions(t, "")
	w := openWriter(t, o)
	names := []string{"BTC/USDT:USDT", "M&M", "M M", "AAPL  250117C00150000", "GC=F", strings.Repeat("币", 21) + "1", "'\"\\%~"}
	most := strings.Repeat("9", 20) + "." + strings.Repeat("9", 18)
	entriesOf := func(name string) []Entry {
		return []Entry{
			Trade{Instrument: name, ID: 1, Price: dec("20000000000.01"), Volume: 1, MakerFeeAsset: name, MakerFee: dec("-" + most), TakerFeeAsset: name, TakerFee: dec("0.5")},
			Deposit{Account: 1, Asset: name, Amount: dec("18.446744073709551616")},
			Balance{Account: 1, Asset: name, Total: dec("12.345678901234567891"), Locked: dec("-9.223372036854775808"), AccountText: "a"},
		}
	}
	for i, name := range names {
		noError(t, w.ListPairs(t.Context(), Pair{Instrument: name, Tick: dec("0.01000000"), Base: name, Quote: "US D", Lot: dec("1.00000000")}))
		noError(t, w.Publish(uint64(i+1), entriesOf(name)...))
	}
	noError(t, w.Close())
	w = openWriter(t, o)
	for i, name := range names {
		noError(t, w.Publish(uint64(i+1), entriesOf(name)...))
		noError(t, w.ListPairs(t.Context(), Pair{Instrument: name, Tick: dec("0.01"), Base: name, Quote: "US D", Lot: dec("1")}))
		trades := followed(t, w, FollowOptions{Instruments: []string{name}, Types: []string{"trade"}})
		if len(trades) != 1 || trades[0].Events[0].Instrument != name {
			t.Fatalf("%s: %+v", name, trades)
		}
		all := followed(t, w, FollowOptions{Types: []string{"trade", "deposit", "balance"}})[i].Events
		all[0].Trade.MakerOffset, all[0].Trade.TakerOffset = 0, 0
		for k, want := range entriesOf(name) {
			if got := entryOf(all[k]); got != want {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		}
	}

	other := entriesOf(names[0])
	other[1] = Deposit{Account: 1, Asset: names[0], Amount: dec("36.893488147419103232")} // the same low 64 bits
	if err := w.Publish(1, other...); !errors.Is(err, ErrConflict) {
		t.Errorf("another amount under the same number: %v", err)
	}
	wide := dec("12.000000000000000001") // its Units alone would pass each check
	for want, e := range map[string]Entry{
		"Price 12.000000000000000001: use a multiple":    Trade{Instrument: names[0], ID: 1, Price: wide, Volume: 1},
		"Price 12.000000000000000001: use at most":       Settlement{Instrument: names[0], Day: 20261218, Price: wide},
		"Quantity 12.000000000000000001":                 Trade{Instrument: names[0], ID: 1, Price: dec("1"), Quantity: wide},
		"TakerFee 12.000000000000000001: use a multiple": Trade{Instrument: names[0], ID: 1, Price: dec("1"), Volume: 1, TakerFee: wide},
		"Margin 12.000000000000000001":                   AccountUpdate{Instrument: names[0], Account: 1, Margin: wide},
	} {
		wantError(t, w.Publish(100, e), ErrInvalid, want)
	}
	wantError(t, w.List(t.Context(), Listing{Instrument: "X", Tick: wide}), ErrInvalid, "Tick 12.000000000000000001")
	wantError(t, w.ListPairs(t.Context(), Pair{Instrument: "X", Lot: wide}), ErrInvalid, "Lot 12.000000000000000001")
	for want, b := range map[string]Balance{
		"18 after":           {Total: Decimal{Units: 1, Scale: 19}},
		"printable":          {Asset: "A\u202e"},
		"64 bytes":           {Asset: strings.Repeat("A", 65)},
		"stands for another": {Asset: "~ABCDEFGHIJKLMNO"},
	} {
		b.Account = 1
		if err := w.Publish(100, b); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v", b, err)
		}
	}
}

// Release v0.4 knows neither the high part of an amount nor an asset's digest, and stops only at an unknown type.
func TestWhatAnEarlierReaderWouldMisreadHasItsOwnType(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	const wide = "20.000000000000000001"
	noError(t, w.Publish(1,
		Balance{Account: 1, Asset: "ETH", Total: dec("1.000000000000000001")},
		Balance{Account: 1, Asset: "ETH", Total: dec(wide)},
		Balance{Account: 1, Asset: "ETH", Locked: dec(wide)},
		Deposit{Account: 1, Asset: "以太", Amount: dec("1")},
	))
	noError(t, w.WaitDurable(t.Context()))
	m, err := client.LoadMap(w.Shards())
	noError(t, err)
	shards, err := client.New(m, client.Options{})
	noError(t, err)
	defer shards.Close()
	var got []record.Type
	noError(t, shards.Scan(t.Context(), record.MustSymbol(record.AccountStream), client.Range{}, client.Replica{}, func(rs []record.Record) error {
		for _, r := range rs {
			if r.Type.IsAssetEntry() {
				got = append(got, r.Type)
			}
		}
		return nil
	}))
	if want := []record.Type{record.TypeAssetEntry, record.TypeWideAssetEntry, record.TypeWideAssetEntry, record.TypeWideAssetEntry}; !slices.Equal(got, want) {
		t.Errorf("types %v, want %v", got, want)
	}
}
