package tradefile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/record"
)

func TestNoColumnIsTakenWhileAnotherIsOpen(t *testing.T) {
	for _, c := range []struct {
		lines, want string
		Options
	}{
		{lines: "Quantity;Price;PricePerUnit|40;220;5.5", want: "[--columns price=Price][--columns price=PricePerUnit]"},
		{lines: "lastQty;lastPx;price|40;1701;1750", want: "[--columns price=lastPx][--columns price=price]", Options: Options{Columns: given("quantity=lastQty")}},
		{lines: "price;qty;received|5;2;1700000000123", want: "[--columns time=time][--columns time=received]"},
		{lines: "LAST;VOL|300;10", want: "--columns price=LAST --columns quantity=VOL"},
		{lines: "price;amount|45000;0.01", want: "--columns quantity=amount"},
		{lines: "Price;Stk;Amount|$50.00;10;($503.00)", want: "[--columns quantity=Stk][--columns quantity=Amount]"},
		{lines: "Price;Amount;Total;Fee|50;10;500;1", want: "--columns quantity=Amount --columns ignore=Total+Fee"},
		{lines: "price;qty|50;500 EUR", want: "may be money"},
		{lines: "price;qty;note|5;2;a", want: "--columns ignore=note"},
		{lines: "price;qty;;|5;2;;", want: "5×2"},
		{lines: "price;qty;type|5;2;buy", want: "[--columns side=type][--columns maker-side=type][]"},
		{lines: "price;qty;side|5;2;buy", want: "5×2", Options: Options{Columns: given("side=")}},
		{lines: "price;qty;how|5;2;Market buy|5;2;STOP_SELL", want: "[--columns side=how --sides Market buy,STOP_SELL]"},
		{lines: "price;qty;m|5;2;true", want: "[--columns buyer-is-maker=m]"},
		{lines: "price;qty;taker_side|5;2;B|5;2;SS", want: "[--sides BUY-WORD,SELL-WORD]", Options: Options{Skip: skip}},
		{lines: "price;qty;side|5;2;BC|6;2;+|7;2;SS", want: "5×2 6×2 7×2", Options: Options{Sides: []string{"b+bc", "s+ss", "+"}}},
		{lines: "Action;price;qty" + strings.Repeat("|buy;5;1", 40) + "|Cancel Buy;5;1", want: "[--only Action=WORD,...]", Options: Options{Skip: skip}},
		{lines: "Laji;price;qty|Osto;5;2|Osinko;0.1;2|Myynti;6;2", want: "[--only Laji=WORD,...][--columns side=Laji][]"},
		{lines: "Tekst;price;qty|Koop 2 @ 5;5;2|Dividend 2024;0.1;2", want: "[--only Tekst=WORD,...]"},
		{lines: "Laji;Tili;price;qty|Osto;oma;5;2|Osinko;muu;0.1;2", want: "[--only COLUMN=WORD,...][--columns side=COLUMN][]"},
		{lines: "hash;seq;price;qty|9fe3-ab;1;5;2|0xbeef;2;6;2", want: "--columns ignore=hash+seq"},
		{lines: "dir;price;qty|Open Long;5;2|Close Long;6;2", want: `dir has ["Open Long" "Close Long"]`},
		{lines: "coin;price;qty|A;5;2|B;6;2", want: "5×2 6×2", Options: Options{Columns: given("instrument=coin,suffix=coin")}},
		{lines: "name;price;qty|Apple;50;1|Tesla;200;2", want: "[--columns suffix=name]", Options: Options{Instrument: "X"}},
		{lines: "symbol;right;price;qty|A;C;3;1|A;P;4;1", want: "[--columns suffix=right]"},
		{lines: "symbol;price;qty|A;3;1", want: "is not the --instrument", Options: Options{Instrument: "X"}},
		{lines: "ts_event;price;size|x;5000000000;2", want: "[--scale price=1e-9]"},
		{lines: "price;qty;maker_id;buyer|5;2;7;true", want: "--columns maker-account=maker_id --columns ignore=buyer"},
		{lines: "price;qty;maker_fee|5;2;1|5;2;free", want: "[--columns maker-fee=,fields=maker_fee]", Options: Options{Skip: skip}},
		{lines: "price ($);size ($)|60000;1200", want: "--columns quantity=size ($)"},
		{lines: "price;qty;side|5;2;Bán", want: "--sides BUY-WORD,SELL-WORD"},
		{lines: "price;qty;note|5;2;a", want: "name one of", Options: Options{Columns: given("fields=nonsense")}},
		{lines: "price;qty;buyUserId;fee_buy|5;2;7;1", want: "--columns buyer-account=buyUserId --columns buyer-fee=fee_buy"},
		{lines: "price;qty;taker_fee;taker_fee_asset|5;2;0.1BNB;USD", want: "is not in its asset"},
		{lines: "price;qty;taker_account|5;2;\"a\nb\"", want: "printable"},
		{lines: "price;qty;maker_fee;buyer_account|5;2;1;a", want: "has no side"},
	} {
		if got, _ := amountsOf(c.lines, c.Options); !strings.Contains(got, c.want) {
			t.Errorf("%.70s: %s; want %s", c.lines, got, c.want)
		}
	}
}

