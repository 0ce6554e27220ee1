package query

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync"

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
	return r.source(tables.All[i]), nil
}

func (r *reading) source(t *tables.Table) *source {
	columns := r.cut.storedColumns(t)
	if r.underived {
		columns = columns[:len(r.cut.underived(t))]
	}
	return &source{selection: r.selected(t), engine: r.cut.of.engine, reading: r, table: t, columns: columns}
}

// storedColumns returns the columns that are read of a table's files. The derived ones come last.
func (c *cut) storedColumns(t *tables.Table) []Column {
	return c.columnsNamed(t, slices.Concat(c.underived(t), c.derived(t)))
}

func (c *cut) columnsNamed(t *tables.Table, read []string) (columns []Column) {
	schema := t.FinishedSchema(c.money[t])
	if c.wide[t] {
		schema = tables.MoneyAs(tables.WideDigits, schema)
	}
	for _, f := range schema.Fields() {
		if slices.Contains(read, f.Name) {
			columns = append(columns, Column{f.Name, storedType(f.Type)})
		}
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

// rows returns at most how many rows a scan of the selection reads.
func (s *selection) rows() int64 {
	_, rows, _ := s.rest.Totals()
	for i := range s.scanned {
		rows += s.scanned[i].Rows
	}
	return rows
}

// scan is one pass over the scanned files of a source. Several threads share it.
type scan struct {
	*source
	selectList string
	derived    []string // the derived columns that it needs

	mu       sync.Mutex
	parts    []part              // that no thread has begun
	unopened warehouse.Manifests // of rest
}

// part is the rows of a file with a global_seq from first to last.
type part struct {
	file        *warehouse.File
	first, last uint64
	rows        int64 // about
}

func (s *source) scan(columns []uint64) *scan {
	each := make([]string, len(columns))
	for i, at := range columns {
		each[i] = "NULL::BIGINT" // the row id, which DuckDB may ask for if it needs no column
		if at < uint64(len(s.columns)) {
			each[i] = fmt.Sprintf(`CAST("%s" AS %s)`, s.columns[at].Name, s.columns[at].Type)
		}
	}
	sc := &scan{source: s, selectList: strings.Join(each, ", ")}
	sc.derived = s.derivedIn(sc.selectList + s.where)
	sc.addParts(s.scanned)
	s.reading.rows.Add(s.rows())
	sc.unopened = s.rest
	return sc
}

// addParts adds the parts of some files, and returns their rows.
func (s *scan) addParts(files []warehouse.File) (rows int64) {
	for i := range files {
		f := &files[i]
		whole := part{file: f, first: f.First, last: min(f.Last, s.reading.cut.complete), rows: f.Rows}
		if s.joins(whole) {
			s.parts = append(s.parts, whole.split(s.reading.cut.joinRows(whole))...)
		} else {
			s.parts = append(s.parts, whole)
		}
		rows += f.Rows
	}
	return rows
}

// take returns the next part. It has no file at the end of the scan, and after an error.
func (s *scan) take() (part, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for len(s.parts) == 0 {
		if len(s.unopened) == 0 {
			return part{}, nil
		}
		m := s.unopened[0]
		files, _, err := s.needed.appendNeeded(s.reading.ctx, nil, m, math.MaxInt)
		if err != nil {
			return part{}, s.reading.cut.of.noteDamage(err)
		}
		s.unopened = s.unopened[1:]
		s.reading.rowsDone.Add(m.Rows - s.addParts(files))
	}
	p := s.parts[0]
	s.parts = s.parts[1:]
	return p, nil
}

// joins reports whether a part lacks columns that the scan needs.
func (s *scan) joins(p part) bool {
	return len(s.derived) > 0 && s.reading.cut.isUnfinished(p.file)
}

// storedRows returns the query for some columns of the rows in a part that meet a condition.
func (s *scan) storedRows(p part, columns []string, where string) string {
	c, file := s.reading.cut, []warehouse.File{*p.file}
	read := c.columnsNamed(s.table, columns)
	return fmt.Sprintf("SELECT %s FROM %s WHERE global_seq BETWEEN %d AND %d AND (%s) AND %s",
		nameList(columns), c.readParquet(s.table, read, c.of.paths(file), file), p.first, p.last, where, cmp.Or(s.times, "true"))
}

// scansAtOnce is how many scans should find room in the cache together.
const scansAtOnce = 8

// threads returns how many files may be read at once.
func (s *scan) threads() int64 {
	largest := int64(1)
	for i := range s.scanned {
		largest = max(largest, s.scanned[i].Bytes)
	}
	parts, joins := len(s.parts), slices.ContainsFunc(s.parts, s.joins)
	for _, m := range s.rest {
		parts, joins, largest = parts+m.Count, joins || s.joins(part{file: &m.File}), max(largest, m.Bytes/int64(m.Count))
	}
	threads := min(int64(parts), s.engine.CopyBytes/largest/scansAtOnce)
	if joins {
		threads = min(threads, joinsAtOnce)
	}
	return max(1, threads)
}

// fileReader is one thread's share of a scan. All fields are zero between two parts.
type fileReader struct {
	rows   int64
	done   func() // gives the copy back
	conn   *aside
	result *Result
}

// next puts the next rows into out. It leaves out empty at the end of the scan.
func (r *fileReader) next(s *scan, out bindings.DataChunk) error {
	for {
		if r.result == nil {
			p, err := s.take()
			if p.file == nil {
				return err
			}
			if err := r.open(s, p); err != nil {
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
		s.reading.rowsDone.Add(r.rows)
		r.close()
	}
}

func (r *fileReader) open(s *scan, p part) (err error) {
	ctx, c := s.reading.ctx, s.reading.cut
	if r.done, err = c.of.use(ctx, p.file); err != nil {
		return err
	}
	if r.conn, err = c.openAside(ctx); err != nil {
		return err
	}
	rows := s.storedRows(p, slices.Concat(c.underived(s.table), s.derived), cmp.Or(s.where, "true"))
	if s.joins(p) {
		if err := c.of.checkLive(c.live); err != nil {
			return err
		}
		rows = s.unfinishedRows(r.conn, p)
	}
	r.rows = p.rows
	r.result, err = r.conn.streamRows(ctx, fmt.Sprintf("SELECT %s FROM (%s)", s.selectList, rows))
	if err != nil && ctx.Err() == nil {
		first, _, _ := strings.Cut(err.Error(), "\n")
		return errors.New(first)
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
