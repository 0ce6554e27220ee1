package tables

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/internal/corrected"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/record"
)

// groups sorts records into tables and instruments, as the exporter does.
func groups(records []record.Record) map[*Table][]Group {
	scales := make(map[record.Symbol]Scale)
	byTable := make(map[*Table]map[string]*Group)
	for i := range records {
		r := &records[i]
		if r.Type == record.TypeInstrumentListed {
			scales[r.Instrument] = ScaleOf(r.InstrumentListed())
		}
		t := Of(r.Type)
		if byTable[t] == nil {
			byTable[t] = make(map[string]*Group)
		}
		name := r.Instrument.String()
		g := byTable[t][name]
		if g == nil {
			g = &Group{Instrument: name, Scale: scales[r.Instrument]}
			byTable[t][name] = g
		}
		g.Records = append(g.Records, r)
	}
	out := make(map[*Table][]Group)
	for t, byName := range byTable {
		for _, g := range byName {
			out[t] = append(out[t], *g)
		}
		slices.SortFunc(out[t], func(a, b Group) int { return strings.Compare(a.Instrument, b.Instrument) })
	}
	return out
}

func write(t testing.TB, table *Table, gs []Group) []byte {
	t.Helper()
	var b bytes.Buffer
	want := 0
	for _, g := range gs {
		want += len(g.Records)
	}
	if n, err := table.Write(&b, gs, 2); err != nil || n != want {
		t.Fatalf("%s: %d of %d rows, %v", table.Name, n, want, err)
	}
	return b.Bytes()
}

