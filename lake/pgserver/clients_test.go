package pgserver

import (
	"context"
	"errors"
	"fmt"
	"math/big"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse/lake/query"
)

func url(address string) string {
	return "postgres://reader@" + address + "/" + databaseName + "?sslmode=disable"
}

func connect(t testing.TB, address string) *pgx.Conn {
	t.Helper()
	conn, err := pgx.Connect(t.Context(), url(address))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

func codeOf(err error) string {
	var failed *pgconn.PgError
	if errors.As(err, &failed) {
		return failed.Code
	}
	return fmt.Sprint(err)
}

func testPsql(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	for command, want := range map[string]string{
		`\d`: "public | trades", `\dt`: "public | trading_states  | table", `\dt stored.*`: "stored | voids", `\d trades`: "price                 | numeric(38,1)",
		`\d+ trades`: "timestamp with time zone", `\l`: databaseName, `\dn`: "stored", `\df`: "bars", `\du`: databaseName, `\dx`: "0 rows", `\dp`: "trades",
		`\dt+`: "The trades that stand", `\d+ stored.trades`: "The price in ticks", `\d+ busts`: "The taker's exact fee", `\d+ fills`: "When it happened", `\df+ bars`: "VWAP in steps",
		`SELECT obj_description('stored.voids'::regclass), col_description('stored.voids'::regclass, 7)`:                                      "history cut. | The record's type.",
		`SELECT description FROM pg_description WHERE objoid = 'stored.voids'::regclass AND classoid = 'pg_class'::regclass AND objsubid = 0`: "history cut",
		`\dv`: "Did not find any relations", `SELECT * FROM standing_trades`: "Write trades",
		`\d nothing`: `Did not find any relation named "nothing"`, `\conninfo`: "reader", `\encoding`: "UTF8",
		`SELECT count(*) FROM public.trades`: "(1 row)", `SELECT 1; SELECT 2`: "2", `BEGIN; SELECT 1; COMMIT`: "COMMIT",
		`SELECT * FROM trades_`: "HINT", `DELETE FROM trades`: "the exchange's history is only read",
		`\copy (SELECT 1, 2) TO STDOUT CSV`: "1,2",
		`SET datestyle = 'German'`:          "datestyle stays ISO", `SELECT * FROM bars('1 hour') ORDER BY volume LIMIT 1`: "vwap",
	} {
		out, _ := psql(t, t.Context(), url(address), command).CombinedOutput() // some commands must fail
		if !strings.Contains(string(out), want) {
			t.Errorf("%s: want %q in\n%s", command, want, out)
		}
	}
}

// A value of every type arrives unchanged in both formats.
func testTypes(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	day := time.Date(2026, 12, 14, 0, 0, 0, 0, time.UTC)
	decimal := func(i int64, exponent int32) pgtype.Numeric {
		return pgtype.Numeric{Int: big.NewInt(i), Exp: exponent, Valid: true}
	}
	tests := []struct {
		sql  string
		want any
	}{
		{"true", true}, {"1::TINYINT", int16(1)}, {"-2::SMALLINT", int16(-2)}, {"3::INTEGER", int32(3)}, {"4::BIGINT", int64(4)}, {"5::UINTEGER", int64(5)},
		{"1.5::REAL", float32(1.5)}, {"16777217::FLOAT", 16777217.0}, {"-0.1::DOUBLE", -0.1}, {"'é'", "é"}, {"'a longer text than twelve'", "a longer text than twelve"}, {"'\\xAA\\x00'::BLOB", []byte{0xaa, 0}},
		{"'a'::ENUM('b', 'a')", "a"}, {"DATE '2026-12-14'", day}, {"DATE '1969-12-31'", time.Date(1969, 12, 31, 0, 0, 0, 0, time.UTC)},
		{"TIMESTAMPTZ '2026-12-14 01:02:03.000456Z'", day.Add(time.Hour + 2*time.Minute + 3*time.Second + 456*time.Microsecond)},
		{"TIMESTAMP '2026-12-14'", day}, {"'2026-12-14'::TIMESTAMP_NS", day}, {"'infinity'::TIMESTAMPTZ", pgtype.Infinity},
		{"TIME '01:02:03.5'", pgtype.Time{Microseconds: 3723500000, Valid: true}},
		{"INTERVAL '14 months 3 days 25 hours'", pgtype.Interval{Months: 14, Days: 3, Microseconds: 25 * 3600e6, Valid: true}},
		{"'00010203-0405-0607-0809-0a0b0c0d0e0f'::UUID", [16]byte{0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15}},
		{"[1, NULL, 3]", []any{int32(1), nil, int32(3)}}, {"['a b', 'c\"d', '']", []any{"a b", `c"d`, ""}}, {"[]::BIGINT[]", []any{}},
		{"{'a': 1, 'b': [{'c': 'x'}]}", map[string]any{"a": 1.0, "b": []any{map[string]any{"c": "x"}}}}, {"MAP {'k': 1.5}", map[string]any{"k": 1.5}},
		{"NULL", nil}, {"NULL::DECIMAL(4,1)", nil},
		{"3950.2::DECIMAL(38,12)", decimal(39502, -1)}, {"-0.05::DECIMAL(4,2)", decimal(-5, -2)}, {"0::DECIMAL(18,3)", decimal(0, 0)}, {"10000::DECIMAL(18,4)", decimal(1, 4)},
		{"170141183460469231731687303715884105727::HUGEINT", nil}, {"18446744073709551615::UBIGINT", nil}, {"-12345678901234567890.123456789::DECIMAL(38,9)", nil},
	}
	for _, tt := range tests {
		for _, format := range []int16{pgtype.TextFormatCode, pgtype.BinaryFormatCode} {
			got, err := one(t, conn, "SELECT "+tt.sql, pgx.QueryResultFormats{format})
			if err != nil {
				t.Errorf("%s in format %d: %v", tt.sql, format, err)
				continue
			}
			if n, ok := got.(pgtype.Numeric); ok {
				// The text of both formats must match DuckDB's.
				text, _ := one(t, conn, "SELECT trim(trim(("+tt.sql+")::VARCHAR, '0'), '.') || '|'", pgx.QueryResultFormats{0})
				v, _ := n.Value()
				if s := strings.Trim(strings.Trim(fmt.Sprint(v), "0"), ".") + "|"; s != text && tt.want == nil {
					t.Errorf("%s in format %d: got %s, want %s", tt.sql, format, s, text)
				}
				if want, ok := tt.want.(pgtype.Numeric); ok && rational(n).Cmp(rational(want)) != 0 {
					t.Errorf("%s in format %d: got %v, want %v", tt.sql, format, v, want)
				}
				continue
			}
			if at, ok := got.(time.Time); ok {
				got = at.UTC()
			}
			if fmt.Sprintf("%T %v", got, got) != fmt.Sprintf("%T %v", tt.want, tt.want) {
				t.Errorf("%s in format %d: got %T %v, want %T %v", tt.sql, format, got, got, tt.want, tt.want)
			}
		}
	}
}

func rational(n pgtype.Numeric) *big.Rat {
	r := new(big.Rat).SetInt(n.Int)
	power := new(big.Rat).SetInt(new(big.Int).Exp(big.NewInt(10), big.NewInt(int64(max(n.Exp, -n.Exp))), nil))
	if n.Exp < 0 {
		return r.Quo(r, power)
	}
	return r.Mul(r, power)
}

func one(t testing.TB, conn *pgx.Conn, text string, args ...any) (any, error) {
	t.Helper()
	rows, err := conn.Query(t.Context(), text, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close()
	if !rows.Next() {
		return nil, fmt.Errorf("no row: %w", rows.Err())
	}
	values, err := rows.Values()
	if err != nil {
		return nil, err
	}
	rows.Close()
	return values[0], rows.Err()
}

func testParameters(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	day := time.Date(2026, 12, 14, 0, 0, 0, 0, time.UTC)
	for text, args := range map[string][]any{
		"SELECT count(*) > 0 FROM stored.trades WHERE instrument = $1 AND volume >= $2 AND price > $3 AND time > $4 AND transaction_end IN ($5, NOT $5)": {
			"IF2501", 1, 1.5, day, true,
		},
		"SELECT $1 = 'a''b'": {"a'b"}, "SELECT $1::BIGINT = 7": {7}, "SELECT $1::DATE = DATE '2026-12-14'": {day}, "SELECT $1::BLOB = '\\xAA'::BLOB": {[]byte{0xaa}},
		"SELECT $1::VARCHAR IS NULL": {nil}, "SELECT 'b c' = ANY($1::VARCHAR[])": {[]string{"a", "b c"}}, "SELECT 2::BIGINT = ANY($1::BIGINT[])": {[]int64{1, 2}},
		"SELECT count(*) > 0 FROM trades WHERE instrument = ANY($1)": {[]string{"IF2501", "x"}},
		"SELECT count(*) = $1 FROM (SELECT * FROM trades LIMIT $1)":  {3}, "SELECT $2 || $1 = 'ba'": {"a", "b"}, "SELECT now() - $1::INTERVAL < now()": {time.Hour},
	} {
		for _, mode := range []pgx.QueryExecMode{pgx.QueryExecModeCacheStatement, pgx.QueryExecModeDescribeExec, pgx.QueryExecModeSimpleProtocol} {
			if got, err := one(t, conn, text, append([]any{mode}, args...)...); err != nil || got != true {
				t.Errorf("%s in mode %v: %v, %v", text, mode, got, err)
			}
		}
	}
}

func testErrors(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	for text, want := range map[string]string{
		"SELEC 1": syntaxError, "SELECT nothing FROM trades": undefinedColumn, "SELECT * FROM nothing": undefinedTable, "SELECT nothing(1)": undefinedFunction,
		"SELECT 'x'::INTEGER": invalidText, "DROP VIEW trades": readOnlyTransaction, "ATTACH 'x.db'": readOnlyTransaction, "PRAGMA threads = 1": readOnlyTransaction,
		"SELECT * FROM read_csv('/etc/passwd')": insufficientRight, "SET client_encoding = 'latin1'": invalidValue, "SELECT '1'::BIT": internalError,
	} {
		if _, err := conn.Exec(t.Context(), text); codeOf(err) != want {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	for _, step := range []struct{ text, want string }{
		{"BEGIN", ""}, {"SELECT x", undefinedColumn}, {"SELECT 1", failedTransaction}, {"ROLLBACK", ""}, {"SELECT 1", ""},
	} {
		_, err := conn.Exec(t.Context(), step.text)
		if got := codeOf(err); got != step.want && (err != nil || step.want != "") {
			t.Errorf("%s: %v, want %s", step.text, err, step.want)
		}
	}
}

// endless has a statement that never finishes, and one whose rows never end.
var endless = []string{"SELECT count(*) FROM range(1000000000000)", "SELECT * FROM range(1000000000000)"}

func testBounds(t *testing.T, e *query.Engine) {
	s, address := serve(t, e, Config{ConnectionsMax: 2, StatementTimeout: time.Minute, StatementTimeoutMax: 2 * time.Minute})
	conn := connect(t, address)
	if got, err := one(t, conn, "SHOW statement_timeout"); err != nil || got != "60000ms" {
		t.Errorf("statement_timeout: %v, %v", got, err)
	}
	if _, err := conn.Exec(t.Context(), "SET statement_timeout = '50ms'"); err != nil {
		t.Fatal(err)
	}
	for _, text := range endless {
		if _, err := conn.Exec(t.Context(), text); codeOf(err) != queryCanceled {
			t.Errorf("%s: %v", text, err)
		}
	}
	if _, err := conn.Exec(t.Context(), "SET statement_timeout = 0"); err != nil {
		t.Fatal(err)
	}
	if got, err := one(t, conn, "SHOW statement_timeout"); err != nil || got != "120000ms" {
		t.Errorf("statement_timeout without a limit: %v, %v", got, err)
	}
	for _, text := range endless {
		// A cancel request between two messages finds no statement to end, so send
		// several.
		ctx, over := context.WithCancel(t.Context())
		asked := make(chan struct{})
		go func() {
			defer close(asked)
			for ctx.Err() == nil {
				s.awaitRunning(ctx, 1)
				_ = conn.PgConn().CancelRequest(ctx)
			}
		}()
		if _, err := conn.Exec(t.Context(), text); codeOf(err) != queryCanceled {
			t.Errorf("%s, canceled: %v", text, err)
		}
		over()
		<-asked
	}
	connect(t, address)
	if _, err := pgx.Connect(t.Context(), url(address)); codeOf(err) != tooManyConnections {
		t.Errorf("a third connection: %v", err)
	}
	if _, err := pgx.Connect(t.Context(), strings.Replace(url(address), databaseName, "other", 1)); codeOf(err) != invalidCatalogName {
		t.Errorf("another database: %v", err)
	}
}

// A session may have statementsMax prepared statements. Even at that limit, an unnamed statement replaces the previous one.
func testPreparedStatements(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address).PgConn()
	unnamed := func() error { return conn.ExecParams(t.Context(), "SELECT 1", nil, nil, nil, nil).Read().Err }
	if err := unnamed(); err != nil {
		t.Fatal(err)
	}
	for i := range statementsMax - 1 {
		if _, err := conn.Prepare(t.Context(), fmt.Sprint("s", i), "SELECT 1", nil); err != nil {
			t.Fatalf("statement %d: %v", i, err)
		}
	}
	if err := unnamed(); err != nil {
		t.Errorf("without a name, beside %d others: %v", statementsMax-1, err)
	}
	if _, err := conn.Prepare(t.Context(), "beyond", "SELECT 1", nil); codeOf(err) != limitExceeded {
		t.Errorf("one too many: %v", err)
	}
}

// awaitRunning waits until a session runs a statement, or ctx ends.
func (s *Server) awaitRunning(ctx context.Context, id uint32) {
	for ctx.Err() == nil {
		s.mu.Lock()
		c := s.sessions[id]
		s.mu.Unlock()
		c.mu.Lock()
		running := c.running != nil
		c.mu.Unlock()
		if running {
			return
		}
		runtime.Gosched()
	}
}

func testIdle(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{IdleTimeout: 50 * time.Millisecond})
	conn := connect(t, address)
	if _, err := conn.PgConn().ReceiveMessage(t.Context()); err == nil || !strings.Contains(err.Error(), "idle") {
		t.Errorf("an idle connection: %v", err)
	}
}

// Clients can read several results in pieces and run other statements in between, as JDBC
// does.
func testCursors(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address).PgConn()
	front := conn.Frontend()
	sendParse(front, "a", "SELECT range FROM range(10)")
	sendParse(front, "b", "SELECT range FROM range(100, 1000000000000)")
	var got []string
	for range 3 {
		sendExecute(front, "a", 4)
		sendExecute(front, "b", 2)
	}
	sendSync(front)
	if err := front.Flush(); err != nil {
		t.Fatal(err)
	}
	for {
		m, err := front.Receive()
		if err != nil {
			t.Fatal(err)
		}
		text, last := describeMessage(m)
		if last {
			break
		}
		got = append(got, text)
	}
	want := "0 1 2 3 ... 100 101 ... 4 5 6 7 ... 102 103 ... 8 9 SELECT 2 104 105 ..."
	if s := strings.Join(strings.Fields(strings.Join(got, " ")), " "); s != want {
		t.Errorf("got  %s\nwant %s", s, want)
	}
}

// DECLARE, FETCH and CLOSE read a result in pieces, as psql, psycopg and postgres_fdw do.
func testCursorsOfSQL(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address).PgConn()
	for _, step := range []struct{ text, want string }{
		{"DECLARE c CURSOR FOR SELECT 1", "25P01 a cursor needs a transaction"},
		{"BEGIN", "BEGIN"},
		{`DECLARE "C" NO SCROLL CURSOR FOR SELECT range AS n FROM range(7)`, "DECLARE CURSOR"},
		{"DECLARE d BINARY CURSOR WITHOUT HOLD FOR SELECT 1::int2 AS one", "DECLARE CURSOR"},
		{`FETCH "C"`, "n int8, 0, FETCH 1"},
		{"SELECT 5 AS n", "n int4, 5, SELECT 1"},
		{`FETCH FORWARD 3 FROM "C"`, "n int8, 1, 2, 3, FETCH 3"},
		{"FETCH NEXT IN d", "one int2, \x00\x01, FETCH 1"},
		{`FETCH ALL IN "C"`, "n int8, 4, 5, 6, FETCH 3"},
		{`FETCH 5 FROM "C"`, "n int8, FETCH 0"},
		{"CLOSE d", "CLOSE CURSOR"},
		{"COMMIT", "COMMIT"},
		{`FETCH "C"`, `34000 there is no portal "C"`},
		{"BEGIN", "BEGIN"},
		{"DECLARE c CURSOR FOR DELETE FROM trades", "25006 the exchange's history is only read"},
		{"FETCH c", "25P02 the transaction has failed"},
		{"COMMIT", "ROLLBACK"},
		{"DECLARE c CURSOR WITH HOLD FOR SELECT 1 AS n", "DECLARE CURSOR"},
		{"BEGIN", "BEGIN"},
		{"DECLARE d CURSOR WITH HOLD FOR SELECT 2", "DECLARE CURSOR"},
		{"ROLLBACK", "ROLLBACK"},
		{"FETCH d", `34000 there is no portal "d"`},
		{"FETCH c", "n int4, 1, FETCH 1"},
		{"DECLARE m CURSOR WITH HOLD FOR SELECT range AS n FROM range(9000)", "DECLARE CURSOR"},
		{"MOVE FORWARD 5000 FROM m", "MOVE 5000"},
		{"FETCH m", "n int8, 5000, FETCH 1"},
		{"MOVE BACKWARD 1 FROM m", "0A000 a cursor goes forward only"},
		{"MOVE ALL IN m", "MOVE 3999"},
		{"BEGIN", "BEGIN"},
		{"SAVEPOINT s", "SAVEPOINT"},
		{"DECLARE d CURSOR FOR SELECT 2", "DECLARE CURSOR"},
		{"ROLLBACK TO s", "ROLLBACK"},
		{"FETCH d", `34000 there is no portal "d"`},
		{"ROLLBACK TO s", "ROLLBACK"},
		{"MOVE m", "MOVE 0"},
		{"COMMIT", "COMMIT"},
		{"CLOSE ALL", "CLOSE CURSOR"},
		{"DECLARE hold CURSOR FOR SELECT 1", "25P01 a cursor needs a transaction"},
		{"PREPARE p AS SELECT 1", "0A000 PREPARE is not supported"},
	} {
		results, got := conn.Exec(t.Context(), step.text), ""
		if results.NextResult() {
			got = strings.ReplaceAll(answer("ORDER BY", results.ResultReader()), "\n", ", ")
		}
		if err := results.Close(); err != nil {
			got = failureText(err)
		}
		if got != step.want {
			t.Errorf("%s: %q, want %q", step.text, got, step.want)
		}
	}
	// A COMMIT that was prepared before the transaction failed ends it.
	if _, err := conn.Prepare(t.Context(), "commit", "COMMIT", nil); err != nil {
		t.Fatal(err)
	}
	for _, text := range []string{"BEGIN", "SELECT * FROM nothing"} {
		_ = conn.Exec(t.Context(), text).Close() // the second one fails
	}
	if r := conn.ExecPrepared(t.Context(), "commit", nil, nil, nil).Read(); r.Err != nil || r.CommandTag.String() != "ROLLBACK" || conn.TxStatus() != idle {
		t.Errorf("COMMIT of a failed transaction: %v, %v, state %c", r.CommandTag, r.Err, conn.TxStatus())
	}
	// A FETCH that was prepared once, as drivers do, reads the present cursor of its name.
	for i, step := range []struct{ query, want string }{{"SELECT 1 AS n", "1"}, {"SELECT 2 AS n", "2"}, {"SELECT 'x' AS n", featureNotSupported}} {
		err := errors.Join(conn.Exec(t.Context(), "BEGIN").Close(), conn.Exec(t.Context(), "DECLARE c CURSOR FOR "+step.query).Close())
		if err == nil && i == 0 {
			_, err = conn.Prepare(t.Context(), "fetch", "FETCH 10 FROM c", nil)
		}
		if err != nil {
			t.Fatal(err)
		}
		r, got := conn.ExecPrepared(t.Context(), "fetch", nil, nil, nil).Read(), ""
		if r.Err != nil {
			got, _, _ = strings.Cut(failureText(r.Err), " ")
		} else if len(r.Rows) == 1 {
			got = string(r.Rows[0][0])
		}
		if err := conn.Exec(t.Context(), "ROLLBACK").Close(); err != nil || got != step.want {
			t.Errorf("%s: %q, want %q; %v, %v", step.query, got, step.want, r.Err, err)
		}
	}
	cmd := psql(t, t.Context(), url(address), "SELECT range FROM range(5)")
	cmd.Args = append(cmd.Args, "-At", "-v", "FETCH_COUNT=2")
	if out, err := cmd.CombinedOutput(); err != nil || string(out) != "0\n1\n2\n3\n4\n" {
		t.Errorf("psql with FETCH_COUNT: %v\n%s", err, out)
	}
}
