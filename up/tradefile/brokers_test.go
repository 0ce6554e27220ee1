package tradefile

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"github.com/parquet-go/parquet-go/compress"
	"github.com/parquet-go/parquet-go/deprecated"
)

// dated gives each row a time. "|" separates the lines, and ";" the cells.
func dated(lines string) string {
	return "time;" + strings.ReplaceAll(lines, "|", "\n1700000000;") + "\n"
}

// amountsOf returns the prices and quantities of a file, or its refusal.
func amountsOf(lines string, o Options) (string, Found) {
	var got []string
	found, err := Read("1INCHUSD.csv", strings.NewReader(dated(lines)), o, func(_ string, t Trade, _ int) error {
		got = append(got, fmt.Sprint(t.Price, "×", t.Quantity))
		return nil
	})
	if err != nil {
		return err.Error(), found
	}
	return strings.Join(got, " "), found
}

func skip(BadRow) error { return nil }

func TestMoneyIsNotTakenForTheQuantity(t *testing.T) {
	for lines, want := range map[string]string{
		"Filled;Price;Commission;Amount|10;50.25;1;503.50|4;51.25;1;204":                                 "give --columns quantity=Filled",
		"Price;Units;Amount|50,25;10;502,50":                                                             "give --columns quantity=Units",
		"Price;Antal;Volume|50;1;59.9|50;2;109.9":                                                        "give --columns quantity=Antal",
		"Price;Units;Size|50;3;151":                                                                      "give --columns quantity=Units",
		"Price;Stk;Amount|$50.00;10;($503.00)":                                                           "give --columns quantity=Stk",
		"Price;Lots;Amount|50;1;7500|51;2;15400|52;7;54000":                                              "give --columns quantity=HEADING",
		"Price;Lots;Amount|2.5;2;500":                                                                    "give --columns quantity=Lots --scale quantity=100",
		"Price;Units;Amount|1.0004;100;100.04":                                                           "give --columns quantity=Units",
		"Price;Amount in BTC;Amount|0.002;0.3;150|50000;0.01;500":                                        "give --columns quantity=HEADING",
		"Price;Amount in BTC;Amount|50000;0.01;500":                                                      "give --columns quantity='Amount in BTC'",
		"Price;Amount;Total|50;503.5;504.5|51;1027;1028":                                                 "may be money",
		"Price;Amount;Commission|50.35;504.50;1|51.35;1026;1|52.15;365.05;0":                             "may be money",
		"Price;Amount|50.35;503.50":                                                                      "may be money",
		"Price;Amount|50.35;503.50|50.36;2":                                                              "50.36×2",
		"Price;Amount|12.5;250|0.0004;30|3;300":                                                          "3×300",
		"Price;Amount;Total|1;5;5":                                                                       "1×5",
		"Price;Amount;Stk;fx|185.2;27300.5;1;147.41|186;54900;2;147.58":                                  "give --columns quantity=HEADING",
		"Price;Amount;fee|100;10;0.1":                                                                    "100×10",
		"Price;Amount;leverage|42.5;3;10|43.5;7;10":                                                      "43.5×7",
		"Price;Amount;trade_no|12.5;20;1":                                                                "12.5×20",
		"Price;Executed;Amount|30000;0.5BTC;15000USDT":                                                   "give --columns quantity=Executed",
		"pair;Price;BTC;Amount" + strings.Repeat("|A/BTC;0.002;0.3;150", 40) + "|BTC/EUR;50000;0.01;500": `for BTC/EUR, "Amount" is money`,
		"Price;Amount|50;500 EUR":                                                                        "may be money",
		"Price;Units;Amount" + strings.Repeat("|;;100", 40) + "|50;10;503":                               "give --columns quantity=Units",
		"Price;Amount;Fee;order_id|50;10;0.21;1":                                                         "50×10",
		"Price;Amount;Total|50;500;10":                                                                   "give --columns quantity=Total",
		"Price;Amount;Betrag|5;10;50.5":                                                                  "5×10",
		"Price;Quantity;Amount|50;10;503":                                                                "50×10",
		"Price;Amount;Total|1.0001;5;5.00":                                                               "1.0001×5",
		"Price;size;homeNotional;foreignNotional|50;100;100;2":                                           "50×100",
		"Price;size;tape|90;100;1|90;100;1|90;100;1":                                                     "90×100",
		"pair;how;Price;vol|A;in;3;1|A;in;4;1|A;out;41;2|A;out;49;2":                                     "49×2",
		"type;Price;vol|buy;3;1|buy;4;1|sell;41;2|sell;49;2":                                             "49×2",
		"symbol;type;Price;vol|A;call;3;1|A;put;4;1":                                                     "give --columns suffix=type",
		"id;Price;vol" + strings.Repeat("|1700000000123000000;3;1", 4) + "|7;4;1":                        "4×1",
	} {
		if got, _ := amountsOf(lines, Options{Skip: skip}); !strings.Contains(got, want) {
			t.Errorf("%.70s: %s; want %s", lines, got, want)
		}
	}
}