func TestAZoneIsNeverAssumed(t *testing.T) {
	for text, want := range map[string]string{
		"time,price,qty\n2025-01-02 09:30,5,2":                         "[--time-zone ZONE]",
		"time,price,qty\n2025-01-02T09:30Z,5,2\n20250102093000,5,2":    "line 3",
		"Time (ET),price,qty\n2025-01-02 09:30,5,2":                    "[--time-zone ZONE]",
		"Time(UTC+8),price,qty\n2025-01-02 09:30,5,2":                  "2025-01-02T01:30:00Z",
		"time,tz,price,qty\n2025-01-02 09:30,Asia/Tokyo,5,2":           "2025-01-02T00:30:00Z",
		"time,price,qty\nWed May 16 2018 01:17:41 GMT+1000 (AEST),5,2": "2018-05-15T15:17:41Z",
		"time,price,qty\n638712345670000000,5,2":                       "ticks of .NET",
		"day,clock,price,qty\n02/01/2025,09:30,5,2":                    "[--columns date=day]",
		"time,price,qty\n1735810200,5,2\n2025-01-02 09:30+01:00,5,2":   "2025-01-02T08:30:00Z",
	} {
		if got, err := rowsOf("x", strings.NewReader(text), Options{Instrument: "A"}); !strings.Contains(fmt.Sprint(got, err), want) {
			t.Errorf("%q: %s, %v", text, got, err)
		}
	}
}

func TestJSONLosesNoFieldUnasked(t *testing.T) {
	const row = `{"time":1700000000,"price":5,"qty":2`
	text := strings.Repeat(row+"}\n", 50) + row + `,"taker_side":"sell","fees":[{"cost":0.10}]}`
	if _, err := rowsOf("x", strings.NewReader(text), Options{Instrument: "A"}); !strings.Contains(fmt.Sprint(err), "[--columns side=taker_side --columns fields=fees+taker_side]") {
		t.Error(err)
	}
	var last Trade
	_, err := Read("x", strings.NewReader(text), Options{Instrument: "A", Columns: given("side=taker_side,fields=fees+taker_side")}, func(_ string, trade Trade, _ int) error {
		last = trade
		return nil
	})
	if _, _, _, fields := last.Details.Unpack(); err != nil || last.Side != record.Sell || fields.Get("fees") != `[{"cost":0.10}]` {
		t.Errorf("%v, %v", last, err)
	}
}

func TestAnUnknownFormOfTimeIsNoBadRow(t *testing.T) {
	_, err := rowsOf("x", strings.NewReader("time,price,qty\n4Mar24-9h30,5,2\n4Mar24-9h31,5,2"), Options{Instrument: "A"})
	if text := fmt.Sprint(err); !strings.HasSuffix(text, "[--time-format PATTERN]") {
		t.Error(text)
	}
}

func TestBuyerAndSellerBecomeMakerAndTaker(t *testing.T) {
	const lines = "price;qty;taker_side;buyer_account;seller_account;buy_order_id;buyer_fee;seller_fee;seller_fee_asset;z;a" +
		"|5;1;sell;al;7.0;o;0.1 BTC;-2;USD;1;x|5;1;buy;NA;None;-;0;NaN;USD;;|5;1;;al;bo;NULL;;;;;|5;1;;;;;;;;;|5;1;sell;'007;\"=\"\"08\"\"\";0;;;;;"
	var got []string
	_, err := Read("x", strings.NewReader(dated(lines)), Options{Instrument: "A", Columns: given("fields=z+a")}, func(_ string, trade Trade, _ int) error {
		got = append(got, fmt.Sprintln(trade.Details.Unpack()))
		return nil
	})
	const want = `{al o 0.1 BTC} {7  -2 USD} false {"a":"x","z":"1"}
{   } {NA - 0 } false {}
{al   } {bo   } true {}
{   } {   } false {}
{007   } {08   } false {}
`
	if text := strings.Join(got, ""); err != nil || text != want {
		t.Errorf("%v:\n%s", worded(err), text)
	}
}
