package tables

import (
	"bytes"
	"math/rand"
	"reflect"
	"slices"
	"testing"
	"testing/quick"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/record"
)

// Random rows in pages and row groups of any size are read as package parquet reads them, whichever are skipped.
func FuzzReaderAgreesWithTheLibrary(f *testing.F) {
	f.Add(int64(1), uint16(0), uint16(100), uint16(100))
	f.Add(int64(2), uint16(1500), uint16(700), uint16(600))
	f.Add(int64(3), uint16(1500), uint16(60_000), uint16(2000))
	f.Add(int64(4), uint16(1100), uint16(1), uint16(pieceRows-1))
	f.Fuzz(func(t *testing.T, seed int64, rows, pageBytes, groupRows uint16) {
		random, n := rand.New(rand.NewSource(seed)), int(rows%2000)
		options := []parquet.WriterOption{
			parquet.PageBufferSize(int(pageBytes) + 1), parquet.MaxRowsPerRowGroup(int64(groupRows) + 1), parquet.DataPageVersion(1 + int(seed&1)),
		}
		agreesWithLibrary[orderEvent, orderEvent](t, random, n, options)
		agreesWithLibrary[cashMovement, cashMovement](t, random, n, options)
		agreesWithLibrary[assetEntry, assetEntry](t, random, n, options)
		agreesWithLibrary[OrderName, orderEvent](t, random, n, options) // columns are missing, and one is unknown
	})
}

// fill gives all columns of a row random values.
func fill(row reflect.Value, random *rand.Rand) {
	for _, f := range reflect.VisibleFields(row.Type()) {
		switch {
		case f.Anonymous:
		case f.Type == reflect.TypeFor[derivedAmount]():
			row.FieldByIndex(f.Index).SetBytes(derivedAmount(nil).stating(record.Number{Units: random.Int63(), IsStated: true}))
		default:
			v, _ := quick.Value(f.Type, random)
			row.FieldByIndex(f.Index).Set(v)
		}
	}
}

func agreesWithLibrary[Written, R any, W row[Written], P row[R]](t *testing.T, random *rand.Rand, n int, options []parquet.WriterOption) {
	t.Helper()
	rows := make([]Written, n)
	for i := range rows {
		if random.Intn(4) > 0 {
			fill(reflect.ValueOf(&rows[i]).Elem(), random)
		}
		W(&rows[i]).head().GlobalSeq = int64(i)
	}
	var file bytes.Buffer
	if err := parquet.Write(&file, rows, options...); err != nil {
		t.Fatal(err)
	}
	content := bytes.NewReader(file.Bytes())
	all, err := parquet.Read[R](content, content.Size())
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ first, every int }{{0, 1}, {random.Intn(n + 1), 1}, {0, 2*pieceRows + random.Intn(pieceRows)}} {
		in, _, err := openReader[R](content, content.Size())
		if err != nil {
			t.Fatal(err)
		}
		in.row, in.wants = int64(c.first), func(globalSeq uint64) bool { return int(globalSeq)%c.every == 0 }
		var got []R
		err = in.each(func(row *R) bool {
			got = append(got, *row)
			return true
		})
		in.Close()
		unwanted := func(row R) bool { return !in.wants(uint64(P(&row).head().GlobalSeq)) }
		got, want := slices.DeleteFunc(got, unwanted), slices.DeleteFunc(slices.Clone(all[c.first:]), unwanted)
		if err != nil || !slices.EqualFunc(got, want, func(a, b R) bool { return reflect.DeepEqual(a, b) }) {
			t.Errorf("%T, %+v: %d rows, or others than the library's %d: %v", rows, c, len(got), len(want), err)
		}
	}
}

func TestReadingAllocatesNothingForARecord(t *testing.T) {
	file := bytes.NewReader(write(t, AccountUpdates, groups(laketest.Day(t, 1, 30_000))[AccountUpdates]))
	var records float64
	allocations := testing.AllocsPerRun(1, func() {
		records = 0
		err := AccountUpdates.Read(file, file.Size(), func(*record.Record) error {
			records++
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	})
	if allocations > records/4 {
		t.Errorf("%.0f allocations for %.0f records", allocations, records)
	}
}
