//go:build linux

package writer_test

import (
	"encoding/json"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	. "github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/writer"
)

const (
	option = "BTC-27DEC24-372943-C"
	uuid   = "3f2b8c1e-9a47-4d6b-b1c5-0e7a2d94f861"
)

var dec = MustDecimal

// followed returns the transactions after a position.
func followed(t *testing.T, w *Writer, o FollowOptions) (all []Transaction) {
	t.Helper()
	noError(t, w.WaitDurable(t.Context()))
	o.Shards, o.UntilNow, o.Corrections = w.Shards(), true, true
	for tx, err := range Follow(t.Context(), o) {
		noError(t, err)
		all = append(all, tx)
	}
	return all
}

func entryOf(e Event) Entry {
	switch {
	case e.Trade != nil:
		return *e.Trade
	case e.Bust != nil:
		return Bust(*e.Bust)
	case e.Order != nil:
		return *e.Order
	case e.Trigger != nil:
		return Triggered(*e.Trigger)
	case e.Rejection != nil:
		return *e.Rejection
	case e.TradingState != nil:
		return *e.TradingState
	case e.Other != nil:
		return *e.Other
	case e.Amend != nil:
		return *e.Amend
	case e.Cancel != nil:
		return *e.Cancel
	case e.AccountUpdate != nil:
		return *e.AccountUpdate
	case e.Deposit != nil:
		return *e.Deposit
	case e.Withdrawal != nil:
		return *e.Withdrawal
	case e.Balance != nil:
		return *e.Balance
	case e.Adjustment != nil:
		return *e.Adjustment
	case e.Settlement != nil:
		return *e.Settlement
	case e.Delisting != nil:
		return *e.Delisting
	}
	return nil
}

// everyField returns entries that state all their fields as the feed shows them.
func everyField(instrument string, price Decimal) []Entry {
	long, data, cents := strings.Repeat("é", TextBytesMax/2), strings.Repeat("\x00\xff", DataBytesMax/2), dec("0.00")
	trade := Trade{
		Instrument: instrument, ID: TextID(uuid), IDText: uuid, Price: price, Volume: 999_999_999_999_999_999, NoTaker: true, MakerOffset: record.Net, TakerOffset: record.Net,
		MakerOrderID: 1, MakerOrderText: long, MakerAccount: 2, MakerAccountText: "b", MakerFee: dec("-0.000000000000000001"), MakerFeeAsset: "BNB",
		TakerOrderID: 3, TakerOrderText: "k", TakerAccount: 4, TakerAccountText: "c", TakerFee: dec("1.50"), TakerFeeAsset: "ETH", Data: data,
	}
	return []Entry{
		Order{Instrument: instrument, ID: 1, ClientOrderID: 2, Account: 3, Price: price, Volume: 100, Side: Buy, Offset: record.Net, Kind: Limit, TimeInForce: GTC, IDText: "o", ClientOrderText: uuid, AccountText: "a", Data: "d"},
		Amend{Instrument: instrument, OrderID: 1, ClientOrderID: 2, Account: 3, Price: price, OldPrice: price, Volume: 90, Side: Buy, Offset: record.Net, OrderText: "o", AccountText: "a", Data: "e"},
		Cancel{Instrument: instrument, OrderID: 1, ClientOrderID: 2, Account: 3, Price: price, Volume: 30, Side: Buy, Offset: record.Net, Reason: record.CancelByUser, OrderText: "o", ClientOrderText: "x", AccountText: "a", Data: "f"},
		trade,
		Bust(trade),
		AccountUpdate{Instrument: instrument, Account: 3, Balance: dec("1.25"), Frozen: cents, Margin: cents, Realised: cents, Fees: cents, Long: 5, AccountText: "a", Data: "g"},
		Deposit{Account: 3, Asset: "BTC", Amount: dec("0.00000001"), Reference: 5, AccountText: "a", ReferenceText: "r", Data: "h"},
		Withdrawal{Account: 3, Asset: "USD", Amount: dec("7")},
		Balance{Account: 3, Asset: "SHIB", Total: dec("-5000000000000.5"), Locked: dec("0.001"), AccountText: "a", Data: "i"},
	}
}

