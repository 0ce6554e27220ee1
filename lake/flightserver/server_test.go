package flightserver

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/record"
)

func TestMain(m *testing.M) { laketest.Main(m) }

func serve(t testing.TB, e *query.Engine, c Config) string {
	t.Helper()
	s, err := New(e, c)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var done sync.WaitGroup
	done.Go(func() {
		if err := s.Serve(l); err != nil {
			t.Errorf("Serve: %v", err)
		}
	})
	t.Cleanup(func() {
		s.Close()
		done.Wait()
	})
	return l.Addr().String()
}

func connect(t testing.TB, address string, c credentials.TransportCredentials) *flightsql.Client {
	t.Helper()
	client, err := flightsql.NewClient(address, nil, nil, grpc.WithTransportCredentials(c))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// rows returns the first rows of a result as text, and the total number of rows.
func rows(ctx context.Context, c *flightsql.Client, info *flight.FlightInfo, err error) (first []string, n int64, _ error) {
	if err != nil {
		return nil, 0, err
	}
	r, err := c.DoGet(ctx, info.Endpoint[0].Ticket)
	if err != nil {
		return nil, 0, err
	}
	defer r.Release()
	for r.Next() {
		batch := r.RecordBatch()
		for i := 0; i < int(batch.NumRows()) && len(first) < 30; i++ {
			var values []string
			for _, column := range batch.Columns() {
				values = append(values, column.ValueStr(i))
			}
			first = append(first, strings.Join(values, " | "))
		}
		n += batch.NumRows()
	}
	return first, n, r.Err()
}

func TestServer(t *testing.T) {
	shards := laketest.StartShards(t, 1)
	records := laketest.Day(t, 1, 5_000)
	shards.Store(t, records)
	trades := int64(0)
	for _, r := range records {
		if r.Type == record.TypeTradeExecuted {
			trades++
		}
	}
	e, err := query.Open(query.Config{Client: shards.Client})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	t.Run("queries", func(t *testing.T) { testQueries(t, e, trades) })
	t.Run("other users", func(t *testing.T) { testOtherUsers(t, e) })
	t.Run("parameters", func(t *testing.T) { testParameters(t, e) })
	t.Run("decimals", func(t *testing.T) { testDecimals(t, e) })
	t.Run("catalog", func(t *testing.T) { testCatalog(t, e) })
	t.Run("long rows", func(t *testing.T) { testLongRows(t, e) })
	t.Run("bounds", func(t *testing.T) { testBounds(t, e) })
	t.Run("empty message", func(t *testing.T) { testEmptyMessage(t, e) })
	t.Run("access", func(t *testing.T) { testAccess(t, e) })
}

func testQueries(t *testing.T, e *query.Engine, trades int64) {
	ctx := t.Context()
	c := connect(t, serve(t, e, Config{}), insecure.NewCredentials())
	info, err := c.Execute(ctx, "SELECT * FROM trades")
	if _, n, err := rows(ctx, c, info, err); err != nil || n != trades {
		t.Errorf("%d trades, want %d: %v", n, trades, err)
	}
	for text, want := range map[string]string{
		"SELECT 1::TINYINT, 2::USMALLINT, 3, 4::BIGINT, 5::UBIGINT, 1.5::DOUBLE, true, NULL":      "1 | 2 | 3 | 4 | 5 | 1.5 | true | (null)",
		"SELECT -3950.25::DECIMAL(38,12), 1.5::DECIMAL(4,1), -7::HUGEINT":                         "-3950.25 | 1.5 | -7",
		"SELECT 'short', 'a text that is longer than twelve', 'b'::ENUM('a', 'b'), NULL::VARCHAR": "short | a text that is longer than twelve | b | (null)",
		"SELECT DATE '2026-12-14', TIMESTAMPTZ '2026-12-14 01:02:03.5Z', TIME '01:02:03'":         "2026-12-14 | 2026-12-14T01:02:03.5Z | 01:02:03.000000",
		"SELECT [1, NULL, 3], {'a': 1, 'b': ['x']}, MAP {'k': 1}":                                 `[1,null,3] | {"a":1,"b":["x"]} | [{"key":"k","value":1}]`,
		"SELECT INTERVAL '1 month 2 days 3 microseconds'":                                         `{"months":1,"days":2,"nanoseconds":3000}`,
		"SELECT CASE WHEN range % 2 = 0 THEN range END FROM range(3) ORDER BY range DESC":         "2",
		"SELECT '00010203-0405-0607-0809-0a0b0c0d0e0f'::UUID, '\\x00\\x01'::BLOB":                 "AAECAwQFBgcICQoLDA0ODw== | AAE=",
		"SELECT instrument, count(*) > 0 FROM temp.main.trades GROUP BY ALL ORDER BY ALL LIMIT 1": "IC2501 | true",
		`SELECT min(event) FROM "temp"."public"."order_events" WHERE event > 'cancel'`:            "order",
		`SELECT min(event) FROM "temp"."stored"."order_events" WHERE event > 'cancel'`:            "insert",
		"SELECT min(seq) > 0 FROM stored.trades":                                                  "true",
	} {
		info, err := c.Execute(ctx, text)
		first, _, err := rows(ctx, c, info, err)
		if err != nil || len(first) == 0 || first[0] != want {
			t.Errorf("%s:\n got %q, %v\nwant %q", text, first, err, want)
		}
	}
	for text, want := range map[string]codes.Code{
		"SELECT nothing": codes.InvalidArgument, "DROP VIEW trades": codes.PermissionDenied, "SELECT '1'::BIT": codes.InvalidArgument,
	} {
		if _, err := c.Execute(ctx, text); status.Code(err) != want {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
}

func testParameters(t *testing.T, e *query.Engine) {
	ctx := t.Context()
	c := connect(t, serve(t, e, Config{}), insecure.NewCredentials())
	s, err := c.Prepare(ctx, "SELECT count(*) > 0, ? FROM trades WHERE instrument = ? AND price > ? AND time > ?")
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close(ctx)
	if got := fmt.Sprint(s.ParameterSchema().Field(2).Type); got != "decimal(38, 12)" {
		t.Errorf("type of the price: %s", got)
	}
	b := array.NewRecordBuilder(memory.DefaultAllocator, arrow.NewSchema([]arrow.Field{
		{Name: "a", Type: arrow.BinaryTypes.String, Nullable: true}, {Name: "b", Type: arrow.BinaryTypes.String}, {Name: "c", Type: arrow.PrimitiveTypes.Float64},
		{Name: "d", Type: arrow.FixedWidthTypes.Timestamp_us},
	}, nil))
	defer b.Release()
	b.Field(0).AppendNull()
	b.Field(1).(*array.StringBuilder).Append("IF2501")
	b.Field(2).(*array.Float64Builder).Append(1.5)
	b.Field(3).(*array.TimestampBuilder).AppendTime(laketest.Start)
	s.SetParameters(b.NewRecordBatch())
	for range 2 {
		info, err := s.Execute(ctx)
		if first, _, err := rows(ctx, c, info, err); err != nil || len(first) != 1 || first[0] != "true | (null)" {
			t.Errorf("got %q, %v", first, err)
		}
	}
}

// A decimal is neither rounded nor turned into a float, and the schema that a client is told is that of its rows.
func testDecimals(t *testing.T, e *query.Engine) {
	ctx := t.Context()
	c := connect(t, serve(t, e, Config{}), insecure.NewCredentials())
	for _, tt := range []struct{ text, value, want string }{
		{"SELECT range > ? FROM range(2, 3)", "1.5", "true"},
		{"SELECT sum(range * ?) FROM range(3)", "0.1", "0.3"},
		{"SELECT ?::numeric", "999999999999999999.99999999999999999997", "999999999999999999.99999999999999999997"},
		{"SELECT 1.00001::DECIMAL(38,5)::numeric + ?", "0.00000000000000000001", "1.00001000000000000001"},
	} {
		s, err := c.Prepare(ctx, tt.text)
		if err != nil {
			t.Fatal(err)
		}
		schema := arrow.NewSchema([]arrow.Field{{Name: "a", Type: &arrow.Decimal128Type{Precision: 38, Scale: 20}}}, nil)
		values, _, err := array.RecordFromJSON(memory.DefaultAllocator, schema, strings.NewReader(`[{"a": "`+tt.value+`"}]`))
		if err != nil {
			t.Fatal(err)
		}
		s.SetParameters(values)
		info, err := s.Execute(ctx)
		if first, _, err := rows(ctx, c, info, err); err != nil || len(first) != 1 || first[0] != tt.want {
			t.Fatalf("%s: got %q, %v", tt.text, first, err)
		}
		r, err := c.DoGet(ctx, info.Endpoint[0].Ticket)
		if err != nil {
			t.Fatal(err)
		}
		if told, err := flight.DeserializeSchema(info.Schema, memory.DefaultAllocator); err != nil || !told.Equal(r.Schema()) {
			t.Errorf("%s: told %v, sent %v, %v", tt.text, told, r.Schema(), err)
		}
		r.Release()
	}
}

func testCatalog(t *testing.T, e *query.Engine) {
	ctx := t.Context()
	c := connect(t, serve(t, e, Config{}), insecure.NewCredentials())
	for name, tt := range map[string]struct {
		call func() (*flight.FlightInfo, error)
		want string
	}{
		"catalogs":    {func() (*flight.FlightInfo, error) { return c.GetCatalogs(ctx) }, "temp"},
		"schemas":     {func() (*flight.FlightInfo, error) { return c.GetDBSchemas(ctx, &flightsql.GetDBSchemasOpts{}) }, "temp | stored"},
		"table types": {func() (*flight.FlightInfo, error) { return c.GetTableTypes(ctx) }, "TABLE"},
		"tables":      {func() (*flight.FlightInfo, error) { return c.GetTables(ctx, &flightsql.GetTablesOpts{}) }, "temp | public | trades | TABLE"},
		"some tables": {func() (*flight.FlightInfo, error) {
			return c.GetTables(ctx, &flightsql.GetTablesOpts{TableNameFilterPattern: new("trad%")})
		}, "temp | public | trading_states | TABLE"},
		"stored tables": {func() (*flight.FlightInfo, error) {
			return c.GetTables(ctx, &flightsql.GetTablesOpts{DbSchemaFilterPattern: new("stored"), TableNameFilterPattern: new("%s")})
		}, "temp | stored | cash_movements | TABLE"},
		"primary keys": {func() (*flight.FlightInfo, error) { return c.GetPrimaryKeys(ctx, flightsql.TableRef{Table: "trades"}) }, ""},
		"information": {func() (*flight.FlightInfo, error) {
			return c.GetSqlInfo(ctx, []flightsql.SqlInfo{flightsql.SqlInfoFlightSqlServerName})
		}, `0 | [0,"Countinghouse"]`},
	} {
		info, err := tt.call()
		first, _, err := rows(ctx, c, info, err)
		if err != nil || tt.want != "" && !slices.Contains(first, tt.want) || tt.want == "" && len(first) > 0 {
			t.Errorf("%s: got %q, %v; want %q", name, first, err, tt.want)
		}
	}
	info, err := c.GetTables(ctx, &flightsql.GetTablesOpts{TableNameFilterPattern: new("trades"), IncludeSchema: true})
	if err != nil {
		t.Fatal(err)
	}
	r, err := c.DoGet(ctx, info.Endpoint[0].Ticket)
	if err != nil || !r.Next() {
		t.Fatal(err)
	}
	defer r.Release()
	schema, err := flight.DeserializeSchema(r.RecordBatch().Column(4).(*array.Binary).Value(0), memory.DefaultAllocator)
	if err != nil || !schema.HasField("price") || schema.HasField("seq") {
		t.Fatalf("columns of trades: %v, %v", schema, err)
	}
	if remarks, _ := schema.Field(0).Metadata.GetValue(flightsql.RemarksKey); !strings.Contains(remarks, "When it happened") {
		t.Errorf("the first column is described as %q", remarks)
	}
	stored, err := flight.DeserializeSchema(r.RecordBatch().Column(4).(*array.Binary).Value(1), memory.DefaultAllocator)
	if err != nil || !stored.HasField("seq") {
		t.Errorf("columns of stored.trades: %v, %v", stored, err)
	}
}

func testBounds(t *testing.T, e *query.Engine) {
	ctx := t.Context()
	c := connect(t, serve(t, e, Config{StatementTimeout: 300 * time.Millisecond}), insecure.NewCredentials())
	for _, text := range []string{"SELECT count(*) FROM range(1000000000000)", "SELECT * FROM range(1000000000000)"} {
		info, err := c.Execute(ctx, text)
		if _, _, err := rows(ctx, c, info, err); status.Code(err) != codes.DeadlineExceeded {
			t.Errorf("%s: %v", text, err)
		}
	}
	// A client that disconnects ends its statement. Until then it counts towards
	// StatementsMax.
	slow := connect(t, serve(t, e, Config{StatementsMax: 1}), insecure.NewCredentials())
	info, err := slow.Execute(ctx, "SELECT * FROM range(1000000000000)")
	if err != nil {
		t.Fatal(err)
	}
	reading, leave := context.WithCancel(ctx)
	r, err := slow.DoGet(reading, info.Endpoint[0].Ticket)
	if err != nil || !r.Next() {
		t.Fatal(err)
	}
	if _, err := slow.Execute(ctx, "SELECT 1"); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a second statement: %v", err)
	}
	leave()
	r.Release()
	for {
		if _, err = slow.Execute(ctx, "SELECT 1"); status.Code(err) != codes.ResourceExhausted {
			break
		}
	}
	if err != nil {
		t.Errorf("after the first client has left: %v", err)
	}
}

func testAccess(t *testing.T, e *query.Engine) {
	ctx := t.Context()
	ca := identitytest.Authority(t, "test")
	source := func(r identity.Role) *identity.Source {
		return identitytest.Source(t, ca, identity.Identity{Cluster: "test", Role: r})
	}
	exchange := identity.Identity{Cluster: "test", Role: identity.Exchange}
	v, err := access.Verifier("secret")
	if err != nil {
		t.Fatal(err)
	}
	passwords := filepath.Join(t.TempDir(), "passwords")
	if err := os.WriteFile(passwords, []byte("quant:"+v+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	certificates := serve(t, e, Config{Access: access.Rules{TLS: source(identity.Exchange)}})
	for role, want := range map[identity.Role]codes.Code{identity.Reader: codes.OK, identity.Trader: codes.PermissionDenied} {
		if _, err := connect(t, certificates, source(role).Client(exchange)).Execute(ctx, "SELECT 1"); status.Code(err) != want {
			t.Errorf("role %s: %v", role, err)
		}
	}
	c := connect(t, serve(t, e, Config{Access: access.Rules{Passwords: passwords}}), insecure.NewCredentials())
	if _, err := c.Execute(ctx, "SELECT 1"); status.Code(err) != codes.Unauthenticated {
		t.Errorf("without a password: %v", err)
	}
	if _, err := c.Client.AuthenticateBasicToken(ctx, "quant", "wrong"); status.Code(err) != codes.Unauthenticated {
		t.Errorf("with a wrong password: %v", err)
	}
	known, err := c.Client.AuthenticateBasicToken(ctx, "quant", "secret")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Execute(known, "SELECT 1"); err != nil {
		t.Errorf("with a password: %v", err)
	}
}

// Long rows are sent a few at a time. What does not fit into the server's memory ends with
// an error that says so, and others are answered.
func testLongRows(t *testing.T, e *query.Engine) {
	c := connect(t, serve(t, e, Config{}), insecure.NewCredentials())
	laketest.BoundMemory(t, 512<<20, func() {
		info, err := c.Execute(t.Context(), "SELECT repeat('x', 30000) FROM range(5000)")
		if _, n, err := rows(t.Context(), c, info, err); n != 5000 || err != nil {
			t.Errorf("%d rows, %v", n, err)
		}
		for _, text := range []string{"SELECT repeat('x', 1000000000)", "SELECT repeat('x', 1000000) FROM range(3000)"} {
			info, err := c.Execute(t.Context(), text)
			if _, _, err := rows(t.Context(), c, info, err); status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "--memory") {
				t.Errorf("%s: %v", text, err)
			}
		}
	})
}

// The library panics at a message without a descriptor. That must end the call, not the process.
func testEmptyMessage(t *testing.T, e *query.Engine) {
	put, err := connect(t, serve(t, e, Config{}), insecure.NewCredentials()).Client.DoPut(t.Context())
	if err == nil {
		err = put.Send(&flight.FlightData{})
	}
	if err != nil {
		t.Fatal(err)
	}
	if _, err := put.Recv(); status.Code(err) != codes.Internal {
		t.Error(err)
	}
}
