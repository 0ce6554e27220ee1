package pgserver

import (
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/query"
)

func testZones(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	t.Setenv("PGTZ", "Nowhere/Land")
	if _, err := pgx.Connect(t.Context(), url(address)); codeOf(err) != invalidValue {
		t.Errorf("an unknown zone: %v", err)
	}
	t.Setenv("PGTZ", "+08:00")
	config, err := pgconn.ParseConfig(url(address))
	if err != nil {
		t.Fatal(err)
	}
	warnings := 0
	config.OnNotice = func(*pgconn.PgConn, *pgconn.Notice) { warnings++ }
	west, err := pgconn.ConnectConfig(t.Context(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer west.Close(t.Context())
	if err := west.Ping(t.Context()); err != nil || warnings != 1 {
		t.Errorf("%d warnings of an offset that counts westwards, %v", warnings, err)
	}
	t.Setenv("PGTZ", "Asia/Shanghai")
	conn := connect(t, address).PgConn()
	for _, c := range []struct{ statements, offset, name string }{
		{"", "+08", "Asia/Shanghai"},
		{"SET timezone = 'asia/kolkata'", "+05:30", "Asia/Kolkata"},
		{"SET TIME ZONE -1", "-01", "Etc/GMT+1"},
		{"SET TIME ZONE 'GMT-09:00'", "+09", "Etc/GMT-9"},
		{"SET TIME ZONE INTERVAL '+05:45' HOUR TO MINUTE", "+05:45", "<+05:45>-05:45"},
		{"RESET TIME ZONE", "+08", "Asia/Shanghai"},
		{"BEGIN; SET LOCAL timezone TO UTC", "+00", "UTC"},
		{"COMMIT; BEGIN; SET timezone TO UTC; ROLLBACK", "+08", "Asia/Shanghai"},
		{"BEGIN; SET timezone TO UTC; SAVEPOINT a; SET TIME ZONE 1; SAVEPOINT a; RELEASE a; ROLLBACK TO SAVEPOINT a; COMMIT", "+00", "UTC"},
	} {
		results, err := conn.Exec(t.Context(), c.statements+"; SELECT min(time), timestamptz '2026-12-14' FROM bars('1d')").ReadAll()
		if err != nil {
			t.Fatalf("%s: %v", c.statements, err)
		}
		row, want := results[len(results)-1].Rows[0], "2026-12-14 00:00:00"+c.offset
		if name := conn.ParameterStatus("TimeZone"); string(row[0]) != want || string(row[1]) != want || name != c.name {
			t.Errorf("%s: %s in %s, want %s in %s", c.statements, row, name, want, c.name)
		}
	}
}

// Go's values mean the same as literals, whether pgx sends them as parameters or writes them into the text.
func testValuesOfGo(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	at := laketest.Start.Add(time.Second / 2).In(time.FixedZone("", 8*3600))
	const moment = "'2026-12-14 01:00:00.5'"
	for _, c := range []struct {
		from, same string
		value      any
	}{
		{"book_at('IF2501', $1)", "book_at('IF2501', " + moment + ")", at},
		{"positions_at($1)", "positions_at(" + moment + ")", at},
		{"balances_at(moment := $1)", "balances_at(" + moment + ")", "2026-12-14 01:00:00.5"},
		{"bars($1)", "bars('100ms')", 100 * time.Millisecond},
		{"order_life($1)", "order_life(3)", 3},
		{"find_order($1)", "stored.order_names", "the last order of the day"},
		{"trades WHERE trade_id = any($1)", "range(2)", []int64{1, 2}},
		{"trades WHERE trade_id <> all($1)", "trades", []int64{}},
		{"terms WHERE tick_size = any($1)", "terms", []float64{0.2}},
		{"terms WHERE time = any($1)", "terms", []time.Time{laketest.Start}},
		{"stored.order_events WHERE client_order_id <> all($1)", "stored.order_events", []uint64{13835299249756849295}},
	} {
		want, err := one(t, conn, "SELECT count(*) FROM "+c.same)
		if err != nil || want == int64(0) {
			t.Fatalf("%s: %v, %v", c.same, want, err)
		}
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeSimpleProtocol} {
			if got, err := one(t, conn, "SELECT count(*) FROM "+c.from, mode, c.value); err != nil || got != want {
				t.Errorf("%s, %v: %v, %v, want %v", c.from, mode, got, err, want)
			}
		}
	}
}
