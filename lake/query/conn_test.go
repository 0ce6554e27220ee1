package query

import (
	"context"
	"errors"
	"runtime"
	"strings"
	"testing"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func connect(t testing.TB) *Conn {
	t.Helper()
	l, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	e, err := Open(Config{Lake: l, MemoryBytes: 256 << 20})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	c, err := e.Connect()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func run(t testing.TB, ctx context.Context, c *Conn, text string, args ...string) *Result {
	t.Helper()
	s, err := c.Prepare(ctx, text, nil)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	pointers := make([]*string, len(args))
	for i := range args {
		pointers[i] = &args[i]
	}
	r, err := c.Run(ctx, s, pointers)
	if err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return r
}

// Results are streamed: the first rows arrive although the whole result would fit into no
// memory.
func TestResultsAreStreamed(t *testing.T) {
	long.Scenario(t)
	c := connect(t)
	for range 3 { // on the same connection: Close ends the statement
		r := run(t, t.Context(), c, "SELECT range, $1 || range FROM range(1000000000000)", "a name that is longer than twelve bytes")
		next := int64(0)
		for next < 100_000 {
			v, n, err := r.Next()
			if err != nil || n == 0 {
				t.Fatalf("%d rows, %v", n, err)
			}
			for _, got := range Slice[int64](&v[0], n) {
				if got != next {
					t.Fatalf("got %d, want %d", got, next)
				}
				next++
			}
			if s := string(v[1].Bytes(0)); len(s) < 40 {
				t.Fatal(s)
			}
		}
		r.Close()
	}
}

func TestAStatementEndsWithItsContext(t *testing.T) {
	c := connect(t)
	why := errors.New("why")
	for _, text := range []string{"SELECT count(*) FROM range(1000000000000) a", "SELECT * FROM range(1000000000000)"} {
		ctx, cancel := context.WithCancelCause(t.Context())
		s, err := c.Prepare(ctx, text, nil)
		if err != nil {
			t.Fatal(err)
		}
		go cancel(why)
		r, err := c.Run(ctx, s, nil)
		for n := 1; err == nil && n > 0; {
			_, n, err = r.Next()
		}
		if !errors.Is(err, why) {
			t.Errorf("%s: %v", text, err)
		}
		if r != nil {
			r.Close()
		}
	}
	r := run(t, t.Context(), c, "SELECT 1")
	defer r.Close()
	if _, n, err := r.Next(); n != 1 || err != nil {
		t.Errorf("after an interrupt: %d rows, %v", n, err)
	}
}

// A client may leave before the first row. By then DuckDB's own threads may be running the statement, and
// would not stop by themselves.
func TestClosingAResultEndsItsStatement(t *testing.T) {
	c := connect(t)
	for range 50 {
		r := run(t, t.Context(), c, "SELECT count(*) FROM range(1000000000000000)")
		runtime.Gosched()
		closed := make(chan struct{})
		go func() { defer close(closed); r.Close() }()
		select {
		case <-closed:
		case <-time.After(20 * time.Second):
			t.Error("Close waits for the statement")
			bindings.Interrupt(c.conn)
			<-closed
			return
		}
	}
	r := run(t, t.Context(), c, "SELECT 1")
	defer r.Close()
	if _, n, err := r.Next(); n != 1 || err != nil {
		t.Errorf("the next statement: %d rows, %v", n, err)
	}
}

func TestPrepare(t *testing.T) {
	c := connect(t)
	for text, want := range map[string]string{
		"SELECT price, $1 FROM trades WHERE price > $2 AND time < $3 LIMIT $4":                      "price DECIMAL(38,12), CAST($1 AS VARCHAR) VARCHAR | VARCHAR DECIMAL(38,12) TIMESTAMP WITH TIME ZONE BIGINT",
		"SELECT ? + 1::BIGINT AS a WHERE 'x' = ?":                                                   "a DECIMAL(21,1) | DECIMAL(38,12) VARCHAR",
		"SELECT 1 AS a FROM trades WHERE instrument = ANY($1)":                                      "a INTEGER | VARCHAR[]",
		"SELECT price FROM trades WHERE volume > $low AND instrument = $name AND global_seq > $low": "price DECIMAL(38,12) | BIGINT VARCHAR",
		"SELECT now() - $1 AS t":                                                                    "t TIMESTAMP WITH TIME ZONE | INTERVAL",
		"SELECT {'a': [1.5]} AS s":                                                                  `s STRUCT("a" DECIMAL(2,1)[]) |`,
	} {
		s, err := c.Prepare(t.Context(), text, nil)
		if err != nil {
			t.Errorf("%s: %v", text, err)
			continue
		}
		got := ""
		for i, column := range s.Columns {
			if i > 0 {
				got += ", "
			}
			got += column.Name + " " + column.Type.String()
		}
		got += " |"
		for _, p := range s.Parameters {
			got += " " + p.String()
		}
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", text, got, want)
		}
	}
	for text, want := range map[string]error{
		"CREATE TABLE t (a INT)": ErrReadOnly, "SET threads = 1": ErrReadOnly, "DROP VIEW trades": ErrReadOnly,
		// EXPLAIN ANALYZE executes the statement.
		"EXPLAIN ANALYZE COPY (SELECT 1) TO '" + c.engine.dir + "/x.csv'": ErrReadOnly, "explain analyze drop view trades": ErrReadOnly,
		"/* ; */ explain analyze create table t as select 1": ErrReadOnly, "EXPLAIN (ANALYZE) CREATE TABLE t (a INT)": ErrReadOnly,
		"explain analyze (format json) drop view trades": ErrReadOnly, "explain drop view trades": ErrReadOnly,
		// A part of a query may write files.
		"with a as (copy (select 1) to '" + c.engine.dir + "/x.csv') select 1":                                        ErrReadOnly,
		"with a as (/* /* */ ' */ COPY (select 1) to '" + c.engine.dir + "/x.csv') select 1 -- */ '":                  ErrReadOnly,
		"from json_execute_serialized_sql(json_serialize_sql('with a as (co' || 'py (select 1) to ''x'') select 1'))": ErrReadOnly,
		"from query\u00a0('select 1')": ErrReadOnly, "from query\v('select 1')": ErrReadOnly, // DuckDB takes both for spaces
		"call register_external_resource_type('a')": ErrReadOnly, "select 1" + strings.Repeat(" ", TextBytesMax): ErrLong,
		`select 'copy trade', 'query(' as "copy", '"function_name":"query"' -- dbgen`: nil, "explain select 'copy'": nil,
		"describe with a as (copy (select 1) to 'x') select 1": ErrReadOnly, "explain analyze with a as (copy (select 1) to 'x') select 1": ErrReadOnly,
		"from system.main.QUERY('select 1')": ErrReadOnly,
		"from `query`('select 1')":           ErrReadOnly, "select 1 as query, (2)": nil,
		"EXPLAIN (ANALYZE --\r) CREATE TABLE t AS WITH a AS (SELECT 1\n) SELECT 1": ErrReadOnly, "-- why\n/* so */ explain select 1": nil,
		"from enable_profiling(save_location = 'x.txt')": ErrReadOnly,
		`from "query" ('select 1')`:                      ErrReadOnly, "call dbgen(sf = 1)": ErrReadOnly, "select 1 as query": nil,
		"explain select 1": nil, "explain analyze from trades": nil, "explain (format json) select 1": nil, "explain (select 1)": nil,
	} {
		if _, err := c.Prepare(t.Context(), text, nil); !errors.Is(err, want) {
			t.Errorf("%.200s: %v", text, err)
		}
	}
}

// Every way to run a statement has the same bound for its text.
func TestOneBoundForAllTexts(t *testing.T) {
	c := connect(t)
	fitting := "select 1" + strings.Repeat(" ", 256<<10-len("select 1"))
	for text, want := range map[string]error{fitting: nil, fitting + " ": ErrLong} {
		if _, err := c.Prepare(t.Context(), text, nil); !errors.Is(err, want) {
			t.Errorf("prepare %d bytes: %v", len(text), err)
		}
		if _, err := c.engine.WriteParquet(t.Context(), text, t.TempDir()+"/out.parquet"); !errors.Is(err, want) {
			t.Errorf("%d bytes to Parquet: %v", len(text), err)
		}
	}
}
