package tables

import (
	"bytes"
	"testing"

	"github.com/parquet-go/parquet-go"

	"github.com/countinghouse/countinghouse/lake/laketest"
)

// orderFiles returns files of OrderEvents, each from some records of a day.
func orderFiles(t testing.TB, n, records int) (files []*parquet.File) {
	t.Helper()
	for _, part := range laketest.Parts(laketest.Day(t, 3, n*records), n) {
		b := write(t, OrderEvents, groups(part)[OrderEvents])
		f, err := parquet.OpenFile(bytes.NewReader(b), int64(len(b)))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	return files
}

func TestAPacedMergePausesOftenAndWritesTheSame(t *testing.T) {
	files, pauses := orderFiles(t, 3, 5_000), 0
	var plain, paced bytes.Buffer
	if _, err := OrderEvents.Merge(&plain, files, 2); err != nil {
		t.Fatal(err)
	}
	rows, err := OrderEvents.MergePaced(&paced, files, 2, func() { pauses++ })
	if err != nil || !bytes.Equal(paced.Bytes(), plain.Bytes()) || pauses < rows/pieceRows-len(files) || pauses == 0 {
		t.Errorf("%d pauses in %d rows, and %d bytes against %d: %v", pauses, rows, paced.Len(), plain.Len(), err)
	}
}