func TestNumbersAsBrokersWriteThem(t *testing.T) {
	for _, c := range []struct {
		cells, want string
		Options
	}{
		{cells: "$1,234.50;2", want: "1234.5×2"},
		{cells: "1.234,50\u00a0€;2", want: "1234.5×2"},
		{cells: "USD 12;101INCH", want: "12×10"},
		{cells: "R$ -0,5;2", want: "-0.5×2"},
		{cells: "₹1,23,456.50;2", want: "123456.5×2"},
		{cells: "12 zł;(3)", want: "12×3", Options: Options{SignedQuantity: true}},
		{cells: "12;(3)", want: "give --signed-quantity"},
		{cells: "12;(3", want: "not a number"},
		{cells: "1.5 MIO;3", want: "not a number"},
		{cells: "50¢;3", want: "not a number"},
		{cells: "5;2K", want: "not a number"},
		{cells: "$5;1|€5;1", want: "another currency"},
		{cells: "1;1|42,500;1", want: "give --decimal-mark", Options: Options{Skip: skip}},
		{cells: "42,500;1.000", want: "42.5×1000", Options: Options{Mark: ","}},
		{cells: "42,500;1.000", want: "42500×1", Options: Options{Mark: "."}},
		{cells: "42.5;1", want: "the decimal mark of this file", Options: Options{Mark: ","}},
		{cells: "1;1|5;0.783707260129944808", want: "give --round", Options: Options{Skip: skip}},
		{cells: "5;123456789.783707260129944808", want: "5×123456789.78370726", Options: Options{Round: true}},
		{cells: "5;0.0000000000004", want: "would be rounded to 0", Options: Options{Round: true}},
	} {
		if got, _ := amountsOf("price;qty|"+c.cells, c.Options); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s; want %s", c.cells, got, c.want)
		}
	}
	for text, o := range map[string]Options{`"42,500","qty":1`: {}, `"42,5","qty":1.234`: {Mark: ","}} {
		if got, err := rowsOf("A.json", strings.NewReader(`{"time":1700000000,"price":`+text+"}"), o); err == nil {
			t.Errorf("%s: %s", text, got)
		}
	}
}

func TestWhatIsLeftOutOrRoundedIsCounted(t *testing.T) {
	o := Options{Skip: skip, Round: true, Only: []Choice{{"action", []string{"market buy", "Limit sell"}}}}
	got, found := amountsOf("Action;price;qty|Market buy;5;2|Dividend;1;2|Limit sell;6;0.1234567890126|Dividend;1;3|Market buy;;1|Market buy;5;0|Market buy;;2", o)
	causes := strings.Join(found.Causes(), "\n")
	const want = `2 × --only does not name "Dividend" in the column "Action"
2 × line 6, column price: invalid trades: the cell is empty
1 × line 7, column qty: invalid trades: "0" is not above 0`
	if got != "5×2 6×0.123456789013" || found.Rounded != 1 || found.Bad != 3 || causes != want {
		t.Errorf("%s, %d rounded, %d bad:\n%s", got, found.Rounded, found.Bad, causes)
	}
}

func TestNoSaleIsLeftOutAndNoDividendStored(t *testing.T) {
	for last, want := range map[string]string{
		";;;5;-1": "give --signed-quantity", "Sell short;;;5;1": "give --only 'Action=", "SLD;;;5;1": "give --only", "Reinvest Shares;;;5;1": "give --only", ";;SLD;5;1": "give --sides", ";;Cancel Buy;5;1": "",
		";;SS;5;1": "give --sides",
		";;;;-100": "", ";;buy;5;-1": "", "Dividend;;;5;1": "", ";Dividend (Ordinary);;5;1": "", ";;Dividend;5;1": "",
	} {
		got, found := amountsOf("Action;Transaction Type;side;price;qty"+strings.Repeat("|buy;;;5;1", 30)+"|"+last, Options{Skip: skip})
		if isLeftOut := found.Rows == 30 && found.Bad == 1; !strings.Contains(got, want) || isLeftOut != (want == "") {
			t.Errorf("%s: %d bad: %s", last, found.Bad, got)
		}
	}
}

func TestAnUnprovenQuantityIsPointedOut(t *testing.T) {
	for lines, want := range map[string]bool{"price;amount|45000;0.01": true, "price;amount;total|45000;0.01;450": false, "price;qty|5;2": false} {
		if _, found := amountsOf(lines, Options{}); strings.Contains(found.Assumed, "--columns quantity=") != want {
			t.Errorf("%s: %q", lines, found.Assumed)
		}
	}
}