// A consumer gets the same events wherever it begins, even inside a transaction.
func TestEntriesComeBackAsTheyWentIn(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	var want []Entry
	var numbers []uint64
	publish := func(n uint64, entries ...Entry) {
		t.Helper()
		noError(t, w.Publish(n, entries...))
		want, numbers = append(want, entries...), append(numbers, slices.Repeat([]uint64{n}, len(entries))...)
	}
	noError(t, w.ListPairs(t.Context(), Pair{Instrument: option, Tick: dec("0.05"), Base: "BTC", Quote: "USDC", Lot: dec("0.00000001")}))
	publish(5, everyField(option, dec("97000.05"))[0])
	noError(t, w.List(t.Context(), Listing{Instrument: option, Tick: dec("0.00000002")}))
	publish(6, everyField(option, dec("97000.00000002"))...)
	publish(7, everyField("ABC", dec("-0.05"))[2])
	publish(9, everyField(option, dec("0.00000000"))[1])

	var positions []uint64
	for after := range w.Stats().Published {
		i := 0
		for i < len(positions) && positions[i] <= after {
			i++
		}
		for _, tx := range followed(t, w, FollowOptions{After: strconv.FormatUint(after, 10)}) {
			for _, e := range tx.Events {
				if e.Type == "listing" {
					if l := e.Detail.GetListing(); tx.Sequence != 0 || e.Instrument == option && l.Base+l.Quote+l.Lot != "BTCUSDC0.00000001" {
						t.Fatalf("sequence %d has %v", tx.Sequence, e.Detail)
					}
					continue
				}
				if entryOf(e) != want[i] || tx.Sequence != numbers[i] {
					t.Fatalf("after %d: sequence %d has\n%+v, want %d with\n%+v", after, tx.Sequence, entryOf(e), numbers[i], want[i])
				}
				if trade := e.Detail.GetTrade(); trade != nil && (trade.Currency != "USDC" || trade.Quantity != "9999999999.99999999") {
					t.Fatalf("after %d: %v", after, trade)
				}
				if i++; after == 0 {
					positions = append(positions, e.GlobalSeq)
				}
			}
		}
		if i != len(want) {
			t.Fatalf("after %d: the feed ends before entry %d", after, i)
		}
	}
}

func TestTheFeedCountsFromAMarkFarBack(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	for n := uint64(1002); n < 7000; n++ {
		publishTrades(t, w, n)
	}
	got := followed(t, w, FollowOptions{After: strconv.FormatUint(w.Stats().Published-10, 10)})
	if len(got) == 0 || got[0].Sequence != got[0].Events[0].Trade.ID {
		t.Errorf("%+v", got)
	}
}

