package recorded

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/lab/orderflow"
)

// flowOf saves a file and reads it as the command does. It returns the events, one a line.
func flowOf(t *testing.T, name, text string) (*Recording, string, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	format, err := Detect(file)
	if err != nil {
		return nil, "", err
	}
	r, err := Read(Options{Format: format, PriceDecimals: 2, VolumeDecimals: 8}, []string{file}, func(string) {})
	if err != nil {
		return nil, "", err
	}
	source, done, err := r.open(r.Instruments[0], nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer done()
	var events strings.Builder
	for e := new(orderflow.Event); ; fmt.Fprintln(&events, e) {
		if more, err := source.Next(e); !more {
			return r, events.String(), err
		}
	}
}

const capture = `id,timestamp,price,volume,action,direction
71,1700000001000,4321.25,300000000,created,bid
72,1700000002500,4321.5,7000,created,ask
`

func with(text string, pairs ...string) string { return strings.NewReplacer(pairs...).Replace(text) }

func each(text, pattern, becomes string) string {
	return regexp.MustCompile("(?m)"+pattern).ReplaceAllString(text, becomes)
}

func TestSpellingsOfACapture(t *testing.T) {
	const want = "1700000001000000000 submit #71 buy 300000000@432125 limit GFD open\n1700000002500000000 submit #72 sell 7000@432150 limit GFD open\n"
	for name, text := range map[string]string{
		"clean":             capture,
		"quoted":            each(capture, `[^,\n]+`, `"$0"`),
		"capitals, spaces":  with(strings.ToUpper(capture), ",", " , "),
		"reordered":         each(capture, `^(\w+),(.*)$`, "$2,$1"),
		"pandas' index":     with(capture, "id,", ",id,", "\n7", "\n0,7"),
		"a row's own id":    with(capture, "id,", "id,Order ID,", "\n7", "\n0,7"),
		"R's write.table":   with(capture, ",", " ", "\n7", "\n\"1\" 7", "300000000", "3e+08"),
		"a note in 2 lines": with(capture, "direction", "side,note", "bid", "buy,\"a,\nb\"", "ask", "sell,"),
		"title, blank rows": "sep=,\nOrders\n" + with(capture, "\n", "\n \n,,,\n"),
		"carriage returns":  with(capture, "\n", "\r"),
		"UTF-16 with tabs":  "\xff\xfe" + each(with(capture, ",", "\t"), `(?s).`, "$0\x00"),
		"German":            with(capture, ",7000", ";7.000", ",", ";", "4321.", "4.321,"),
		"thousands":         with(capture, "4321.25", `"4,321.25"`, ",7000", `,"7,000"`),
		"decimal volumes":   with(capture, "300000000", "3", ",7000", ",7e-05"),
		"floats":            with(capture, "000,", "000.0,", "4321.25", "4321.249999999999"),
		"a difference":      with(capture, "300000000", "2.9999999999999318", ",7000", ",7e-05"),
		"float32":           with(capture, "300000000", "3", ",7000", ",7.000000186963007e-05"),
		"one symbol":        with(capture, "id,t", "symbol,id,t", "\n7", "\nA,7"),
		"seconds":           with(capture, "1000,", "1,", "2500,", "2.5,"),
		"micro, nano":       with(capture, "1000,", "1000000,", "2500,", "2500000000,"),
		"dates":             with(capture, "1700000001000", "2023-11-14 22:13:21", "1700000002500", "2023-11-15 06:13:22.5+08:00"),
	} {
		if _, got, err := flowOf(t, "a.csv", text); err != nil || got != want {
			t.Errorf("%s: %v\n%s", name, err, got)
		}
	}
}

func TestWhatIsAmbiguousOrDamagedIsNamed(t *testing.T) {
	for says, text := range map[string]string{
		"may have decimals or thousands": with(capture, ",", ";", "4321.25", "4.321", "4321.5", "4.322"),
		"the decimal mark of this file":  with(capture, ",", ";", "4321.5", "4321,5"),
		"7 columns, not 6":               with(capture, ".", ","),
		"a spreadsheet has rounded":      with(capture, "1700000001000", "1.7E+12"),
		`"01/02/2024 09:30" is neither`:  with(capture, "1700000001000", "01/02/2024 09:30"),
		`"45244.925" is neither`:         with(capture, "1700000001000", "45244.925"),
		"order they were received":       with(capture, "1700000002500", "1600000002500"),
		`lacks the column "price"`:       with(capture, "price", "cost"),
		`two columns are named "price"`:  with(capture, "direction", "direction,Price"),
		"a quote is not closed":          capture + `"` + strings.Repeat(capture, 1000),
		"save it as CSV":                 "PK\x03\x04",
		"multiply them by 10,000":        "34200.5,1,1,10,58.53,1\n",
		`in the column "Symbol"`:         with(capture, "id,t", "Symbol,id,t", "\n71", "\nA,71", "\n72", "\nB,72"),
		`in the column "ticker"`:         "time,type,id,size,price,side,ticker\n1.5,1,1,1,5000,1,A\n2,1,2,1,5000,1,B\n",
		`"143000000" is neither`:         with(capture, "1700000001000", "143000000"),
		"101, is below 0.10":             "time,type,id,size,price,side\n34200.5,1,1,10,101.0,1\n",
		"split a date from its time":     with(capture, ",", " ", "1700000001000", "2023-11-14 22:13:21"),
		"half of the orders or more":     with(capture, ".25", ".123456", "300000000", "1.123456789", ",7000", ",2"),
		"say with --format":              "a,b\n",
	} {
		if _, _, err := flowOf(t, "a.csv", text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %q", err, says)
		}
	}
}

func TestSpellingsOfLobster(t *testing.T) {
	const rows = "34200.5,1,8,10,7312,1\n34201,3,8,10,7312,1\n"
	opening := time.Date(2021, 7, 6, 13, 30, 0, 0, time.UTC).UnixNano()
	want := fmt.Sprintf("%d submit #8 buy 10@7312 limit GFD open\n%d cancel #8\n", opening+5e8, opening+1e9)
	for _, text := range []string{
		rows, with(rows, "\n", ",null\n"), with(rows, ",", ";", ".", ","),
		"0,1,2,3,4,5\n" + rows, ",0,1,2,3,4,5\n" + each(rows, "^3", "0,3"),
		`"","V1","V2","V3","V4","V5","V6"` + "\n" + each(rows, "^3", `"1",3`),
		each("Time,Event Type,Order ID,Size,Price,Direction\n"+rows, `^([\w.]+),(.*)$`, "$2,$1"),
	} {
		r, got, err := flowOf(t, "Copy of BRK.B_2021-07-06_34200000_57600000_message_5.csv", text)
		if err != nil || got != want {
			t.Fatalf("%s: %v\n%s", text, err, got)
		}
		if set := r.Set(); set.Instruments[0].Symbol.String() != "BRK.B" || set.Instruments[0].Decimals != 4 || set.Decimals != 4 || len(r.Notes) > 0 {
			t.Errorf("%+v, %v", set, r.Notes)
		}
	}
	if r, _, err := flowOf(t, "a.csv", rows); err != nil || !strings.Contains(fmt.Sprint(r.Notes), "--date") {
		t.Errorf("no date: %+v, %v", r, err)
	}
}

func TestTheTickFollowsThePrices(t *testing.T) {
	for text, decimals := range map[string]uint8{
		with(capture, "4321.5", "4321.5001"):                              4,
		with(capture, ".25", "", ".5", ""):                                2,
		with(capture, ".25", "", ".5", "", "300000000", "30000000000000"): 0, // too large to be valued in cents
	} {
		r, _, err := flowOf(t, "a.csv", text)
		if err != nil {
			t.Fatal(err)
		}
		if in := r.Instruments[0]; in.Terms.Decimals != decimals || in.Terms.MaxOrderVolume != in.largest {
			t.Errorf("%s: %+v", text, in.Terms)
		}
	}
}

func TestTheLotGrowsForACheapCoin(t *testing.T) {
	r, _, err := flowOf(t, "a.csv", with(capture, "4321.25", "1.234e-05", "4321.5", "1.3e-05", "300000000", "50000000.5"))
	if err != nil {
		t.Fatal(err)
	}
	const want = "from 2023-11-14 22:13:21.000 to 2023-11-14 22:13:22.500 UTC, at prices from 0.00001234 to 0.00001300, in lots of 0.1"
	if in := r.Instruments[0]; !strings.HasSuffix(in.Summary, want) || in.Terms.MaxOrderVolume != 500000005 {
		t.Errorf("%s: %+v", in.Summary, in.Terms)
	}
}

type owners struct {
	book
	accounts []uint64
}

func (o *owners) Submit(n *core.NewOrder) core.Result {
	o.accounts = append(o.accounts, n.Account)
	return o.book.Submit(n)
}

func TestAccountsTakeTurnsWhateverTheIDs(t *testing.T) {
	f, err := read(t, Options{Format: L3}, fileOf(t, "64,1,0,9,5,created,bid\n128,1,0,10,5,created,ask\n192,1,0,9,5,created,bid\n")).Play(2)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	o := &owners{book: book{live: map[uint64]*order.Stop{}}}
	for more := true; more && err == nil; {
		more, err = f.Step(o)
	}
	if err != nil || !slices.Equal(o.accounts, []uint64{1, 3, 2}) {
		t.Errorf("%v, %v", o.accounts, err)
	}
}

func TestSpellingsOfDatabento(t *testing.T) {
	b, err := os.ReadFile("testdata/mbo.csv")
	if err != nil {
		t.Fatal(err)
	}
	pretty := string(b)
	r, want, err := flowOf(t, "a.csv", pretty)
	if err != nil || r.Instruments[0].Terms.Symbol.String() != "XYZ" {
		t.Fatal(r, err)
	}
	raw := each(each(pretty, `\.(\d\d),`, "${1}0000000,"), `2023-11-14T22:13:2(\d)Z`, "170000000${1}000000000")
	if _, got, err := flowOf(t, "a.csv", with(raw, "N,,", "N,9223372036854775807,")); err != nil || got != want {
		t.Errorf("%v\n%s\nwant\n%s", err, got, want)
	}
	if _, _, err := flowOf(t, "a.csv", strings.Replace(pretty, "XYZ", "ABC", 1)); err == nil || !strings.Contains(err.Error(), "one book") {
		t.Errorf("two symbols: %v", err)
	}
}
