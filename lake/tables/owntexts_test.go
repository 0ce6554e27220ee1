package tables

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

// oneFormEvents makes records as a writer does. Each event is a transaction.
type oneFormEvents struct {
	records []*record.Record
	packer  record.Packer
	seqs    map[record.Symbol]uint64
	time    int64
}

func (e *oneFormEvents) add(t record.Type, instrument record.Symbol) *record.Record {
	if e.seqs == nil {
		e.seqs = make(map[record.Symbol]uint64)
	}
	e.seqs[instrument]++
	r := &record.Record{Header: record.Header{
		Version: record.Version, Type: t, Seq: e.seqs[instrument], GlobalSeq: uint64(len(e.records) + 1), Time: 1e18 + e.time, Instrument: instrument,
	}}
	e.records = append(e.records, r)
	return r
}

// end adds what the packer has.
func (e *oneFormEvents) end(event *record.Record) {
	for distance := 1; e.packer.HasPiece(); distance++ {
		e.packer.TakeNext(e.add(e.packer.NextType(event.Type, distance), event.Instrument), distance)
	}
	e.records[len(e.records)-1].SetLast()
}

func (e *oneFormEvents) trade(instrument string, n record.TradeNumbers, texts ...string) {
	r := e.add(record.TypeEngineTrade, record.MustSymbol(instrument))
	b := r.EngineTrade()
	for i, id := range []*uint64{&b.TradeID, &b.MakerOrderID, &b.TakerOrderID, &b.MakerAccount, &b.TakerAccount}[:len(texts)] {
		*id = record.TextID(texts[i])
		e.packer.Add(tradeTopics[i], texts[i])
	}
	b.TakerSide = record.Buy
	b.SetNumbers(&n)
	e.end(r)
}

func inTokens(price, volume, makerFee, takerFee int64) record.TradeNumbers {
	token := record.MustSymbol("TOK")
	return record.TradeNumbers{
		Price: record.Number{Units: price, Decimals: 2, IsStated: true}, Quantity: numberOfLots(volume), Unit: 1,
		MakerFee: record.TradeFee{Asset: token, Units: makerFee, Decimals: 8}, TakerFee: record.TradeFee{Asset: token, Units: takerFee, Decimals: 8},
	}
}

const someUUID = "0192f3a4-5b6c-7d8e-9fa0-b1c2d3e4f506"

// everyLayout returns seven trades. Only the texts of the last two, which are five records, need rows of their own.
func everyLayout() []*record.Record {
	var e oneFormEvents
	n := inTokens(6_000_050, 3, -12, 345)
	e.trade("A", n, someUUID, strings.ToUpper(someUUID), strings.ReplaceAll(someUUID, "-", ""), "ann", "bob")
	e.trade("A", n, someUUID, someUUID, someUUID, someUUID, someUUID)
	e.trade("A", n, strings.Repeat("é", 50), "o")
	e.trade("A", n)
	e.packer.AddMarks(record.ZeroMakerFee)
	n.MakerFee = record.TradeFee{}
	e.trade("A", n, "marked")
	e.packer.AddTagged(record.TopicFields, string(record.MakeOwnFields(map[string]string{"tier": "vip"})))
	e.trade("A", n, "with fields")
	e.trade("A", n, strings.Repeat("t", 100), strings.Repeat("m", 100), strings.Repeat("k", 100))
	return e.records
}

func finishedFile(t *testing.T, table *Table, records []*record.Record) []byte {
	var file bytes.Buffer
	if err := writeFinished(&file, table, records); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

func copies(records []*record.Record) (all []record.Record) {
	for _, r := range records {
		all = append(all, *r)
	}
	return all
}

func TestARowStandsForItsTexts(t *testing.T) {
	records := everyLayout()
	trades, texts := finishedFile(t, Trades, records), read(t, PackedTexts, finishedFile(t, PackedTexts, records))
	own := read(t, Trades, trades)
	if len(texts) != 5 {
		t.Errorf("%d records of texts have rows", len(texts))
	}
	compare(t, slices.Concat(own, texts), copies(records))
	for through := range uint64(len(records)) {
		want := slices.DeleteFunc(slices.Clone(own), func(r record.Record) bool { return r.GlobalSeq > through+1 })
		if count, err := CountThrough(bytes.NewReader(trades), int64(len(trades)), through+1); count != uint64(len(want)) || err != nil {
			t.Errorf("%d records up to %d, not %d: %v", count, through+1, len(want), err)
		}
		var got []record.Record
		err := Trades.ReadSelected(bytes.NewReader(trades), int64(len(trades)), Selection{After: through, Through: through + 1}, func(r *record.Record) error {
			got = append(got, *r)
			return nil
		})
		want = slices.DeleteFunc(want, func(r record.Record) bool { return r.GlobalSeq <= through })
		if err != nil || !slices.Equal(got, want) {
			t.Errorf("record %d alone: %v, %v", through+1, got, err)
		}
	}
}

// A restore packs the texts again, so no change of the packer may give other bytes.
func TestStoredRowsWithOwnTextsGiveTheirRecords(t *testing.T) {
	file, fileErr := os.ReadFile("testdata/own-texts.parquet")
	stored, storedErr := os.ReadFile("testdata/own-texts.records")
	want, err := record.View(stored)
	if err := errors.Join(fileErr, storedErr, err); err != nil || len(want) == 0 {
		t.Fatal(err)
	}
	compare(t, read(t, Trades, file), want)
}

func TestTextsInAnotherOrderKeepTheirRow(t *testing.T) {
	var e oneFormEvents
	e.packer.Add(record.TopicData, "first")
	e.trade("A", inTokens(1, 1, 1, 1), "second")
	compare(t, read(t, PackedTexts, finishedFile(t, PackedTexts, e.records)), copies(e.records[1:]))
	compare(t, read(t, Trades, finishedFile(t, Trades, e.records)), copies(e.records[:1]))
}

func TestUUIDsWithoutTheirTradeAreNotStored(t *testing.T) {
	if err := writeFinished(io.Discard, PackedTexts, everyLayout()[3:4]); !errors.Is(err, record.ErrCorrupt) {
		t.Error(err)
	}
}

// The trades are like those of the benchmarks: 100 instruments, 2,000 accounts, and about 20 µs apart.
func TestARealTradeTakesFewBytes(t *testing.T) {
	const trades, bytesMax = 1 << 16, 125
	dice := rand.New(rand.NewPCG(1, 2))
	id := func() string {
		return fmt.Sprintf("%08x-%04x-4%03x-a%03x-%012x", dice.Uint32(), dice.IntN(1<<16), dice.IntN(1<<12), dice.IntN(1<<12), dice.Int64N(1<<48))
	}
	account := func() string { return fmt.Sprintf("user-%06d", dice.IntN(2000)) }
	var e oneFormEvents
	for range trades {
		e.time += dice.Int64N(40_000)
		n := inTokens(6_000_000+dice.Int64N(1000), 1+dice.Int64N(9000), 1+dice.Int64N(1e6), 1+dice.Int64N(1e6))
		e.trade(fmt.Sprint("I", dice.IntN(100)), n, id(), id(), id(), account(), account())
	}
	each := float64(len(finishedFile(t, Trades, e.records))) / trades
	t.Logf("%.1f bytes for a trade", each)
	if each > bytesMax {
		t.Errorf("that is over %d", bytesMax)
	}
}
