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
			Trade{Instrument: name, ID: 1, Price: dec("20000000000.01"), Volume: 1, MakerFeeAsset: name, WideMakerFee: "-" + most, TakerFeeAsset: name, TakerFee: dec("0.5")},
			Deposit{Account: 1, Asset: name, WideAmount: "18.446744073709551616"},
			Balance{Account: 1, Asset: name, WideTotal: "12.345678901234567891", Locked: dec("-9.223372036854775808"), AccountText: "a"},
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
		trades := followed(t, w, FollowOptions{Instruments: []string{name}, Types: []string{"trade"}, WideAmounts: true})
		if len(trades) != 1 || trades[0].Events[0].Instrument != name {
			t.Fatalf("%s: %+v", name, trades)
		}
		all := followed(t, w, FollowOptions{Types: []string{"trade", "deposit", "balance"}, WideAmounts: true})[i].Events
		all[0].Trade.MakerOffset, all[0].Trade.TakerOffset = 0, 0
		for k, want := range entriesOf(name) {
			if got := entryOf(all[k]); got != want {
				t.Errorf("got  %+v\nwant %+v", got, want)
			}
		}
	}

	other := entriesOf(names[0])
	other[1] = Deposit{Account: 1, Asset: names[0], WideAmount: "36.893488147419103232"} // the same low 64 bits
	if err := w.Publish(1, other...); !errors.Is(err, ErrConflict) {
		t.Errorf("another amount under the same number: %v", err)
	}
	for _, err := range Follow(t.Context(), FollowOptions{Shards: w.Shards(), UntilNow: true, Types: []string{"balance"}}) {
		if err == nil || !strings.Contains(err.Error(), "WideAmounts") {
			t.Errorf("a follower that reads only Total: %v", err)
		}
	}
	for want, b := range map[string]Balance{
		"20 digits":          {WideTotal: "1" + strings.Repeat("0", 20)},
		"18 after":           {WideTotal: "0." + strings.Repeat("1", 19)},
		"not a decimal":      {WideLocked: "1e5"},
		"both set":           {Total: dec("1"), WideTotal: "1"},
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
		Balance{Account: 1, Asset: "ETH", WideTotal: "1.000000000000000001"},
		Balance{Account: 1, Asset: "ETH", WideTotal: wide},
		Balance{Account: 1, Asset: "ETH", WideLocked: wide},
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