func TestTheFeedNamesNoWrongCurrency(t *testing.T) {
	t.Parallel()
	o := writerOptions(t, "")
	o.Currency = "USD"
	w := openWriter(t, o)
	for i, c := range []struct{ name, quote, want string }{
		{"ETHBTC", "", " USD"}, {"BTC/USD", "USD", "USD USD"}, {"ETH/BTC", "", " USD"}, {"ETH/BTC", "BTC", "BTC USD"},
	} {
		noError(t, w.ListPairs(t.Context(), Pair{Instrument: c.name, Tick: dec("0.05"), Quote: c.quote}))
		trade, after := tradeOf(1), strconv.FormatUint(w.Stats().Published, 10)
		trade.Instrument = c.name
		noError(t, w.Publish(uint64(i+1), trade))
		if got := followed(t, w, FollowOptions{After: after})[0].Events[0].Detail.GetTrade(); got.Currency+" "+got.TakerFeeAsset != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestTextsStandInForNumbers(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	noError(t, w.Publish(1,
		Order{Instrument: "ABC", IDText: uuid, ClientOrderText: uuid, AccountText: "desk", Price: dec("1"), Volume: 1, Side: Buy},
		Trade{Instrument: "ABC", IDText: "t", MakerOrderText: uuid, TakerOrderText: "7", MakerAccountText: "desk", Price: dec("1"), Volume: 1},
		Deposit{AccountText: "desk", ReferenceText: "r", Amount: dec("1")},
		Balance{AccountText: "other"},
	))
	events := followed(t, w, FollowOptions{Accounts: []uint64{TextID("desk")}})[0].Events
	if len(events) != 3 || events[0].Order.ID != TextID(uuid) || events[1].Trade.MakerOrderID != TextID(uuid) || events[1].Trade.TakerOrderID != 7 ||
		events[2].Deposit.Reference != TextID("r") || events[2].Deposit.Asset != "" {
		text, _ := json.Marshal(events)
		t.Fatalf("%s", text)
	}
	noError(t, w.Publish(2, *events[0].Order, *events[1].Trade)) // what the feed gives can be published
}

func TestOrdersOutliveTheirTick(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	o := writerOptions(t, startNode(t, t.TempDir()).MapPath)
	w := openWriter(t, o)
	stale, err := os.ReadFile(writer.Inside(w).Cache().Path)
	noError(t, err)
	at := func(price string) Order {
		return Order{Instrument: "ABC", ID: 1, Price: dec(price), Volume: 1, Side: Buy}
	}
	noError(t, w.Publish(1, everyField("ABC", dec("1.05"))...))
	noError(t, w.List(t.Context(), Listing{Instrument: "ABC", Tick: dec("0.001")}, Listing{Instrument: option, Tick: dec("1")}))
	noError(t, w.Publish(2, at("1.001")))
	noError(t, w.ListPairs(t.Context(), Pair{Instrument: "ABC", Tick: dec("0.0025"), Base: "A", Lot: dec("0.1")}))
	for _, meanwhile := range []func() error{
		func() error { return nil },
		func() error { return os.WriteFile(writer.Inside(w).Cache().Path, stale, 0o600) },
		func() error { return os.RemoveAll(o.Dir) },
	} {
		noError(t, errors.Join(w.Close(), meanwhile()))
		w = openWriter(t, o) // which lists the first tick
		noError(t, w.Publish(1, everyField("ABC", dec("1.05"))...))
		noError(t, w.Publish(2, at("1.001")))
		wantError(t, w.Publish(2, at("1.002")), ErrConflict, "price")
		wantError(t, w.Publish(1, everyField("ABC", dec("0.0105"))...), ErrConflict, "price")
		n := w.Sequence() + 1
		wantError(t, w.Publish(n, at("1.001")), ErrInvalid, "tick 0.0025")
		wantError(t, w.Publish(n, Amend{Instrument: "ABC", OrderID: 1, Price: dec("1.002"), OldPrice: dec("1.001"), Volume: 1, Side: Buy}), ErrInvalid, "tick 0.0025")
		noError(t, w.Publish(n, append(everyField("ABC", dec("1.001"))[1:], at("1.0025"), everyField(option, dec("3"))[0])...))
		wantError(t, w.ListPairs(t.Context(), Pair{Instrument: "ABC", Tick: dec("0.0025"), Lot: dec("1")}), ErrConflict, "lot 0.1")
		wantError(t, w.List(t.Context(), Listing{Instrument: "BTC-27DEC24-3564137-C", Tick: dec("1")}), ErrConflict, option)
		wantError(t, w.Publish(n+1, everyField("BTC-27DEC24-3564137-C", dec("3"))[0]), ErrInvalid, "not listed")
	}
	var got []string
	for _, tx := range followed(t, w, FollowOptions{Instruments: []string{"ABC"}, Types: []string{"order", "listing"}})[:6] {
		if e := tx.Events[0]; e.Order != nil {
			got = append(got, e.Order.Price.String())
		} else {
			got = append(got, "tick "+e.Detail.GetListing().Tick)
		}
	}
	if want := []string{"tick 0.05", "1.05", "tick 0.001", "1.001", "tick 0.0025", "1.0025"}; !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func TestRepeatedDetailsAreCompared(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	trade := everyField("ABC", dec("1"))[3].(Trade)
	noError(t, w.Publish(1, tradeOf(1), trade))
	for want, change := range map[string]func(*Trade){
		"entry 1 has text":  func(tr *Trade) { tr.IDText = "other" },
		"entry 1 has other": func(tr *Trade) { tr.Data = "" },
		"asset ETH not BTC": func(tr *Trade) { tr.TakerFeeAsset = "BTC" },
		"decimals 1 not 0":  func(tr *Trade) { tr.TakerFee = dec("15") },
	} {
		other := trade
		change(&other)
		wantError(t, w.Publish(1, tradeOf(1), other), ErrConflict, want)
	}
	wantError(t, w.Publish(1, tradeOf(1), Bust(trade)), ErrConflict, "TradeBusted")
	trade.TakerFee = dec("1.5000")
	noError(t, w.Publish(1, tradeOf(1), trade))
}

func TestWriterRefusesBadDetails(t *testing.T) {
	t.Parallel()
	w := openWriter(t, writerOptions(t, ""))
	one, before := dec("1"), w.Stats().Published
	for want, e := range map[string]Entry{
		"Data has 257":    Balance{Account: 1, Data: strings.Repeat("x", 257)},
		"AccountText":     Balance{AccountText: "a\x00"},
		"ReferenceText":   Deposit{Account: 1, Amount: one, ReferenceText: "\xff"},
		"IDText":          Trade{Instrument: "ABC", IDText: strings.Repeat("x", 101), Price: one, Volume: 1},
		"ClientOrderText": Order{Instrument: "ABC", ID: 1, Price: one, Volume: 1, Side: Buy, ClientOrderText: strings.Repeat("x", 57)},
		"above":           Cancel{Instrument: "ABC", OrderID: 1, Volume: 1, Side: Buy, ClientOrderID: 1 << 63, ClientOrderText: "x"},
		"MakerFeeAsset":   Bust{Instrument: "ABC", ID: 1, Price: one, Volume: 1, MakerFeeAsset: "a\tb"},
		"Asset":           Balance{Account: 1, Asset: strings.Repeat("x", 65)},
		"Amount 0":        Withdrawal{Account: 1},
		"Total":           Balance{Account: 1, Total: Decimal{Units: 1, Scale: 19}},
		"Locked":          Balance{Account: 1, Locked: Decimal{Units: 10, Scale: 20}},
		"missing":         Deposit{Amount: one},
		"nil":             (*Bust)(nil),
	} {
		wantError(t, w.Publish(1, everyField("ABC", one)[3], e), ErrInvalid, want)
	}
	named := tradeOf(1)
	named.IDText = uuid
	wantError(t, w.Publish(1, slices.Repeat([]Entry{named}, EntriesMax)...), ErrInvalid, "split it")
	for want, p := range map[string]Pair{
		"1 to 64": {Instrument: strings.Repeat("x", 65)}, "stands for": {Instrument: "BTC-27DE~1234567"},
		"Lot 0": {Instrument: "X", Lot: dec("0")}, "Base": {Instrument: "X", Base: "a\nb"}, "Quote": {Instrument: "X", Quote: "\xff"},
	} {
		p.Tick = one
		wantError(t, w.ListPairs(t.Context(), p), ErrInvalid, want)
	}
	publishTrades(t, w, 1)
	if got := followed(t, w, FollowOptions{Types: []string{"trade"}})[0].Events[0]; got.Trade.TakerFeeAsset != "" || got.GlobalSeq != before+1 {
		t.Errorf("a refusal has left a trace: %v", got.Detail)
	}
}
