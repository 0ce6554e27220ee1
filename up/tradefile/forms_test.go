package tradefile

import (
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/parquet-go/parquet-go"
	"golang.org/x/text/encoding/simplifiedchinese"
)

func TestTwoPairsInManyForms(t *testing.T) {
	const want = "A B 2024-02-01T13:00:00Z 2.5 3 buy\nC 2024-02-01T13:00:00Z 4 5 sell"
	const a, c = `{"symbol":"A\u00a0B","time":1706792400,"px":2.5,"sz":3,"taker_side":"buy"}`, `{"symbol":"C\u200b","time":1706792400,"px":"4","sz":5,"taker_side":"sell"}`
	gbk, _ := simplifiedchinese.GBK.NewEncoder().String("symbol,时间,价格,数量,taker_side\nA B,20240201130000000,2.5,3,buy\nC,2024.02.01T13:00:00,4,5,sell")
	inGBK := Options{Zone: time.UTC}
	if err := inGBK.Encoding.Set("gbk"); err != nil {
		t.Fatal(err)
	}
	byNumber := Options{Columns: map[string]string{"instrument": "1", "time": "2", "price": "3", "quantity": "4", "ignore": "5+6+7+8+9+10+11"}, SignedQuantity: true}
	for _, form := range []struct {
		text string
		Options
	}{
		{text: "[" + a + "," + strings.Repeat(" ", 100_000) + c + "]"},
		{text: "\ufeff[\r\n " + a + "\r\n]\n[]\n[" + c + "]"},
		{`{"id":1,"data":` + a + "}\n" + `{"id":1,"time":5,"data":` + c + "}", Options{Columns: given("ignore=id+time")}},
		{`{"action":"insert","data":[` + a + "," + strings.Repeat(" ", 100_000) + c + "]}", Options{Columns: given("ignore=action")}},
		{text: "{\n \"result\": {\"list\": [\n" + a + ",\n" + c + "]}}"},
		{a[:len(a)-1] + `,"fees":[{"cost":1},{"cost":2}],"info":{"price":9}}` + "\n" + c, Options{Columns: given("ignore=info.price+fees")}},
		{gbk, inGBK},
		{"\ufeff" + a + "\n" + c, inGBK},
		{"symbol,time,price,amount,volume,is_buyer_maker\nA B,1706792400,2.5,7.5,3,f\nC,1706792400,4,20,5,t", Options{Columns: given("quantity=volume,ignore=amount+volume")}},
		{`[["A B",1706792400,2.5,3,0,0,0,0,0,0,0],["C",1706792400,4,-5]]`, byNumber},
		{`["A B",1706792400,2.5,3]` + "\n" + `["C",1706792400,4,-5]`, byNumber},
		{`{"event":"hello"}` + "\n" + a + "\n{\"cut\n" + c, Options{Skip: skip, Columns: given("ignore=event")}},
	} {
		if got, err := rowsOf("x", strings.NewReader(form.text), form.Options); got != want || err != nil {
			t.Errorf("%.200q: %q, %v", form.text, got, err)
		}
	}
}

func TestTimesInAPattern(t *testing.T) {
	for _, c := range [][3]string{
		{"%H%M%S%3f", "93001250", "2024-02-01T08:30:01.25Z"},
		{"%H%M%S", "1", "2024-01-31T23:00:01Z"},
		{"%s.%f", "34200.000000001", "2024-02-01T08:30:00.000000001Z"},
		{"%F %T.%f%z", "2024-07-01 09:30:00-0430", "2024-07-01T14:00:00Z"},
		{"%A %B %d %y %I.%M %p", "Monday JULY 1 24 12.05 am", "2024-06-30T22:05:00Z"},
		{"%Y年%m月%d日", "2024年2月9日", "2024-02-08T23:00:00Z"},
		{"%Y%m%d", "20240230", "does not fit"},
		{"%H%M%S", "", "does not fit"},
		{"%H:%M", "21:00,1,1\n09:00", "pass midnight"},
		{"%Y-%m-%d %H:%m", "", "twice"},
		{"%q", "", "unknown"},
	} {
		var got string
		p, err := ParsePattern(c[0])
		if err == nil {
			got, err = rowsOf("A.csv", strings.NewReader("time,price,qty\n"+c[1]+",1,1"), Options{Instrument: "A", TimeFormat: p, Date: "2024-02-01", Zone: berlin(t)})
		}
		if !strings.Contains(fmt.Sprint(got, err), c[2]) {
			t.Errorf("%q: %q, %v", c, got, err)
		}
	}
}

