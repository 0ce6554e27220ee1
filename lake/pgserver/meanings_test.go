package pgserver

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/query"
)

func testMeanings(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	for text, want := range map[string]any{
		`'BTC_USD' LIKE 'BTC\_%'`:                                                                   true,
		`'BTCUSD' ILIKE 'btc\_%'`:                                                                   false,
		`'a_b' NOT LIKE '%\_%' OR false`:                                                            false,
		`'a%' LIKE lower('A') || '\%'::text AS like`:                                                true,
		`CASE WHEN 'a_' LIKE CASE WHEN true THEN 'a\_' END THEN 'yes' END`:                          "yes",
		`'a\b' LIKE 'a\_' ESCAPE '!'`:                                                               true,
		`format('%s=%L, 100%% %1$I', 'a b', lower('It''s'))`:                                        `a b='it''s', 100% "a b"`,
		`format('[%s|%L]', NULL, NULL)`:                                                             "[|NULL]",
		`(timestamptz '2027-07-01 20:00 BST')::text`:                                                "2027-07-01 19:00:00+00",
		`time < '2027-07-01 20:00 BST' FROM (SELECT timestamptz '2027-07-01 18:00Z' AS time)`:       true,
		`concat('2027-07-01 20:00 BST', 'BST')`:                                                     "2027-07-01 20:00 BSTBST",
		`format('{} %s', 1)`:                                                                        "{} 1",
		`count(*) > 0 FROM pg_type WHERE typreceive != 0 AND typreceive::TEXT = 'timestamptz_recv'`: true,
		`count(*) > 0 FROM pg_type WHERE typmodin <> 0`:                                             false,
	} {
		if got, err := one(t, conn, "SELECT "+text); err != nil || got != want {
			t.Errorf("%s: %v, %v; want %v", text, got, err, want)
		}
	}
	const asPgcliAsks = `SELECT coalesce(proallargtypes::regtype[], proargtypes::regtype[])::text FROM pg_proc
		WHERE prorettype::regtype != 'trigger'::regtype AND proname = 'book_at'`
	if got, err := one(t, conn, asPgcliAsks); err != nil || strings.Count(fmt.Sprint(got), "text") != 2 {
		t.Errorf("the types of a function's arguments: %v, %v", got, err)
	}
	if got, err := one(t, conn, "SELECT 'a_' LIKE $1", `a\_`); err != nil || got != true {
		t.Errorf("a pattern in a parameter: %v, %v", got, err)
	}
	testNow(t, conn)
	testDeclaredTypes(t, conn)
	testPositions(t, conn.PgConn())
	const both = `SELECT concat_ws(' ', 7 / 2, sum(x) / 2, 'ab' SIMILAR TO 'a%', array_agg(x ORDER BY x DESC)[1] IS NULL) FROM (VALUES (7::bigint), (NULL)) v(x)`
	chosen, err := pgx.Connect(t.Context(), url(address)+"&options=-c%20dialect%3Dpostgresql")
	if err != nil {
		t.Fatal(err)
	}
	defer chosen.Close(t.Context())
	if _, err := chosen.Exec(t.Context(), "DISCARD ALL"); err != nil { // as a pool does
		t.Fatal(err)
	}
	for c, want := range map[*pgx.Conn]string{conn: "3.5 3.5 t t", chosen: "3 3.5 t t"} {
		if got, err := one(t, c, both); err != nil || got != want {
			t.Errorf("%v, %v; want %s", got, err, want)
		}
	}
	for text, want := range map[string]string{
		"BEGIN; SET LOCAL dialect = postgresql; COMMIT": ownDialect, "BEGIN; SET dialect = postgresql; ROLLBACK": ownDialect,
		"BEGIN; SET LOCAL statement_timeout = 900000; SET dialect = postgresql; COMMIT": postgresDialect,
	} {
		_, err := conn.Exec(t.Context(), "RESET ALL; COMMIT; "+text)
		if got, _ := one(t, conn, "SHOW dialect"); err != nil || got != want {
			t.Errorf("%s: %v, %v", text, got, err)
		}
	}
	if s, err := conn.Prepare(t.Context(), "", "select version()"); err != nil || s.Fields[0].Name != "version" {
		t.Errorf("the column of version: %+v, %v", s, err)
	}
}

func testDeclaredTypes(t *testing.T, conn *pgx.Conn) {
	for _, k := range []struct {
		text        string
		oid         uint32
		value, want string
	}{
		{"0.1 < $1 AND 0.1 NOT BETWEEN $1 AND 1", pgtype.Float4OID, "0.1", "t"},
		{"$1 * 3", pgtype.Float4OID, "0.1", "0.30000000447034836"},
		{"$1::float8", pgtype.Float4OID, "0.1", "0.10000000149011612"},
		{"0.1 IN ($1)", pgtype.Float4OID, "0.1", "Write float8"},
		{"0.1 = ANY($1)", pgtype.Float4ArrayOID, "{0.1}", "Write float8"},
		{"extract(year FROM $1)", pgtype.TimestampOID, "infinity", "isfinite"},
		{"ARRAY[$1]", pgtype.Int4ArrayOID, "{1}", "one dimension"},
		{"($1)[1]", pgtype.Int4ArrayOID, "{{1,2}}", "one dimension"},
		{"($1)[1]", pgtype.Int4ArrayOID, "[0:1]={1,2}", "begins at 1"},
	} {
		result := conn.PgConn().ExecParams(t.Context(), "SELECT "+k.text, [][]byte{[]byte(k.value)}, []uint32{k.oid}, nil, nil).Read()
		if result.Err != nil && strings.Contains(fmt.Sprintf("%#v", result.Err), k.want) && len(k.want) > 1 {
			continue
		}
		if got := fmt.Sprintf("%s", result.Rows); got != "[["+k.want+"]]" {
			t.Errorf("%s with %s: %s, %v; want %s", k.text, k.value, got, result.Err, k.want)
		}
	}
	if got, err := one(t, conn, "SELECT date '-infinity'"); got != pgtype.NegativeInfinity {
		t.Errorf("an infinite date in binary: %v, %v", got, err)
	}
}

