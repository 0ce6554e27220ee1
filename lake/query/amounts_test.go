//go:build linux

package query

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	ch "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestWideAmountsAreExactInSQLAndInTheLake(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), Instruments: []ch.Listing{{Instrument: "A", Tick: ch.MustDecimal("1")}}}))
	defer w.Close()
	shards := must(client.New(must(client.LoadMap(w.Shards())), client.Options{}))
	defer shards.Close()
	most := strings.Repeat("9", 20) + "." + strings.Repeat("9", 18)
	amounts := []string{most, "-" + most, "12.345678901234567891", "18.446744073709551616", "-9.223372036854775808"}
	for i, amount := range amounts {
		trade := ch.Trade{Instrument: "A", ID: 1, Price: ch.MustDecimal("1"), Volume: 1, TakerFeeAsset: chinese, TakerFee: ch.MustDecimal(amount)}
		if err := errors.Join(w.Publish(uint64(i+1), ch.Balance{Account: 1, Asset: chinese, Total: trade.TakerFee, Locked: trade.TakerFee}, trade), w.WaitDurable(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
	lake := must(warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{}))
	must(export.New(export.Config{Client: shards, Lake: lake}).Once(t.Context()))
	for _, e := range []*Session{openEngine(t, Config{Client: shards}), openEngine(t, Config{Lake: lake})} {
		for _, from := range []string{
			"(select global_seq, amount a, asset from asset_entries where event = 'balance' and locked = amount)",
			"(select global_seq, taker_fee a, taker_fee_asset asset from trades)",
		} {
			if got := one[string](t, e, fmt.Sprintf("select string_agg(a::varchar, ' ' order by global_seq) from %s where asset = '%s'", from, chinese)); got != strings.Join(amounts, " ") {
				t.Errorf("%s: %s", from, got)
			}
		}
	}

	var stored, restored []record.Record
	for _, stream := range []string{"A", record.AccountStream} {
		if err := shards.Scan(t.Context(), record.MustSymbol(stream), client.Range{}, client.Replica{}, func(rs []record.Record) error {
			stored = append(stored, slices.DeleteFunc(rs, func(r record.Record) bool { return !r.Type.IsAssetEntry() })...)
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	file := must(lake.Get(t.Context(), must(lake.Files(t.Context(), tables.AssetEntries))[0].Path))
	err := tables.AssetEntries.Read(bytes.NewReader(file), int64(len(file)), func(r *record.Record) error {
		restored = append(restored, *r)
		return nil
	})
	if err != nil || !slices.Equal(restored, stored) {
		t.Errorf("%v: the lake gives back\n%v\nfor\n%v", err, restored, stored)
	}
}

func TestAStatementCountsFeesBelowTheMinorUnit(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w := must(ch.OpenWriter(t.Context(), ch.WriterOptions{Dir: t.TempDir(), Currency: "USD", Instruments: []ch.Listing{{Instrument: "A", Tick: ch.MustDecimal("1")}}}))
	defer w.Close()
	shards := must(client.New(must(client.LoadMap(w.Shards())), client.Options{}))
	defer shards.Close()
	paying := func(fee, asset string) ch.Trade {
		return ch.Trade{Instrument: "A", ID: 1, Price: ch.MustDecimal("1"), Volume: 1, TakerAccount: 6, TakerFee: ch.MustDecimal(fee), TakerFeeAsset: asset}
	}
	if err := errors.Join(w.Publish(1, paying("0.001", "USD"), paying("1.50", ""), paying("7", "BTC")), w.WaitDurable(t.Context())); err != nil {
		t.Fatal(err)
	}
	if got := one[string](t, openEngine(t, Config{Client: shards}), "select fees::varchar from statement(6)"); got != "1.501000000000000000" {
		t.Errorf("fees %s", got)
	}
}
