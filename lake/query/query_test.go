package query

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
	"github.com/countinghouse/countinghouse/record"
)

func TestMain(m *testing.M) { laketest.Main(m) }

func openEngine(t testing.TB, c Config) *Session {
	t.Helper()
	e, err := Open(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	s, err := e.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Close() })
	return s
}

func one[T any](t testing.TB, s *Session, query string, args ...any) (v T) {
	t.Helper()
	rows, err := s.Query(context.Background(), query, args...)
	if err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	defer rows.Close()
	if !rows.Next() {
		t.Fatalf("%s: no rows, %v", query, rows.Err())
	}
	if err := rows.Scan(&v); err != nil {
		t.Fatalf("%s: %v", query, err)
	}
	return v
}

func TestASessionCallsTheViewsForConstants(t *testing.T) {
	l, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	q := openEngine(t, Config{Lake: l})
	ran := must(q.ready(t.Context(), must(q.open(t.Context(), "SELECT count(*) FROM bars('1m')"))))
	if !strings.Contains(ran, constantPrefix+"bars") {
		t.Errorf("the period is checked for each trade: DuckDB ran %s", ran)
	}
	if _, err := q.Query(t.Context(), "SELECT nothing FROM bars('1m')"); err == nil || strings.Contains(err.Error(), constantPrefix) {
		t.Errorf("got %v, want an error that quotes the query as it was sent", err)
	}
}