func testPositions(t *testing.T, conn *pgconn.PgConn) {
	for _, marked := range []string{
		"select upper('é'),\n 1 from trades whre ‸x = 1", "set application_name = 'é'; /* a */ select j->>'a' from t order ‸time", "select 1 a ‸upper(b)",
		"declare c cursor for select 1 from ‸where", "copy (select 1 from ‸where) to stdout",
	} {
		before, after, _ := strings.Cut(marked, "‸")
		_, err := conn.Exec(t.Context(), before+after).ReadAll()
		errs := []error{err}
		if !strings.Contains(marked, ";") {
			_, err = conn.Prepare(t.Context(), "", before+after, nil)
			errs = append(errs, err)
		}
		for _, err := range errs {
			if e, _ := errors.AsType[*pgconn.PgError](err); e == nil || int(e.Position) != len([]rune(before))+1 || strings.Contains(e.Message, "internal") {
				t.Errorf("%s: %#v", marked, err)
			}
		}
	}
}

func testNow(t *testing.T, conn *pgx.Conn) {
	ask := func(text string) any {
		t.Helper()
		got, err := one(t, conn, "SELECT "+text)
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return got
	}
	const present = "concat_ws(' ', now(), current_timestamp, localtimestamp, localtime, current_date)"
	var earlier any
	for range 2 {
		tx, err := conn.Begin(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		first, second := ask(present), ask(present)
		if first != second || first == earlier || ask("statement_timestamp() > now()") != true {
			t.Errorf("now() is %v, then %v, and was %v in the transaction before", first, second, earlier)
		}
		earlier = first
		if err := tx.Commit(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if first, second := ask(present), ask(present); first == second {
		t.Errorf("now() stays %v without a transaction", first)
	}
}

func TestOptionsOfAConnection(t *testing.T) {
	got := startupSettings(map[string]string{"options": `-c default_transaction_isolation=repeatable\ read  -cdialect=postgresql --application-name=a\\-c`})
	if want := map[string]string{defaultIsolation: "repeatable read", dialectSetting: postgresDialect, "application_name": `a\-c`}; !maps.Equal(got, want) {
		t.Errorf("%q", got)
	}
	if err := new(settings).set(defaultIsolation, "repeatable"); err == nil {
		t.Error("half a level is accepted")
	}
}

func TestATransactionReadsOneStateIfItAsks(t *testing.T) {
	shards, records := laketest.StartShards(t, 1), laketest.Day(t, 1, 3_000)
	e, err := query.Open(query.Config{Client: shards.Client})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	run := func(text string, args ...any) string {
		t.Helper()
		rows, _ := conn.Query(t.Context(), text, append([]any{pgx.QueryExecModeDescribeExec}, args...)...)
		got, err := pgx.CollectRows(rows, pgx.RowTo[any])
		if err != nil {
			t.Fatalf("%s: %v", text, err)
		}
		return fmt.Sprint(got)
	}
	grow := func() {
		shards.Store(t, records[:200])
		records = records[200:]
	}
	const last = "SELECT max(global_seq) FROM order_events"
	grow()
	declared := run(last)
	run("BEGIN")
	run("DECLARE early CURSOR FOR " + last)
	if grow(); run("FETCH early") != declared {
		t.Error("a cursor has rows from after its DECLARE")
	}
	run("COMMIT")
	for _, c := range []struct {
		begin   []string
		isFixed bool
	}{
		{[]string{"BEGIN ISOLATION LEVEL REPEATABLE READ, READ ONLY"}, true},
		{[]string{"BEGIN ISOLATION LEVEL REPEATABLE READ", "COMMIT AND CHAIN"}, true},
		{[]string{"BEGIN"}, false},
		{[]string{"BEGIN", "SET TRANSACTION ISOLATION LEVEL SERIALIZABLE"}, true},
		{[]string{"SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ", "BEGIN"}, true},
		{[]string{"SET default_transaction_isolation = 'read committed'", "BEGIN"}, false},
		{[]string{"SET default_transaction_isolation = 'REPEATABLE READ'", "BEGIN"}, true},
	} {
		for _, text := range c.begin {
			run(text)
		}
		first := run(last)
		grow()
		second := run(last)
		run("DECLARE c CURSOR WITH HOLD FOR "+last+" WHERE global_seq > $1", 0)
		run("COMMIT")
		grow()
		if held, after := run("FETCH ALL FROM c"), run(last); (first == second) != c.isFixed || held != second || after == second {
			t.Errorf("%s: %s, then %s, in a cursor %s, and afterwards %s", c.begin, first, second, held, after)
		}
		run("CLOSE c")
	}
}
