package tradefile

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// rowsOf returns a line for each trade.
func rowsOf(name string, from io.Reader, o Options) (string, error) {
	var rows []string
	_, err := Read(name, from, o, func(instrument string, t Trade, _ int) error {
		at := time.Unix(0, t.Time).UTC().Format(time.RFC3339Nano)
		rows = append(rows, strings.TrimSpace(fmt.Sprintf("%s %s %s %s %s %s", instrument, at, t.Price, t.Quantity, []string{"-", "buy", "sell"}[t.Side], t.ID)))
		return nil
	})
	return strings.Join(rows, "\n"), worded(err)
}

// worded gives a proposal its flags as its text: first the proposed ones, then each question with its answers in brackets.
func worded(err error) error {
	p, is := errors.AsType[*Proposal](err)
	if !is {
		return err
	}
	text := strings.Join(p.Flags, " ")
	for _, q := range p.Questions {
		text += " | " + q.Text + " "
		for _, a := range q.Answers {
			text += fmt.Sprint(a.Flags)
		}
	}
	return errors.New(text)
}

// given parses the value of --columns.
func given(list string) map[string]string {
	columns := make(map[string]string)
	for pair := range strings.SplitSeq(list, ",") {
		role, column, _ := strings.Cut(pair, "=")
		columns[role] = column
	}
	return columns
}

func TestThePublicDumps(t *testing.T) {
	for _, c := range [][3]string{
		{"ETHUSDT-trades-2023-11.csv", "7,20.50000000,3.00000000,61.50000000,1700000000123,True,True", "ETHUSDT 2023-11-14T22:13:20.123Z 20.5 3 sell 7"},
		{"ETHUSDT-aggTrades-2023-11-14.csv", "0,20.5,3,8,9,1700000000123456,False,True", "ETHUSDT 2023-11-14T22:13:20.123456Z 20.5 3 buy 0"},
		{"BTCUSD_PERP-trades-2023-11.csv", "7,20.5,3,0.14,1700000000123,false", "BTCUSD_PERP 2023-11-14T22:13:20.123Z 20.5 3 buy 7"},
		{"BTCUSD_231229-aggTrades-2023-11.csv", "7,20.5,3,8,9,1700000000123,true", "BTCUSD_231229 2023-11-14T22:13:20.123Z 20.5 3 sell 7"},
		{"1INCHUSDT-trades-2023-11.csv", "id,price,qty,quote_qty,time,is_buyer_maker\n7,20.5,3,61.5,1700000000123,true", "1INCHUSDT 2023-11-14T22:13:20.123Z 20.5 3 sell 7"},
		{"ETHUSDT-aggTrades-2023-11.csv", "agg_trade_id,price,quantity,first_trade_id,last_trade_id,transact_time,is_buyer_maker\n7,20.5,3,8,9,1700000000123,false",
			"ETHUSDT 2023-11-14T22:13:20.123Z 20.5 3 buy 7"},
		{"bybit.csv", "timestamp,symbol,side,size,price,tickDirection,trdMatchID,grossValue,homeNotional,foreignNotional\n1700000000.1234,ETHUSDT,Sell,3,2e-05,PlusTick,1e5-f0,6e+09,3,1",
			"ETHUSDT 2023-11-14T22:13:20.1234Z 0.00002 3 sell 1e5-f0"},
		{"ETHUSDT_2023-11-14.csv.gz", "id,timestamp,price,volume,side\n1,1700000000123,20.5,3,buy,0", "ETHUSDT 2023-11-14T22:13:20.123Z 20.5 3 buy 1"},
		{"XBTUSD1.csv", "Price,Volume,Timestamp,Type,Miscellaneous,Trade ID\n20.5,3,1700000000.1234567,s,l,,7", "XBTUSD1 2023-11-14T22:13:20.1234567Z 20.5 3 sell 7"},
		{"ETHBTC-aggTrades-2023-11.csv", "6,0.00000000,0.00000000,-1,-1,1700000000123,True,True\n7,20.5,3,8,9,1700000000123,True,True", "ETHBTC 2023-11-14T22:13:20.123Z 20.5 3 sell 7"},
		{"all.zip/XBTEUR.csv", "1700000000,20.50000,3.00000000", "XBTEUR 2023-11-14T22:13:20Z 20.5 3 -"},
	} {
		if got, err := rowsOf(c[0], strings.NewReader(c[1]), Options{}); got != c[2] || err != nil {
			t.Errorf("%s: %q, %v; want %q", c[0], got, err, c[2])
		}
	}
}