func TestAFilesNameGivesTheWholeInstrumentOrNone(t *testing.T) {
	for name, want := range map[string]string{
		"IF2501-2024-12-19.csv": "IF2501", "IF2012-2020-11-05.csv": "IF2012", "IF2501.csv": "IF2501", "IF2012-11-05.csv": "", "BTCUSDT2020-03-25.csv.gz": "BTCUSDT",
		"BTC-USD-0329.csv": "", "btcusd perp.csv": "", "VOD.LSE.csv": "", "TRADES-2024-01.csv": "", "ABC20240304.csv": "",
		"好运USDT-trades-2024-03.csv": "好运USDT", "all/symbol=A%2FB/part-0.parquet": "A/B",
	} {
		if got := cmp.Or(partitionIn(name), instrumentIn(name)); got != want {
			t.Errorf("%s: %q, want %q", name, got, want)
		}
	}
}

func TestAStrayQuoteSkipsNoGoodRows(t *testing.T) {
	text := "time,price,qty\n1700000000,1,1\n1700000000,\"1,1\n1700000000,1,1"
	if _, err := rowsOf("A.csv", strings.NewReader(text), Options{Instrument: "A", Skip: skip}); !strings.Contains(fmt.Sprint(err), "line 3") {
		t.Error(err)
	}
}

func TestParquetGivesTheTradesOfTheSameCSV(t *testing.T) {
	type row struct {
		Time  int64    `parquet:"time,timestamp(nanosecond)"`
		Price [16]byte `parquet:"price,decimal(4:38)"`
		Size  float32  `parquet:"size"`
		ID    uint64   `parquet:"id"`
		Side  string   `parquet:"side,dict,optional"`
		Tags  []int32  `parquet:"tags,list"`
	}
	var rows []row
	csv := "time,price,size,id,side\n"
	for i := range 1500 {
		r := row{Time: 17e17 + int64(i), Price: [16]byte{14: byte((i + 1) >> 8), 15: byte(i + 1)}, Size: 0.1, ID: 1<<63 + uint64(i), Side: []string{"", "buy"}[i%2], Tags: []int32{1, 2}}
		rows, csv = append(rows, r), csv+fmt.Sprintf("%d,0.%04d,0.1,%d,%s\n", r.Time, i+1, r.ID, r.Side)
	}
	var file bytes.Buffer
	if err := parquet.Write(&file, rows, parquet.MaxRowsPerRowGroup(700), parquet.PageBufferSize(1000), parquet.Compression(&parquet.Snappy)); err != nil {
		t.Fatal(err)
	}
	o := Options{Instrument: "A", Zone: time.FixedZone("", 3600), Columns: given("side=side")}
	want, _ := rowsOf("A.csv", strings.NewReader(csv), o)
	if got, err := rowsOf("A.parquet", bytes.NewReader(file.Bytes()), o); err != nil || got != want {
		t.Errorf("%.200s, %v", got, err)
	}
	clear(file.Bytes()[file.Len()/2:][:2000])
	o.Skip = func(BadRow) error { return nil }
	if _, err := rowsOf("A.parquet", &file, o); !strings.Contains(fmt.Sprint(err), "cannot be read") {
		t.Errorf("a damaged page: %v", err)
	}
}

func TestParquetThatEndsInAShortAmountIsWhole(t *testing.T) {
	type row struct{ Time, Price, Size int64 }
	var file bytes.Buffer
	if err := parquet.Write(&file, []row{{17e8, 1, 1250}, {17e8, 1, 12}}); err != nil {
		t.Fatal(err)
	}
	if _, err := rowsOf("A.parquet", &file, Options{Instrument: "A"}); err != nil {
		t.Error(err)
	}
}

func TestEncodingsHavePythonsNames(t *testing.T) {
	for name, bytes := range map[string]string{"cp932": "\x87\x40", "cp936": "\xa2\xd9", "CP949": "\xa8\xe7", "utf_8_sig": "①"} {
		var o Options
		if err := o.Encoding.Set(name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if got, err := rowsOf("x", strings.NewReader("symbol,time,price,qty\n"+bytes+",1700000000,5,2"), o); !strings.HasPrefix(got, "① ") {
			t.Errorf("%s: %q, %v", name, got, err)
		}
	}
}
