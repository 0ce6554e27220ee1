package tables

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/record"
)

// realTrades returns trades with two named fees, three UUIDs and two named accounts each.
func realTrades(n int) (records []*record.Record) {
	add := func(t record.Type) *record.Record {
		seq := uint64(len(records) + 1)
		r := &record.Record{Header: record.Header{Version: record.Version, Type: t, Seq: seq, GlobalSeq: seq, Time: 1e18, Instrument: record.MustSymbol("ABC")}}
		records = append(records, r)
		return r
	}
	var packer record.Packer
	for i := range n {
		trade := add(record.TypeTradeExecuted).TradeExecuted()
		trade.TradeID, trade.Price, trade.Volume, trade.MakerOffset, trade.TakerOffset = uint64(i+1), 100, 1, record.Net, record.Net
		for back, kind := range []record.AssetKind{record.AssetMakerFee, record.AssetTakerFee} {
			fee := add(record.TypeAssetEntry).AssetEntry()
			fee.Kind, fee.Back, fee.Asset, fee.Amount, fee.Decimals = kind, uint32(back+1), record.MustSymbol("TOK"), int64(i), 8
		}
		for _, topic := range []record.Topic{record.TopicTradeText, record.TopicMakerOrderText, record.TopicTakerOrderText} {
			packer.Add(topic, fmt.Sprintf("%08x-9a47-4d6b-b1c5-%012x", i, uint8(topic)))
		}
		packer.Add(record.TopicMakerAccountText, "user-000123")
		packer.Add(record.TopicTakerAccountText, "user-000456")
		texts := add(record.TypePackedTexts)
		packer.Take(texts.PackedTexts(), 3)
		texts.SetLast()
	}
	return records
}

func writeFinished(to io.Writer, table *Table, records []*record.Record) error {
	var b Batch
	b.Add(records, 0)
	b.Finish("USD", new(Lots))
	groups, err := b.Groups(table, 0, func(record.Symbol) (Scale, error) { return ScaleOf(&record.InstrumentListed{TickSize: 1}), nil })
	if err == nil {
		_, err = table.Write(to, groups, 2)
	}
	return err
}

func TestPackedTextsComeBackUnlessTheyAreDamaged(t *testing.T) {
	records := realTrades(3)
	var file bytes.Buffer
	if err := writeFinished(&file, PackedTexts, records); err != nil {
		t.Fatal(err)
	}
	compare(t, read(t, PackedTexts, file.Bytes()), []record.Record{*records[3], *records[7], *records[11]})

	records[7].Body[10] ^= 1
	if err := writeFinished(io.Discard, Trades, records); !errors.Is(err, record.ErrCorrupt) {
		t.Errorf("a trade with damaged texts is finished: %v", err)
	}
}

func TestFeesTakeNoRoomInTheBloomFilterOfReferences(t *testing.T) {
	const trades = 1000
	var content bytes.Buffer
	if err := writeFinished(&content, AssetEntries, realTrades(trades)); err != nil {
		t.Fatal(err)
	}
	file, err := parquet.OpenFile(bytes.NewReader(content.Bytes()), int64(content.Len()))
	if err != nil {
		t.Fatal(err)
	}
	column, _ := file.Schema().Lookup("reference_text")
	filter := file.RowGroups()[0].ColumnChunks()[column.ColumnIndex].BloomFilter()
	if filter != nil && filter.Size() > trades/10 {
		t.Errorf("the filter has %d bytes, for no text", filter.Size())
	}
}