func TestAZeroIsAnIDIfTheFileCountsFromIt(t *testing.T) {
	for ids, want := range map[[2]string]string{{"0", "1"}: "0 1", {"1.0", "0.0"}: "1 0", {"0", "0"}: " ", {"0", "7"}: " 7"} {
		var got []string
		file := fmt.Sprintf("time,id,price,quantity\n2025-01-02T10:00:00Z,%s,1,2\n2025-01-02T10:00:01Z,%s,1,3\n", ids[0], ids[1])
		_, err := Read("ABC.csv", strings.NewReader(file), Options{FromName: true}, func(_ string, trade Trade, _ int) error {
			got = append(got, trade.ID)
			return nil
		})
		if err != nil || strings.Join(got, " ") != want {
			t.Errorf("%v: %q, %v; want %q", ids, got, err, want)
		}
	}
}

func berlin(t *testing.T) *time.Location {
	zone, err := time.LoadLocation("Europe/Berlin")
	if err != nil {
		t.Fatal(err)
	}
	return zone
}

func TestOneTradeInManyForms(t *testing.T) {
	const want = "BTC-EUR 2024-02-01T13:00:00Z 1234.5 0.25 -"
	for text, o := range map[string]Options{
		"\ufeffMy trades\r\n\r\nTime;Price;Qty;\r\n01.02.2024 13:00;1.234,50;0,25;\r\n;;;\r\n": {Zone: time.UTC},
		"date\ttime\tprice\tsize\n2024-02-01\t14:00:00\t1234.5\t.25":                           {Zone: berlin(t)},
		"time,price,size\n2024-02-01 13:00:00 UTC,1234.5,.25\ntime,price,size":                 {Zone: berlin(t)},
		"time,price,size\n2/1/2024 1:00 PM,\"1,234.5\",2.5E-1":                                 {DateOrder: "mdy", Zone: time.UTC},
		"time,price,size\n01/02/2024 15:00:00+02,1234.5,0.25":                                  {DateOrder: "dmy"},
		"0.25|1234.5|1706792400000000000":                                                      {Columns: map[string]string{"time": "3", "price": "2", "quantity": "1"}},
		"Wann;Kurs;Menge\n1706792400;1234,5;0,25":                                              {Columns: map[string]string{"time": "wann", "price": "2", "quantity": "3"}},
		`{"time": "2024-02-01T13:00:00Z", "price": 1234.5, "qty": "0.25", "id": null}`:         {},
		`{"d": {"T": 1706792400000, "t": 5, "p": "1234.5"}, "qty": 0.25}`:                      {Columns: map[string]string{"time": "d.T", "price": "d.p", "ignore": "d.t"}},
		`1706792400000 trade {"price": 1234.5, "qty": 0.25000000000000006}`:                    {Floats: true, Columns: given("time=line_start")},
	} {
		o.FromName = true
		if got, err := rowsOf("btc-eur (1).csv", strings.NewReader(text), o); got != want || err != nil {
			t.Errorf("%q: %q, %v", text, got, err)
		}
	}
}