func TestABrokersFileIsReadOrItsFlagsAreNamed(t *testing.T) {
	const kinds = "Trans Code;price;qty|Advanced Trade Sell;5;1|Send;6;1"
	for _, c := range []struct {
		lines, want string
		Options
	}{
		{lines: kinds, want: "give --only 'Trans Code=WORD,...'", Options: Options{Skip: skip}},
		{lines: kinds, want: "5×1 6×1", Options: Options{Columns: map[string]string{"ignore": "Trans Code"}}},
		{lines: kinds, want: "5×1 6×1", Options: Options{Only: []Choice{{"Trans Code", []string{"Advanced Trade Sell", "Send"}}}}},
		{lines: "操作;price;qty|证券买入;5;1|红股入账;6;1", want: "give --only"},
		{lines: "性质;price;qty|买盘;5;1|中性盘;6;1", want: "5×1 6×1"},
		{lines: "symbol;name;price;qty|BBY;Best Buy;5;1|A;Agilent;6;1", want: "5×1 6×1"},
		{lines: "name;price;qty|Alice;50;1|Bob;51;2", want: "50×1 51×2", Options: Options{Instrument: "X"}},
		{lines: "name;price;qty|Apple;50;1|Tesla;200;2", want: "give --columns instrument=name", Options: Options{Instrument: "X"}},
		{lines: "price;qty|70.5 GBX;1|0.71 GBP;2", want: "suffix=HEADING or --only"},
		{lines: "Datum;Uhrzeit;Kurs;qty|03-01-2024;09:05;5;-1", want: "price=HEADING,date=HEADING"},
		{lines: "timestamp;price;qty|20240102_093005;5;1", want: "give --time-format"},
		{lines: "price;qty|12;1.000", want: "--decimal-mark '.': line 2"},
	} {
		if got, _ := amountsOf(c.lines, c.Options); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s; want %s", c.lines, got, c.want)
		}
	}
}

func TestOwnFillsAreAskedAboutAndNeverSkipped(t *testing.T) {
	if got, _ := amountsOf("price;qty;side;role|5;1;buy;taker|6;1;buy;maker", Options{Skip: skip}); !strings.Contains(got, "a maker's own") {
		t.Error(got)
	}
}

func TestASideMayHaveSeveralWords(t *testing.T) {
	for word, want := range map[string]int{"Market buy": 0, "Buy to Cover": 0, "买入": 0, "Limit sell": 1, "STOP_SELL": 1, "Verkauf": 1, "Buy/Sell": -1, "Buyback": -1} {
		if got, isKnown := sideOf(word); isKnown != (want >= 0) || isKnown && got != want {
			t.Errorf("%s: %d, %t", word, got, isKnown)
		}
	}
}

func parquetOf[T any](t *testing.T, row T, options ...parquet.WriterOption) *bytes.Buffer {
	var file bytes.Buffer
	if err := parquet.Write(&file, []T{row}, options...); err != nil {
		t.Fatal(err)
	}
	return &file
}

func TestSparksTimesAreInstants(t *testing.T) {
	row := struct {
		Time        deprecated.Int96
		Price, Size int64
	}{deprecated.Int96{1e9, 0, 2_460_374}, 5, 2}
	for _, zone := range []*time.Location{nil, berlin(t)} {
		if got, err := rowsOf("A.parquet", parquetOf(t, row), Options{Zone: zone}); got != "A 2024-03-04T00:00:01Z 5 2 -" {
			t.Errorf("%v: %s, %v", zone, got, err)
		}
	}
}

func TestAFloat32HoldsNoUnixTime(t *testing.T) {
	row := struct{ Time, Price, Size float32 }{1709546401, 5, 2}
	if got, err := rowsOf("A.parquet", parquetOf(t, row), Options{}); !strings.Contains(fmt.Sprint(err), "float32") {
		t.Errorf("%s, %v", got, err)
	}
}

// sparing writes no bytes for a page without values, as Spark does.
type sparing struct{ compress.Codec }

func (c sparing) Encode(room, plain []byte) ([]byte, error) {
	if len(plain) == 0 {
		return room[:0], nil
	}
	return c.Codec.Encode(room, plain)
}

func TestAPageOfNullsMayHaveNoBytes(t *testing.T) {
	row := struct {
		Time, Price, Size int64
		Fee               *float32
	}{Time: 17e8, Price: 5, Size: 2}
	for _, codec := range []compress.Codec{&parquet.Snappy, &parquet.Gzip, &parquet.Zstd, &parquet.Brotli, &parquet.Lz4Raw} {
		file := parquetOf(t, row, parquet.DataPageVersion(2), parquet.Compression(sparing{codec}))
		if got, err := rowsOf("A.parquet", file, Options{}); got != "A 2023-11-14T22:13:20Z 5 2 -" {
			t.Errorf("%v: %s, %v", codec, got, err)
		}
	}
}
