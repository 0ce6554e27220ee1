package desk

import (
	"cmp"
	"maps"
	"strings"
	"testing"

	"golang.org/x/text/encoding/simplifiedchinese"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/cli/table"
)

func TestPricesAreReadAsPeopleSaveThem(t *testing.T) {
	want := map[string]string{"IF2501": "4020.2", "000001": "-0.05", "B": "100"}
	for _, text := range []string{
		"instrument,price\nIF2501,4020.2\n000001,-0.05\nB,0100",
		"IF2501,4020.20\n000001,-5E-02\nB,100\nB,100.0\n",
		"IF2501;4020,2\r000001;-0,05\rB;100\r",
		"sep=,\r\nIF2501,4020.2\r\n000001,-0.05\r\nB,100\r\n",
		"IF2501   4020,2\n000001  -0,05\nB 100\n",
		"\ufeffsep=;\r\nDay;20250102\r\n\r\nSymbol;Price;Settlement Price;\r\nIF2501;1;4.020,20;\r\n;;;\r\n 000001 ;1;-0,05;\r\nB;1;100;\r\n",
		",price,contract\n0,\"4,020.2\",IF2501\n1,-0.05000000000000001,000001\n2,100,B\n",
		"Symbol,Price,SettlPrice\nIF2501,1,4020.2\n000001,1,-0.05\nB,1,100\n",
		"Symbol,Price,SETTLE_PR,Prev. Settle\nIF2501,1,4020.2,4000\n000001,1,-0.05,0\nB,1,100,99\n",
		"Symbol,Price,Volume,Previous Settlement\nIF2501,4020.2,4000,4000\n000001,-0.05,1,0\nB,100,99,99\nTotal,,4100\n",
		"Symbol,Sett. Price (USD)\nUnit,dollars\nIF2501,4020.2\n000001,-0.05\nB,100\nTOTAL,4120.15\nAll prices are final.\n",
		"合约代码，今结算（元）\nＩＦ２５０１，４０２０．２\n000001，－０．０５\nB，100\n",
		"合约代码,今收盘,今结算,前结算\r\n,元,元,元\r\nIF2501,1,4020.2,2\r\n小计,1,4020.2\r\n000001,1,-0.05,2\r\nB,1,100,2\r\n合计,,,\r\n注:价格单位为点\r\n",
		"商品名称,合约名称,结算价\n铜,IF2501,4020.2\n铜小计,,\n铝,000001,-0.05\n铝,B,100\n",
		"TckrSymb;Last price;D. Settle\nIF2501;1;4020,2\n000001;1;-0,05\nB;1;100\n",
		"合约代码\t今结算\nIF2501\t4020.2\n000001\t-.05\nB\t100\n",
	} {
		if got, err := pricesOf(text); err != nil || !maps.Equal(got.prices, want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func pricesOf(text string) (priceFile, error) {
	return readPrices(strings.NewReader(text), table.Encoding{})
}

func TestAnotherEncodingIsNamedOrRefused(t *testing.T) {
	var named table.Encoding
	if err := named.Set("gbk"); err != nil {
		t.Fatal(err)
	}
	text := gbk(t, "Symbol,Settle,Name\r\nA,1,\r\nB,2,黄金\r\n")
	if _, err := pricesOf(text); err == nil || !strings.Contains(err.Error(), "line 3 is not in UTF-8: give --encoding") {
		t.Errorf("without the flag: %v", err)
	}
	if got, err := readPrices(strings.NewReader(gbk(t, "合约,今结算\nB,2")), named); err != nil || got.prices["B"] != "2" {
		t.Errorf("with it: %v, %v", got, err)
	}
	if _, err := readPrices(strings.NewReader(text+"C,3,\x81 "), named); err == nil || !strings.Contains(err.Error(), "line 4 is not in gbk") {
		t.Errorf("with other bytes: %v", err)
	}
}

func gbk(t *testing.T, text string) string {
	t.Helper()
	encoded, err := simplifiedchinese.GBK.NewEncoder().String(text)
	if err != nil {
		t.Fatal(err)
	}
	return encoded
}

func TestAnInstrumentMayBeNamedTotal(t *testing.T) {
	got, err := pricesOf("Symbol,Last,Settle\nA,1,2\nB,1,3\nTOTAL,1,60\n")
	if err != nil || got.prices["TOTAL"] != "60" || got.column != "Settle" {
		t.Errorf("%v, %v", got, err)
	}
}

func TestTheLastPriceIsNotTakenBesideAnUnknownColumn(t *testing.T) {
	for _, heading := range []string{
		"Settlement Today", "Settlement price of the day", "Present Settlement", "Preliminary Settle", "Updated Settlement", "当前结算价",
		"Precio de liquidación", "Preço de ajuste", "Prezzo di regolamento", "Official Settlement", "Kurs",
	} {
		for _, cell := range []string{"3921.4", "3921.4s", "¥3921.4", "3921.4 *"} {
			if got, err := pricesOf("Symbol,Price," + heading + "\nA,3930," + cell); err == nil {
				t.Errorf("%s of %s: %v", heading, cell, got.prices)
			}
		}
	}
	for _, header := range []string{"Symbol,Settle,Settle.1", ",Prior Day,Today\nSymbol,Settle,Sett. Px", "Symbol,Sett. Px,Settle 2", ",Previous,Current\nSymbol,Settlement,Value"} {
		if got, err := pricesOf(header + "\nA,3930,3921.4"); err == nil {
			t.Errorf("%s: %v", header, got.prices)
		}
	}
	for _, text := range []string{"Symbol,Price,Settlement Date\nA,3930,20250102", "Symbol,Price,PreSettle\nA,3930,3921", "合约代码,今结算,交割结算价\nA,3930,3921"} {
		if got, err := pricesOf(text); err != nil || got.prices["A"] != "3930" {
			t.Errorf("%s: %v, %v", text, got.prices, err)
		}
	}
}

func TestAnInstrumentsRowIsNoFootnote(t *testing.T) {
	preview := &pb.SettlementPreview{Prices: []*pb.ProposedPrice{{Instrument: "A"}, {Instrument: "IF2501"}}}
	for row, isRefused := range map[string]bool{
		"IF2501 3921.4": true, `"IF2501, 3921.4"`: true, "IF2501、3921.4": true, "IF2501 (expiring),": true, "A price is final.": false,
	} {
		got, err := pricesOf("Symbol,Settle\nA,1001\n" + row)
		if err = cmp.Or(err, got.check(preview)); (err != nil) != isRefused {
			t.Errorf("%s: %v", row, err)
		}
	}
}

func TestDoubtfulPricesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "empty",
		"symbol,price,Final Settl.\nA,1,9": `"price" or "Final Settl."`,
		"symbol,price,Abrechnungspreis\nA,100,101": `"price" or "Abrechnungspreis"`,
		"symbol,settle,settlement\nA,1,9":          `"settlement" or "settle"`,
		"instrument,price\nA,n/a":                  "line 2, column price",
		"instrument,price\n":                       "only a header",
		"instrument,close\nA,1":                    "expected the columns instrument, settlement_price",
		"instrument,price,price\nA,1,2":            "two columns",
		"instrument;price\nA;4.020":                "decimals or thousands",
		"instrument;price\nA;-400,020":             "decimals or thousands",
		"instrument,price\nA,4020,2":               "line 2",
		"instrument,price,\nA,4020,2":              "line 2",
		"A,1,\nB,4020,2":                           "line 2",
		"A,4020,2":                                 "expected the columns",
		"A,1\ninstrument,price\nB,2":               "line 1",
		"instrument,price\nA,":                     "line 2, column price",
		"instrument,price\n,1":                     "line 2, column instrument",
		"instrument,price\nA,0x10":                 "write it like",
		"instrument,price\nA,1\nA,2":               "the prices 1 and 2",
		"instrument,price\nA\xe9,1":                "UTF-8",
		"PK\x03\x04 and the rest of a zip":         "save it as CSV",
	} {
		if got, err := pricesOf(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want %q", text, got, err, want)
		}
	}
}

func TestAnInstrumentIsNotTakenForATotal(t *testing.T) {
	for _, text := range []string{"symbol,price\nA,1\nTOTAL,n/a\n", "symbol,price\nA,1\nB,2\nTOTAL,3\n"} {
		file, err := pricesOf(text)
		listed := &pb.SettlementPreview{Prices: []*pb.ProposedPrice{{Instrument: "A"}}}
		if err != nil || file.check(listed) != nil {
			t.Fatalf("%q: %v, %v", text, err, file.check(listed))
		}
		if listed.Prices[0].Instrument = "TOTAL"; file.check(listed) == nil {
			t.Errorf("%q: TOTAL is settled at another price", text)
		}
		if file.prices["TOTAL"] = "3"; file.check(listed) != nil {
			t.Errorf("%q: with --price: %v", text, file.check(listed))
		}
	}
}
