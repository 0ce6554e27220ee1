package tables

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

// Long names sort in another order than their symbols, and a file of several pages is searched by name.
func TestLongNamesAreStoredAndFound(t *testing.T) {
	long.Scenario(t)
	var names record.Names
	var records []*record.Record
	all := []string{"BTC-27DEC24", "BTC-27DE", "BTC-27DF", "BTC 27", "BTC:27", "币安", "M&M", "!"}
	for strike := range 9 {
		all = append(all, fmt.Sprintf("BTC-27DEC24-%d00000-C", strike))
	}
	const each = 600
	for i := range each * len(all) {
		symbol, err := names.Add(all[i%len(all)])
		if err != nil {
			t.Fatal(err)
		}
		records = append(records, &record.Record{Header: record.Header{Version: record.Version, Type: record.TypeInstrumentListed, Seq: uint64(i/len(all) + 1), GlobalSeq: uint64(i + 1), Instrument: symbol}})
	}
	var files []*parquet.File
	for part := range slices.Chunk(records, len(records)/2+5) {
		var b Batch
		b.Add(part, 0)
		gs, _ := b.Groups(TermsTable, 0, func(s record.Symbol) (Scale, error) {
			name, _ := names.Of(s)
			return Scale{}.Named(name), nil
		})
		var content bytes.Buffer
		out := parquet.NewGenericWriter[terms](&content, append(TermsTable.options(2), parquet.PageBufferSize(1<<10))...)
		whole := write(t, TermsTable, gs)
		rows, err := parquet.Read[terms](bytes.NewReader(whole), int64(len(whole)))
		if _, writeErr := out.Write(rows); err != nil || writeErr != nil || out.Close() != nil {
			t.Fatal(err, writeErr)
		}
		f, err := parquet.OpenFile(bytes.NewReader(content.Bytes()), int64(content.Len()))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	var merged bytes.Buffer
	if _, err := TermsTable.Merge(&merged, files, 2); err != nil {
		t.Fatal(err)
	}
	in, size := bytes.NewReader(merged.Bytes()), int64(merged.Len())
	if sorted, err := Sorted(in, size); err != nil || !sorted {
		t.Fatal(sorted, err)
	}
	var learned record.Names
	if err := ReadTerms(in, size, func(r *record.Record) error { learned.Learn(r); return nil }); err != nil {
		t.Fatal(err)
	}
	for i, name := range all {
		symbol, n := records[i].Instrument, 0
		for _, f := range files {
			if err := TermsTable.ReadOnly(f, f.Size(), symbol.String(), func(r *record.Record) error {
				if n++; *r != *records[(n-1)*len(all)+i] {
					return fmt.Errorf("record %d is %v", n, r)
				}
				return nil
			}); err != nil {
				t.Fatal(err)
			}
		}
		if got, _ := learned.Of(symbol); got != name || n != each {
			t.Errorf("%s is stored as %s, and has %d of %d rows", name, got, n, each)
		}
	}
}

// Other readers of the files see zero and false, also after a compaction.
func TestZeroIsNotNull(t *testing.T) {
	var records []record.Record
	for i, kind := range []record.Type{record.TypeOrderAmend, record.TypeOrderInsert} {
		records = append(records, record.Record{Header: record.Header{Version: record.Version, Type: kind, Seq: uint64(i + 1), GlobalSeq: uint64(i + 1), Instrument: record.MustSymbol("X")}})
	}
	content := write(t, OrderEvents, groups(records)[OrderEvents])
	f, err := parquet.OpenFile(bytes.NewReader(content), int64(len(content)))
	if err != nil {
		t.Fatal(err)
	}
	var merged bytes.Buffer
	if _, err := OrderEvents.Merge(&merged, []*parquet.File{f}, 2); err != nil {
		t.Fatal(err)
	}
	rows, err := parquet.Read[orderEvent](bytes.NewReader(merged.Bytes()), int64(merged.Len()))
	if err != nil || len(rows) != len(records) {
		t.Fatal(rows, err)
	}
	for _, r := range rows {
		if null := r.Event != "amend"; (r.KeptPriority == nil) != null || (r.OldPriceTicks == nil) != null || (r.OldVolume == nil) != null {
			t.Errorf("%+v", r)
		}
	}
}

func TestAForeignEnginesRecordsComeBack(t *testing.T) {
	var records []record.Record
	for i, kind := range []record.Type{record.TypePriceUnit, record.TypeTradeExecuted, record.TypeAssetEntry, record.TypeTradeExecuted} {
		records = append(records, record.Record{Header: record.Header{Version: record.Version, Type: kind, Seq: uint64(i + 1), GlobalSeq: uint64(i + 1), Instrument: record.MustSymbol("X")}})
	}
	records[0].PriceUnit().Size, records[0].PriceUnit().Decimals = 5, 12
	records[1].TradeExecuted().Price, records[3].TradeExecuted().Price = -3, -3
	fee := records[2].AssetEntry()
	fee.Kind, fee.Account, fee.Asset, fee.Reference, fee.Back = record.AssetTakerFee, 7, record.MustSymbol("BTC"), 9, 1
	fee.Amount, fee.Decimals, fee.Locked, fee.LockedDecimals = -1, 18, 2, 17
	records[2].SetLast()
	var b Batch
	b.Add([]*record.Record{&records[0], &records[1], &records[2], &records[3]}, 0)
	var back []record.Record
	for _, table := range []*Table{PriceUnits, AssetEntries, Trades} {
		gs, _ := b.Groups(table, 0, func(record.Symbol) (Scale, error) {
			return ScaleOf(&record.InstrumentListed{TickSize: 1, Decimals: 11}), nil
		})
		back = append(back, read(t, table, write(t, table, gs))...)
		if table == Trades && (len(gs) != 2 || decimal(gs[0].Scale.price(-3)) != -15 || decimal(gs[1].Scale.price(-3)) != -30) {
			t.Errorf("the unit must end with its transaction: %+v", gs)
		}
	}
	compare(t, back, records)
}
