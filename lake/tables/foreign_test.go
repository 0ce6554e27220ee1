package tables

import (
	"bytes"
	"testing"

	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/apache/arrow-go/v18/parquet"
	"github.com/apache/arrow-go/v18/parquet/file"
	"github.com/apache/arrow-go/v18/parquet/pqarrow"

	"github.com/countinghouse/countinghouse/record"
)

// rewritten returns a file as another engine would write it: the same rows, but no page index.
func rewritten(t *testing.T, content []byte) []byte {
	t.Helper()
	in, err := file.NewParquetReader(bytes.NewReader(content))
	if err != nil {
		t.Fatal(err)
	}
	reader, err := pqarrow.NewFileReader(in, pqarrow.ArrowReadProperties{}, memory.DefaultAllocator)
	if err != nil {
		t.Fatal(err)
	}
	rows, err := reader.ReadTable(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Release()
	var out bytes.Buffer
	if err := pqarrow.WriteTable(rows, &out, 1<<20, parquet.NewWriterProperties(), pqarrow.DefaultWriterProps()); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// One instrument's records are found in files of other engines, too.
func TestForeignFilesAreReadForOneInstrument(t *testing.T) {
	var records []record.Record
	for i := range 10 {
		r := record.Record{Header: record.Header{Version: record.Version, Type: record.TypeTradeExecuted, Seq: uint64(i + 1), GlobalSeq: uint64(i + 1), Time: int64(i), Instrument: record.MustSymbol([]string{"A", "B"}[i%2])}}
		b := r.TradeExecuted()
		b.TradeID, b.Price, b.Volume, b.MakerFee, b.TakerFee = uint64(i+1), 5, 1, -3, 1<<40
		b.TakerSide, b.MakerOffset, b.TakerOffset = record.Buy, record.Open, record.Open
		records = append(records, r)
	}
	for table, gs := range groups(records) {
		content := rewritten(t, write(t, table, gs))
		if sorted, err := Sorted(bytes.NewReader(content), int64(len(content))); err != nil || !sorted {
			t.Fatal(sorted, err)
		}
		compare(t, read(t, table, content), records)
		n := 0
		if err := table.ReadOnly(bytes.NewReader(content), int64(len(content)), "B", func(r *record.Record) error {
			if n += 2; *r != records[n-1] {
				t.Errorf("%v instead of %v", r, &records[n-1])
			}
			return nil
		}); err != nil || n != len(records) {
			t.Errorf("%d of 5 records: %v", n/2, err)
		}
	}
}