func TestRowsAreCountedOnceWhileTheyMove(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := laketest.StartShards(t, 1)
	l, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	x := export.New(export.Config{Client: s.Client, Lake: l, Log: slog.New(slog.DiscardHandler)})
	q := openEngine(t, Config{Lake: l, Client: s.Client})
	records := laketest.Day(t, 1, 20_000)
	trades := int64(0)
	for _, part := range laketest.Parts(records, 5) {
		to := part[len(part)-1].GlobalSeq
		for _, r := range part {
			if r.Type == record.TypeTradeExecuted {
				trades++
			}
		}
		s.Store(t, part)
		for range 2 { // from the shards, then from the lake
			if n := one[int64](t, q, "select count(distinct trade_id) from trades"); n != trades {
				t.Errorf("%d trades up to record %d, want %d", n, to, trades)
			}
			if n := one[int64](t, q, "select count(*) from trades"); n != trades {
				t.Errorf("%d rows of trades up to record %d, want %d", n, to, trades)
			}
			if _, err := x.Once(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Log(one[string](t, q, "select max(b)::varchar from bars('1m') b"))
}

// If the lake is rolled back to an older copy or removed, its missing records are read from the shards again.
func TestALakeThatIsSetBack(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s, dir := laketest.StartShards(t, 1), t.TempDir()
	lake, earlier := filepath.Join(dir, "lake"), filepath.Join(dir, "earlier")
	l, err := warehouse.Open(t.Context(), lake, warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	x := export.New(export.Config{Client: s.Client, Lake: l, Log: slog.New(slog.DiscardHandler)})
	q := openEngine(t, Config{Lake: l, Client: s.Client})
	records := laketest.Day(t, 1, 2000)
	check := func(when string, want int) {
		t.Helper()
		n := int64(0)
		for _, table := range tables.All {
			n += one[int64](t, q, "select count(*) from stored."+table.Name)
		}
		if n != int64(want) {
			t.Errorf("%s: %d records, want %d", when, n, want)
		}
	}
	stored := 0
	for i, part := range laketest.Parts(records, 3) {
		s.Store(t, part)
		stored += len(part)
		if i == 2 {
			check("after the export", stored) // some from the shards
			break
		}
		if _, err := x.Once(t.Context()); err != nil {
			t.Fatal(err)
		}
		if i == 0 {
			if err := os.CopyFS(earlier, os.DirFS(lake)); err != nil {
				t.Fatal(err)
			}
		}
	}
	move := func(from, to string) {
		t.Helper()
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	move(lake, lake+"-1")
	move(earlier, lake)
	check("set back", stored)
	move(lake, lake+"-2")
	check("lost", stored)
}

// Each query sees a prefix of the records, without duplicates, that includes all stored before it began. Meanwhile records are
// being stored, exported and compacted.
func TestQueriesWhileRowsMove(t *testing.T) {
	long.Scenario(t)
	s := laketest.StartShards(t, 1)
	l, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	exporter := func() *export.Exporter {
		return export.New(export.Config{Client: s.Client, Lake: l, Interval: 50 * time.Millisecond, Log: slog.New(slog.DiscardHandler)})
	}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	running.Go(func() { exporter().Run(ctx) })

	var stored atomic.Uint64
	records, asked := laketest.Day(t, 8, 3000), make(chan struct{})
	running.Go(func() {
		compactor := exporter()
		for _, part := range laketest.Parts(records, 10) {
			select {
			case <-asked: // a query begins
			case <-ctx.Done():
				return
			}
			if err := s.Append(part); err != nil {
				t.Error(err)
				cancel()
				return
			}
			stored.Store(part[len(part)-1].GlobalSeq)
			for _, of := range tables.All {
				if _, err := compactor.Compact(ctx, of); err != nil && ctx.Err() == nil {
					t.Logf("compact %s: %v", of.Name, err) // the exporter was always first
				}
			}
		}
	})
	var each []string
	for _, of := range tables.All {
		each = append(each, "select global_seq from stored."+of.Name)
	}
	query := "select count(*)::varchar, count(distinct global_seq)::varchar, coalesce(max(global_seq), 0)::varchar from (" + strings.Join(each, " union all ") + ")"
	q := openEngine(t, Config{Lake: l, Client: s.Client})
	queries, last := 0, uint64(0)
	for ; last < uint64(len(records)) && ctx.Err() == nil; queries++ {
		before := max(stored.Load(), last)
		select {
		case asked <- struct{}{}:
		default: // the last part is still on its way
		}
		row := all(t, q, query)[0]
		if last, err = strconv.ParseUint(row[2], 10, 64); err != nil {
			t.Fatal(err)
		}
		if row[0] != row[2] || row[1] != row[2] || last < before {
			t.Fatalf("%s rows with %s numbers up to %s; before the query %d records were stored", row[0], row[1], row[2], before)
		}
	}
	t.Logf("%d queries", queries)
}

// Many queries while records arrive leave few files with rows from the shards. A session
// keeps the files that it has begun to read.
func TestLiveFilesAreCompacted(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	s := laketest.StartShards(t, 1)
	q := openEngine(t, Config{Client: s.Client})
	records := laketest.Day(t, 4, 4000)
	slow, err := q.engine.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	defer slow.Close()
	count := "select count(*) from (select 1 from stored." + strings.Join([]string{
		"order_events", "trades", "account_updates", "cash_movements", "terms", "settlements", "trading_states", "participant_states", "order_names",
	}, " union all select 1 from stored.") + ")"
	parts, before := 3*liveFilesMax, 0
	for i, part := range laketest.Parts(records, parts) {
		s.Store(t, part)
		if n := one[int64](t, q, count); n != int64(part[len(part)-1].GlobalSeq) {
			t.Fatalf("%d rows, want %d", n, part[len(part)-1].GlobalSeq)
		}
		if i == 0 {
			before = int(one[int64](t, slow, "select count(*) from stored.cash_movements"))
		}
	}
	for _, f := range q.engine.listed[0].live.files {
		if _, err := os.Stat(f.path); err != nil {
			t.Error(err)
		}
	}
	if n := len(q.engine.listed[0].live.files); n > 4*liveFilesMax {
		t.Errorf("%d files are left of some %d queries", n, parts)
	}
	// The old session still has its files.
	var n int
	if err := slow.conn.QueryRowContext(t.Context(), "select count(*) from "+storedName(tables.CashMovements)).Scan(&n); err != nil || n != before {
		t.Errorf("%d rows, want %d: %v", n, before, err)
	}
}

// A damaged file fails only the queries that read its table, with an error that names the
// table.
func TestADamagedTableIsNamed(t *testing.T) {
	long.Scenario(t)
	s := laketest.StartShards(t, 1)
	s.Store(t, laketest.Day(t, 1, 500))
	l, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := export.New(export.Config{Client: s.Client, Lake: l, Log: slog.New(slog.DiscardHandler)}).Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	files, err := l.Files(t.Context(), tables.Trades)
	if err != nil || len(files) == 0 {
		t.Fatalf("%d files, %v", len(files), err)
	}
	path, _ := localPath(files[0].Path)
	if err := os.Truncate(path, 100); err != nil {
		t.Fatal(err)
	}
	check := func(want string) {
		t.Helper()
		q := openEngine(t, Config{Lake: l})
		if n := one[int64](t, q, "select count(*) from order_events"); n == 0 {
			t.Error("no order events")
		}
		rows, err := q.Query(t.Context(), "select count(*) from trades")
		if err == nil {
			rows.Next()
			err = rows.Err()
			rows.Close()
		}
		if err == nil || !strings.Contains(err.Error(), "table trades can not be read: "+want) {
			t.Errorf("the damaged table: %v, want %q", err, want)
		}
	}
	check("")
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	check(path + " is missing")
}

// Not every statement checks the bucket, because the shards also have the records that are new there.
func TestStatementsSpareABucket(t *testing.T) {
	long.Scenario(t)
	server := s3test.Memory(t)
	if err := server.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	proxy := s3test.NewProxy(t, server)
	s3test.Use(t, proxy.URL)
	s := laketest.StartShards(t, 1)
	l, err := warehouse.Open(t.Context(), "s3://lake/history", warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	x := export.New(export.Config{Client: s.Client, Lake: l, Log: slog.New(slog.DiscardHandler)})
	q := openEngine(t, Config{Lake: l, Client: s.Client})
	for i, part := range laketest.Parts(laketest.Day(t, 8, 3000), 3) {
		s.Store(t, part)
		if _, err := x.Once(t.Context()); err != nil {
			t.Fatal(err)
		}
		proxy.Plan("lake", s3test.Plan{})
		got := one[int64](t, q, "select max(global_seq) from (select global_seq from order_events union all select global_seq from account_updates union all select global_seq from settlements union all select global_seq from terms)")
		if requests := proxy.Release("lake"); (requests > 0) != (i == 0) {
			t.Errorf("query %d: %d requests to the bucket", i, requests)
		}
		if want := part[len(part)-1].GlobalSeq; uint64(got) != want {
			t.Errorf("query %d sees records up to %d, want %d", i, got, want)
		}
		q.engine.listed[0].lake.checked = time.Now().Add(time.Hour) // however slow this machine is
	}
}

// The engine keeps copies of exactly the current files of a lake in a bucket.
func TestCopiesOfABucket(t *testing.T) {
	long.Scenario(t)
	server := s3test.Memory(t)
	if err := server.MakeBucket("lake"); err != nil {
		t.Fatal(err)
	}
	s3test.Use(t, server.URL)
	s := laketest.StartShards(t, 1)
	l, err := warehouse.Open(t.Context(), "s3://lake/history", warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	x := export.New(export.Config{Client: s.Client, Lake: l, Log: slog.New(slog.DiscardHandler)})
	q := openEngine(t, Config{Lake: l})
	records := laketest.Day(t, 5, 4000)
	for _, part := range laketest.Parts(records, 4) {
		to := part[len(part)-1].GlobalSeq
		s.Store(t, part)
		if _, err := x.Once(t.Context()); err != nil {
			t.Fatal(err)
		}
		counted := int64(0)
		bytes := int64(0)
		for _, table := range tables.All {
			counted += one[int64](t, q, "select count(*) from stored."+table.Name)
			files, err := l.Files(t.Context(), table)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range files {
				bytes += f.Bytes
			}
			if _, err := x.Compact(t.Context(), table); err != nil {
				t.Fatal(err)
			}
		}
		if uint64(counted) != to {
			t.Errorf("%d rows, want %d", counted, to)
		}
		copies, err := filepath.Glob(filepath.Join(q.engine.dir, "*+*"))
		if err != nil {
			t.Fatal(err)
		}
		var copied int64
		for _, name := range copies {
			info, err := os.Stat(name)
			if err != nil {
				t.Fatal(err)
			}
			copied += info.Size()
		}
		if copied != bytes {
			t.Errorf("up to record %d: %d bytes of copies, the lake has %d", to, copied, bytes)
		}
	}
	small := openEngine(t, Config{Lake: l, CopyBytes: 10_000})
	if _, err := small.Query(t.Context(), "select 1 from trades"); !errors.Is(err, ErrTooLarge) {
		t.Errorf("more than the copies may take: %v", err)
	}
}

// A query that is cancelled while the shards are read leaves what was read before for the next.
func TestACancelledQueryKeepsWhatWasRead(t *testing.T) {
	long.Scenario(t)
	s := laketest.StartShards(t, 1)
	q := openEngine(t, Config{Client: s.Client})
	parts := laketest.Parts(laketest.Day(t, 4, 1000), 2)
	s.Store(t, parts[0])
	const count = "select count(*) from order_events"
	before := one[int64](t, q, count)
	files := len(q.engine.listed[0].live.files)
	s.Store(t, parts[1])
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := q.engine.listed[0].refreshLive(ctx); err == nil || len(q.engine.listed[0].live.files) != files || files == 0 {
		t.Errorf("%v; %d of %d files are left", err, len(q.engine.listed[0].live.files), files)
	}
	for patience, err := 50*time.Microsecond, ctx.Err(); err != nil; patience += patience / 8 { // cancelled at ever later points
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		if err = q.engine.listed[0].refreshLive(ctx); err != nil && patience > 30*time.Second {
			t.Fatal(err)
		}
		cancel()
	}
	if got, want := one[int64](t, q, count), one[int64](t, openEngine(t, Config{Client: s.Client}), count); got != want || got <= before {
		t.Errorf("%d rows, want %d, more than %d", got, want, before)
	}
}
