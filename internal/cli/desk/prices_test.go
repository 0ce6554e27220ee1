package desk

import (
	"maps"
	"strings"
	"testing"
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
		"合约代码\t今结算\nIF2501\t4020.2\n000001\t-.05\nB\t100\n",
	} {
		if got, err := readPrices(strings.NewReader(text)); err != nil || !maps.Equal(got, want) {
			t.Errorf("%q: %v, %v", text, got, err)
		}
	}
}

func TestDoubtfulPricesAreRefused(t *testing.T) {
	for text, want := range map[string]string{
		"":                                 "empty",
		"instrument,price\n":               "only a header",
		"instrument,close\nA,1":            "expected the columns instrument, settlement_price",
		"instrument,price,price\nA,1,2":    "two columns",
		"instrument;price\nA;4.020":        "decimals or thousands",
		"instrument;price\nA;-400,020":     "decimals or thousands",
		"instrument,price\nA,4020,2":       "line 2",
		"instrument,price,\nA,4020,2":      "line 2",
		"A,1,\nB,4020,2":                   "line 2",
		"A,4020,2":                         "expected the columns",
		"A,1\ninstrument,price\nB,2":       "line 1",
		"instrument,price\nA,":             "line 2, column price",
		"instrument,price\n,1":             "line 2, column instrument",
		"instrument,price\nA,0x10":         "write it like",
		"instrument,price\nA,1\nA,2":       "the prices 1 and 2",
		"instrument,price\nA\xe9,1":        "UTF-8",
		"PK\x03\x04 and the rest of a zip": "save it as CSV",
	} {
		if got, err := readPrices(strings.NewReader(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, %v; want %q", text, got, err, want)
		}
	}
}
