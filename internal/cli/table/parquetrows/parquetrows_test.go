package parquetrows

import (
	"bytes"
	"runtime"
	"strconv"
	"testing"

	"github.com/parquet-go/parquet-go"
)

func liveBytes() int64 {
	runtime.GC()
	runtime.GC() // empties the pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestMemoryDoesNotGrowWithTheRowGroups(t *testing.T) {
	const groups, groupRows = 50, 4096
	type row struct {
		ID int64 `parquet:"id,dict"`
	}
	rows := make([]row, groups*groupRows)
	for i := range rows {
		rows[i].ID = int64(i)
	}
	var file bytes.Buffer
	if err := parquet.Write(&file, rows, parquet.MaxRowsPerRowGroup(groupRows)); err != nil {
		t.Fatal(err)
	}
	r, err := Open(bytes.NewReader(file.Bytes()), int64(file.Len()))
	if err != nil {
		t.Fatal(err)
	}
	before := liveBytes()
	for i := range groups * groupRows {
		cells, err := r.Next()
		if err != nil || cells[0] != strconv.Itoa(i) {
			t.Fatalf("row %d: %q, %v", i, cells, err)
		}
	}
	defer runtime.KeepAlive(r)
	const groupBytes = 8 * groupRows
	if grown := liveBytes() - before; grown > 10*groupBytes {
		t.Errorf("after %d row groups of %d bytes, it holds %d more", groups, groupBytes, grown)
	}
}
