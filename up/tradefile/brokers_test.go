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
	o.FromName = true
	found, err := Read("1INCHUSD.csv", strings.NewReader(dated(lines)), o, func(_ string, t Trade, _ int) error {
		got = append(got, fmt.Sprint(t.Price, "×", t.Quantity))
		return nil
	})
	if err != nil {
		return worded(err).Error(), found
	}
	return strings.Join(got, " "), found
}

func skip(BadRow) error { return nil }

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
		{cells: "12;(3)", want: "[--signed-quantity]"},
		{cells: "12;(3", want: "not a number"},
		{cells: "1.5 MIO;3", want: "not a number"},
		{cells: "50¢;3", want: "not a number"},
		{cells: "5;2K", want: "not a number"},
		{cells: "$5;1|€5;1", want: "another currency"},
		{cells: "1;1|42,500;1", want: "[--decimal-mark ,]", Options: Options{Skip: skip}},
		{cells: "42,500;1.000", want: "42.5×1000", Options: Options{Mark: ","}},
		{cells: "42,500;1.000", want: "42500×1", Options: Options{Mark: "."}},
		{cells: "42.5;1", want: "the decimal mark of this file", Options: Options{Mark: ","}},
		{cells: "1;1|5;0.783707260129944808", want: "[--round]", Options: Options{Skip: skip}},
		{cells: "5;123456789.783707260129944808", want: "5×123456789.78370726", Options: Options{Round: true}},
		{cells: "5;0.0000000000004", want: "would be rounded to 0", Options: Options{Round: true}},
	} {
		if got, _ := amountsOf("price;qty|"+c.cells, c.Options); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s; want %s", c.cells, got, c.want)
		}
	}
	for text, o := range map[string]Options{`"42,500","qty":1`: {}, `"42,5","qty":1.234`: {Mark: ","}} {
		if got, err := rowsOf("A.json", strings.NewReader(`{"symbol":"A","time":1700000000,"price":`+text+"}"), o); err == nil {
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
		if got, err := rowsOf("A.parquet", parquetOf(t, row), Options{Instrument: "A", Zone: zone}); got != "A 2024-03-04T00:00:01Z 5 2 -" {
			t.Errorf("%v: %s, %v", zone, got, err)
		}
	}
}

func TestAFloat32HoldsNoUnixTime(t *testing.T) {
	row := struct{ Time, Price, Size float32 }{1709546401, 5, 2}
	if got, err := rowsOf("A.parquet", parquetOf(t, row), Options{Instrument: "A"}); !strings.Contains(fmt.Sprint(err), "float32") {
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
		if got, err := rowsOf("A.parquet", file, Options{Instrument: "A", Columns: given("ignore=Fee")}); got != "A 2023-11-14T22:13:20Z 5 2 -" {
			t.Errorf("%v: %s, %v", codec, got, err)
		}
	}
}