func read(t testing.TB, table *Table, file []byte) (all []record.Record) {
	t.Helper()
	if err := table.Read(bytes.NewReader(file), int64(len(file)), func(r *record.Record) error {
		all = append(all, *r)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return all
}

// A row keeps every byte: reading it back gives the same 128 bytes.
func TestEveryRecordComesBack(t *testing.T) {
	long.Scenario(t)
	records := corrected.Append(laketest.Day(t, 1, 30_000))
	byTable := groups(records)
	for _, table := range All {
		isOfExchange := !slices.Contains([]*Table{Voids, AssetEntries, PriceUnits, PackedTexts, OtherEvents, RejectedRequests}, table)
		if isOfExchange && byTable[table] == nil {
			t.Errorf("the day has no rows for %s", table.Name)
		}
	}
	var back []record.Record
	size := 0
	for table, gs := range byTable {
		file := write(t, table, gs)
		size += len(file)
		back = append(back, read(t, table, file)...)
	}
	t.Logf("%d records, %.1f bytes each", len(records), float64(size)/float64(len(records)))
	compare(t, back, records)
}

func TestWaitingOrdersComeBack(t *testing.T) {
	records := laketest.Waiting(t)
	var back []record.Record
	for table, gs := range groups(records) {
		back = append(back, read(t, table, write(t, table, gs))...)
	}
	compare(t, back, records)
}

// Each value has a word, and comes back from it, and from the number that an exporter without the word writes.
func TestWordsComeBack(t *testing.T) {
	checkWords(t, kinds, record.Kinds())
	checkWords(t, effects, record.Offsets())
	checkWords(t, validity, record.TimesInForce())
	checkWords(t, reasons, record.CancelReasons())
}

func checkWords[E ~uint8](t *testing.T, n names, values []E) {
	t.Helper()
	for _, v := range values {
		word, digits := n.of(uint8(v)), names(nil).of(uint8(v))
		for _, text := range []string{word, digits} {
			if back, err := n.number(text); err != nil || E(back) != v || word == digits {
				t.Errorf("%s has the word %s, and comes back from %s as %d, %v", digits, word, text, back, err)
			}
		}
	}
}

func TestReducingOrdersAndCountdownsComeBack(t *testing.T) {
	records := laketest.Waiting(t)
	for i := range records {
		switch r := &records[i]; r.Type {
		case record.TypeOrderInsert:
			r.OrderInsert().Offset = record.ClosePosition
		case record.TypeOrderCancel:
			r.OrderCancel().Offset, r.OrderCancel().Reason = record.Reduce, record.CancelCountdown
		case record.TypeTradeExecuted:
			r.TradeExecuted().MakerOffset, r.TradeExecuted().TakerOffset = record.Reduce, record.ClosePosition
		case record.TypeDeposit:
			r.Type = record.TypeParticipantState
			clear(r.Body[:])
			b := r.Countdown()
			b.Account, b.Scope, b.Millis, b.Key = 1, record.MustSymbol("IF2501"), 1<<32-1, 1<<63-1
		}
	}
	var back []record.Record
	for table, gs := range groups(records) {
		back = append(back, read(t, table, write(t, table, gs))...)
	}
	compare(t, back, records)
}

func TestEveryFieldOfACorrectionComesBack(t *testing.T) {
	for _, kind := range []record.Type{record.TypeBustBasis, record.TypeCashAdjusted} {
		records := []record.Record{{Header: record.Header{Version: record.Version, Type: kind, Seq: 1, GlobalSeq: 1, Instrument: record.MustSymbol("X")}}}
		for i := range records[0].Body {
			records[0].Body[i] = byte(255 - i)
		}
		records[0].CashAdjusted().Asset = record.MustSymbol("A-LONG-NAME")
		compare(t, read(t, Of(kind), write(t, Of(kind), groups(records)[Of(kind)])), records)
	}
}

func TestAssetsComeBack(t *testing.T) {
	var records []record.Record
	for i, typ := range []record.Type{record.TypeTradingState, record.TypeDeposit, record.TypeWithdraw} {
		r := record.Record{Header: record.Header{Version: record.Version, Type: typ, Seq: uint64(i + 1), GlobalSeq: uint64(i + 1), Time: int64(i), Instrument: record.MustSymbol("ETHBTC")}}
		if typ == record.TypeTradingState {
			b := r.TradingState()
			b.Base, b.BaseDecimals, b.BaseLot, b.Quote, b.QuoteDecimals = record.MustSymbol("ETH"), 8, 3, record.MustSymbol("BTC"), 10
		} else {
			b := r.CashMove()
			b.Account, b.Volume, b.Asset, b.AssetBalance = 7, 5, record.MustSymbol("BTC"), 6
		}
		records = append(records, r)
	}
	var back []record.Record
	for table, gs := range groups(records) {
		back = append(back, read(t, table, write(t, table, gs))...)
	}
	compare(t, back, records)
}

func compare(t testing.TB, got, want []record.Record) {
	t.Helper()
	slices.SortFunc(got, func(a, b record.Record) int { return int(a.GlobalSeq) - int(b.GlobalSeq) })
	if len(got) != len(want) {
		t.Fatalf("%d records, want %d", len(got), len(want))
	}
	for i := range got {
		if got[i] != want[i] {
			t.Fatalf("record %d:\n got %s\nwant %s", want[i].GlobalSeq, got[i].String(), want[i].String())
		}
	}
}

// Void records keep all their bytes. So do records with unknown enum values.
func TestUnusualRecords(t *testing.T) {
	records := laketest.Day(t, 2, 500)
	var gs []Group
	for i := range records {
		gs = append(gs, Group{Instrument: records[i].Instrument.String(), Records: laketest.Refs(records[i : i+1])})
	}
	compare(t, read(t, Voids, write(t, Voids, gs)), records)

	odd := slices.Clone(records[:0])
	for _, r := range records {
		if r.Type == record.TypeOrderInsert {
			r.OrderInsert().Side, r.OrderInsert().Kind, r.OrderInsert().TimeInForce = 9, 200, 17
			odd = append(odd, r)
		}
	}
	compare(t, read(t, OrderEvents, write(t, OrderEvents, groups(odd)[OrderEvents])), odd)
}

func TestMergeSorts(t *testing.T) {
	long.Scenario(t)
	records := laketest.Day(t, 3, 20_000)
	random := rand.New(rand.NewPCG(3, 3))
	var files []*parquet.File
	for rest := records; len(rest) > 0; {
		n := min(1+random.IntN(9000), len(rest))
		if gs := groups(rest[:n])[OrderEvents]; gs != nil {
			b := write(t, OrderEvents, gs)
			f, err := parquet.OpenFile(bytes.NewReader(b), int64(len(b)))
			if err != nil {
				t.Fatal(err)
			}
			files = append(files, f)
		}
		rest = rest[n:]
	}
	var merged bytes.Buffer
	if _, err := OrderEvents.Merge(&merged, files, 2); err != nil {
		t.Fatal(err)
	}
	got := read(t, OrderEvents, merged.Bytes())
	if !slices.IsSortedFunc(got, func(a, b record.Record) int {
		if c := strings.Compare(a.Instrument.String(), b.Instrument.String()); c != 0 {
			return c
		}
		return int(a.Seq) - int(b.Seq)
	}) {
		t.Error("rows are not in the order of instrument and seq")
	}
	want := slices.DeleteFunc(slices.Clone(records), func(r record.Record) bool { return Of(r.Type) != OrderEvents })
	compare(t, got, want)
}

func TestPrices(t *testing.T) {
	s := ScaleOf(&record.InstrumentListed{TickSize: 2, Decimals: 1})
	for ticks, want := range map[int64]string{19607: "0000000000000000000df5ef4e2b2800", -1: "ffffffffffffffffffffffd16f2cb000"} {
		_ = want
		p := s.price(ticks)
		if got := decimal(p); got != ticks*200_000_000_000 {
			t.Errorf("%d ticks: %d", ticks, got)
		}
	}
}

// decimal reads a price that fits into 64 bits.
func decimal(p Price) int64 {
	v := int64(0)
	for _, b := range p[8:] {
		v = v<<8 | int64(b)
	}
	return v
}

// A field that a record does not set is null in the file, for any run length of set and unset values.
func TestNulls(t *testing.T) {
	for run := 1; run < 70; run++ {
		var g Group
		g.Instrument, g.Scale = "X", ScaleOf(&record.InstrumentListed{TickSize: 1})
		for i := range 3 * 70 {
			r := new(record.Record)
			r.Begin(record.TypeOrderInsert)
			r.Seq, r.GlobalSeq, r.Instrument = uint64(i+1), uint64(i+1), record.MustSymbol("X")
			b := r.OrderInsert()
			b.OrderID, b.Price, b.Volume, b.Side, b.Offset, b.Kind, b.TimeInForce = uint64(i+1), 1, 1, record.Buy, record.Open, record.Limit, record.GFD
			if i >= run && i < 2*run {
				b.Trigger, b.TriggerPrice = record.Rise, 5
			}
			g.Records = append(g.Records, r)
		}
		file := write(t, Of(record.TypeOrderInsert), []Group{g})
		rows, err := parquet.Read[struct {
			Trigger *string `parquet:"trigger,optional"`
			Ticks   *int64  `parquet:"trigger_price_ticks,optional"`
		}](bytes.NewReader(file), int64(len(file)))
		if err != nil || len(rows) != len(g.Records) {
			t.Fatalf("%d rows, %v", len(rows), err)
		}
		for i, r := range rows {
			if stop := i >= run && i < 2*run; (r.Trigger != nil) != stop || (r.Ticks != nil) != stop {
				t.Fatalf("%d stop orders behind %d others: row %d has %v, %v", run, run, i, r.Trigger, r.Ticks)
			}
		}
	}
}
