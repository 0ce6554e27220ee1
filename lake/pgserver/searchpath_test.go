package pgserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"

	"github.com/countinghouse/countinghouse/lake/query"
)

// Statements and catalogs agree on the table that a name means, also if the statement was prepared under another path.
func testSearchPath(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address) // it prepares each text once
	paths := []string{"public", "stored, public", "public, stored"}
	answers := map[string][3]string{
		"SELECT min(event) FROM order_events WHERE event > 'cancel'":                                               {"order", "insert", "order"},
		"SELECT min(event) FROM public.order_events WHERE event > 'cancel'":                                        {"order", "order", "order"},
		"SELECT min(event) FROM countinghouse.stored.order_events WHERE event > 'cancel'":                          {"insert", "insert", "insert"},
		"SELECT count(*) > 0 FROM cash_movements":                                                                  {undefinedTable, "true", "true"},
		"SELECT count(*) > 0 FROM fills":                                                                           {"true", "true", "true"},
		"SELECT current_schema || ' ' || current_schema()":                                                         {"public public", "stored stored", "public public"},
		"SELECT current_schemas(true)":                                                                             {"[pg_catalog public]", "[pg_catalog stored public]", "[pg_catalog public stored]"},
		"SELECT relnamespace::regnamespace FROM pg_class WHERE oid = 'trades'::regclass":                           {"public", "stored", "public"},
		"SELECT to_regclass('voids') IS NOT NULL":                                                                  {"false", "true", "true"},
		"SELECT count(*) FROM pg_class WHERE relname IN ('trades', 'fills', 'voids') AND pg_table_is_visible(oid)": {"2", "3", "3"},
		"SELECT list(oid::regclass ORDER BY relnamespace) FROM pg_class WHERE relname = 'trades'": {
			"[trades stored.trades]", "[public.trades trades]", "[trades stored.trades]",
		},
		"SELECT list(table_schema) FROM information_schema.columns WHERE table_name = 'trades' AND column_name = 'seq'": {"[stored]", "[stored]", "[stored]"},
	}
	setPath := func(path string) {
		if _, err := conn.Exec(t.Context(), "SET search_path = "+path); err != nil {
			t.Fatal(err)
		}
	}
	for i, path := range paths {
		setPath(path)
		for text, want := range answers {
			got, err := one(t, conn, text)
			if err != nil {
				got = codeOf(err)
			}
			if fmt.Sprint(got) != want[i] {
				t.Errorf("%s under %s: %v, want %s; %v", text, path, got, want[i], err)
			}
		}
	}

	const all = "SELECT * FROM trades LIMIT 1"
	if _, err := one(t, conn, all); err != nil {
		t.Fatal(err)
	}
	setPath("stored")
	if _, err := one(t, conn, all); codeOf(err) != featureNotSupported {
		t.Errorf("a prepared statement whose table has other columns now: %v", err)
	}
	if _, err := one(t, conn, all, pgx.QueryExecModeDescribeExec); err != nil {
		t.Errorf("once it is prepared again: %v", err)
	}

	listed, err := psql(t, t.Context(), url(address), `\d`).CombinedOutput()
	if err != nil || strings.Contains(string(listed), "stored") || strings.Count(string(listed), "| table |") > 20 {
		t.Errorf("%v: %s", err, listed)
	}
	described, err := psql(t, t.Context(), url(address)+"&options=-c%20search_path%3Dstored,public", `\d trades`, "SELECT max(seq) FROM trades").CombinedOutput()
	if err != nil || !strings.Contains(string(described), `Table "stored.trades"`) || strings.Contains(string(described), "public.") {
		t.Errorf("with a path in the URL: %v: %s", err, described)
	}
}
