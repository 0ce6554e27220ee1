package pgserver

import (
	"context"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/lake/query"
)

func testActivity(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	asking, waiting := connect(t, address).PgConn(), connect(t, address).PgConn()
	stranger, err := pgconn.Connect(t.Context(), strings.Replace(url(address), "reader", "other", 1)+"&application_name=report")
	if err != nil {
		t.Fatal(err)
	}
	defer stranger.Close(context.Background())
	if _, err := cells(t, waiting, "begin; select 1"); err != nil {
		t.Fatal(err)
	}
	if _, err := asking.Prepare(t.Context(), "mine", "select $1::bigint", nil); err != nil {
		t.Fatal(err)
	}
	for statement, want := range map[string]string{
		`select pid = pg_backend_pid(), usename, application_name, state, left(query, 10), xact_start >= backend_start, client_addr
		 from pg_catalog.pg_stat_activity order by pg_stat_activity.pid`: "t reader  active select pid t 127.0.0.1 " +
			"f reader  idle in transaction begin; sel t 127.0.0.1 f other report idle <insuffici NULL 127.0.0.1",
		`select count(*) from "pg_stat_activity" a where now() - a.query_start < interval '1 hour'`: "2",
		"select name, statement, parameter_types from pg_prepared_statements":                       "mine select $1::bigint {bigint}",
		"select count(*) from pg_stat_user_tables where relid = 'trades'::regclass":                 "1",
	} {
		got, err := cells(t, asking, statement)
		if strings.Join(got, " ") != want {
			t.Errorf("%s:\n got %q, %v\nwant %q", statement, got, err, want)
		}
	}
}
