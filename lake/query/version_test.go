package query

import (
	"testing"

	bindings "github.com/duckdb/duckdb-go-bindings"
)

func TestDuckDBIsTheVersionThatWasChecked(t *testing.T) {
	const checked = "v2.0.1"
	if linked := bindings.LibraryVersion(); linked != checked {
		t.Errorf(`DuckDB is %s, but our use of its internals was checked against %s. Compare these with its source, and then change the version here:
  - heap.c: Allocator begins with its three functions, and Connection with its ClientContext. Nothing large lies 16 bytes after a cache line.
    Memory is freed with the size that it was allocated with. Run TEST_LONG=1 go test -run Bounded.
  - arithmetic.c: the fields of CombineTypesRule and their arguments, the id of DECIMAL, and that a duckdb_logical_type points to a LogicalType.
  - internal/prune: the operators and filters in the JSON of json_serialize_plan. A misread plan would leave out files.
docs/decisions/0030 has the reasons.`, linked, checked)
	}
}