func TestWhatIsUnclearIsRefused(t *testing.T) {
	const header, good = "time,price,qty,id\n", "1700000000,1,1,1\n"
	for _, c := range [][2]string{
		{header + good + "\n1700000000,n/a,1,2", "line 4, column price"},
		{header + "1700000000,1,0,1", "not above 0"},
		{header + "1700000000,1,0.30000000000000004,1", "--floats"},
		{header + "1700000000,1,0.123456789012345678,1", "--round"},
		{"time,price,qty\n1700000000,1,1250\n1700000001,1,12", "seems cut off"},
		{"date,time,price,qty\n20240305,23:59,1,1\n20240305,00:01,1,1", "trading day"},
		{header + "2024-03-04 10:00 EST,1,1,1", "does not have on this day"},
		{"ARROW1\x00\x00", "Feather"},
		{header + "1700000000,1,5,1,1", "5 columns"},
		{header + "1700000000.1234567891,1,1,1", "finer than a nanosecond"},
		{header + "45323,1,1,1", "neither a Unix time"},
		{header + "1.7E+12,1,1,1", "a spreadsheet has rounded"},
		{header + "9000000000,1,1,1", "future"},
		{header + "01/02/2024 13:00,1,1,1", "--date-order"},
		{header + "2024-10-27 02:30,1,1,1", "skipped or repeated"},
		{header + "2024-03-31 02:30,1,1,1", "skipped or repeated"},
		{header + "1700000000,1,1,5.68695E+08", "lost digits"},
		{header + "1.70955E+09,1,1,1", "a spreadsheet has rounded"},
		{good + header + good, "above the header"},
		{"time;price;qty\n1700000000;1.234;1", "decimals or thousands"},
		{"time,price,qty,amount\n" + good, "[--columns quantity=qty][--columns quantity=amount]"},
		{"time,open,close,volume\n" + good, "[--columns price=open][--columns price=close]"},
		{"when,rate,lots\n1700000000,1,1", "--columns time=when --columns price=rate --columns quantity=lots"},
		{"time,price,qty,taker_side\n01/02/2024 13:00,1,-1,2", "[--date-order mdy] | line 2, column taker_side"},
		{"time,price,qty,action\n1700000000,1,1,created\n1700000000,1,1,trade", "[--only action=WORD,...]"},
		{"time,price,qty,taker_side\n" + good, "neither buy nor sell"},
		{"1700000000,1,1", "[--columns price=2][--columns price=3]"},
		{`[{"time": 1700000000, "price": 1, "qty": 1}`, "cut off"},
		{`[{"time": 1700000000, "price": 1, "qty": 1},`, "cut off"},
		{`{"time":{"0":1700000000,"1":1700000001},"price":{"0":1,"1":2}}`, "orient="},
		{`{"trades":{"T-A":{"price":1},"T-B":{"price":2}}}`, "jq -c '.trades[]'"},
		{"PAR1 and no more", "is it complete"},
		{"time,price,qty,side,liquidity\n1700000000,1,1,buy,M", "[--columns side=side][--columns maker-side=side][]"},
		{"time,price,qty,symbol\n1700000000,1,1,A\xa0B", "line 2 is not in UTF-8: give --encoding"},
		{"time,price,qty,note\r" + strings.Repeat("1700000000,1,1,a\r", 900) + "1700000000,1,1,\xe9", "line 902 is not in UTF-8"},
		{"[\n{\"time\": 1700000000,\n\"price\": \"\xa31\"}]", "line 3 is not in UTF-8"},
		{"t\x00i\x00m\x00e\x00", "line 1 is not in UTF-8"},
		{"\xff\xfe" + wide("time,price,qty,symbol\n1700000000,1,1,A") + "\x00\xd8" + wide("\n"), "line 2 is not in UTF-16"},
		{"\xfe\xff\x00" + wide("time,price,qty,symbol\n1700000000,1,1,A"), "line 2 is not in UTF-16"},
		{"time,price,qty\n01/02/2024 - 13:00,1,1", "[--time-format PATTERN]"},
		{"time,price,qty\n13-01-24 13:00,1,1", "[--time-format PATTERN]"},
		{`{"time": 1700000000, "price": 1, "qty": 1}` + "\n{\"time\"", "line 2 is not one whole JSON object"},
	} {
		if _, err := rowsOf("btc-eur.csv", strings.NewReader(c[0]), Options{Zone: berlin(t), FromName: true}); err == nil || !strings.Contains(err.Error(), c[1]) {
			t.Errorf("%q: %v; want %q", c[0], err, c[1])
		}
	}
	if _, err := rowsOf("BTCUSDT.csv", strings.NewReader(header+good), Options{}); err == nil || !strings.Contains(err.Error(), "--instrument") {
		t.Errorf("no instrument: %v", err)
	}
}

// wide spells ASCII in UTF-16, with the low byte first.
func wide(text string) string { return strings.Join(strings.Split(text, ""), "\x00") + "\x00" }

func TestAnArchiveGivesAllItsTables(t *testing.T) {
	var packed bytes.Buffer
	archive := zip.NewWriter(&packed)
	for _, name := range []string{"q4/XBTEUR.csv", "__MACOSX/q4/._XBTEUR.csv", "README.txt", "q4/MANIFESTEUR.csv"} {
		w, _ := archive.Create(name)
		io.WriteString(w, "1700000000,2,3")
	}
	archive.Close()
	path := filepath.Join(t.TempDir(), "all.zip")
	os.WriteFile(path, packed.Bytes(), 0o600)
	got := ""
	err := Each(path, nil, func(name string, from io.Reader) error {
		rows, err := rowsOf(name, from, Options{})
		got += rows + ";"
		return err
	})
	if got != "XBTEUR 2023-11-14T22:13:20Z 2 3 -;MANIFESTEUR 2023-11-14T22:13:20Z 2 3 -;" || err != nil {
		t.Errorf("%q, %v", got, err)
	}
}
