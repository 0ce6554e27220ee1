package query

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/apache/iceberg-go"
	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// scanFunction(table, key of a window) yields a table's rows from the lake. It fetches each remote file when its turn
// comes, reads the copy on a connection of its own, and gives the copy back. So a query may read more than the cache
// holds.
const scanFunction = "internal_lake_rows"

// source is a call of scanFunction in a statement.
type source struct {
	selection
	engine  *Engine
	reading *reading
	table   *tables.Table
	columns []Column
}

func (e *Engine) source(table, key string) (*source, error) {
	r, err := e.readingOf(key)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(tables.All, func(t *tables.Table) bool { return t.Name == table })
	if i < 0 {
		return nil, fmt.Errorf("there is no table %q", table)
	}
	t := tables.All[i]
	return &source{selection: r.selected(t), engine: e, reading: r, table: t, columns: r.cut.storedColumns(t)}, nil
}

func (c *cut) storedColumns(t *tables.Table) (columns []Column) {
	schema := t.Schema(c.money[t])
	if c.wide[t] {
		schema = tables.MoneyAs(tables.WideDigits, schema)
	}
	for _, f := range schema.Fields() {
		columns = append(columns, Column{f.Name, storedType(f.Type)})
	}
	return columns
}

var storedTypes = map[string]bindings.Type{
	"boolean": bindings.TypeBoolean, "int": bindings.TypeInteger, "long": bindings.TypeBigInt, "date": bindings.TypeDate,
	"timestamptz": bindings.TypeTimestampTZ, "string": bindings.TypeVarchar, "binary": bindings.TypeBlob,
}

func storedType(t iceberg.Type) *Type {
	if d, ok := t.(iceberg.DecimalType); ok {
		return &Type{ID: bindings.TypeDecimal, Width: uint8(d.Precision()), Scale: uint8(d.Scale())}
	}
	return &Type{ID: storedTypes[t.Type()]}
}

func (s *source) rows() int64 { return rowsIn(s.files) }

// scan is one pass over the files of a source. Several threads share it.
type scan struct {
	*source
	selectList string
	taken      atomic.Int64 // number of files that threads have begun
}

func (s *source) scan(columns []uint64) *scan {
	each := make([]string, len(columns))
	for i, at := range columns {
		each[i] = "NULL::BIGINT" // the row id, which DuckDB may ask for if it needs no column
		if at < uint64(len(s.columns)) {
			each[i] = fmt.Sprintf(`CAST("%s" AS %s)`, s.columns[at].Name, s.columns[at].Type)
		}
	}
	s.reading.rows.Add(s.rows())
	return &scan{source: s, selectList: strings.Join(each, ", ")}
}

// scansAtOnce is how many scans should find room in the cache together.
const scansAtOnce = 8

// threads returns how many files may be read at once.
func (s *scan) threads() int64 {
	largest := int64(1)
	for i := range s.files {
		largest = max(largest, s.files[i].Bytes)
	}
	return max(1, min(int64(len(s.files)), s.engine.CopyBytes/largest/scansAtOnce))
}

// fileReader is one thread's part of a scan. All fields are nil between two files.
type fileReader struct {
	file   *warehouse.File
	done   func() // gives the copy back
	conn   *Conn
	result *Result
}

// next puts the next rows into out. It leaves out empty at the end of the scan.
func (r *fileReader) next(s *scan, out bindings.DataChunk) error {
	for {
		if r.result == nil {
			i := s.taken.Add(1) - 1
			if i >= int64(len(s.files)) {
				return nil
			}
			if err := r.open(s, &s.files[i]); err != nil {
				return err
			}
		}
		if err := r.result.fetch(); err != nil {
			return err
		}
		if in := r.result.chunk; in.Ptr != nil {
			for i := range bindings.DataChunkGetColumnCount(out) {
				bindings.VectorReferenceVector(bindings.DataChunkGetVector(out, i), bindings.DataChunkGetVector(in, i))
			}
			bindings.DataChunkSetSize(out, bindings.DataChunkGetSize(in))
			return nil
		}
		s.reading.rowsDone.Add(r.file.Rows)
		r.close()
	}
}

func (r *fileReader) open(s *scan, f *warehouse.File) (err error) {
	ctx := s.reading.ctx
	if r.done, err = s.reading.cut.of.use(ctx, f); err != nil {
		return err
	}
	if r.conn, err = s.engine.connectBare(); err != nil {
		return err
	}
	r.file = f
	r.result, err = r.conn.stream(ctx, fmt.Sprintf("SELECT %s FROM read_parquet(%s, hive_partitioning = false) WHERE global_seq <= %d AND (%s) AND %s",
		s.selectList, quote(s.reading.cut.of.pathOf(f)), s.reading.cut.complete, cmp.Or(s.where, "true"), cmp.Or(s.times, "true")))
	if err != nil && ctx.Err() == nil {
		return reason([]string{s.reading.cut.of.pathOf(f)}, err)
	}
	return err
}

func (r *fileReader) close() {
	if r.result != nil {
		r.result.Close()
	}
	if r.conn != nil {
		r.conn.disconnect()
	}
	if r.done != nil {
		r.done()
	}
	*r = fileReader{}
}
