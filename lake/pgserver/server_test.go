package pgserver

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/export"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func TestMain(m *testing.M) { laketest.Main(m) }

// openEngine returns an engine over one day. The first half is in the lake, the second in
// the shards.
func openEngine(t testing.TB) *query.Engine {
	t.Helper()
	shards := laketest.StartShards(t, 1)
	lake, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	records := laketest.Day(t, 1, 5_000)
	half := len(records) / 2
	shards.Store(t, records[:half])
	x := export.New(export.Config{Client: shards.Client, Lake: lake, Log: slog.New(slog.DiscardHandler)})
	if _, err := x.Once(t.Context()); err != nil {
		t.Fatal(err)
	}
	shards.Store(t, records[half:])
	e, err := query.Open(query.Config{Lake: lake, Client: shards.Client})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	return e
}

// catalogs has the *catalog of each engine, which takes long to define.
var catalogs sync.Map

func serve(t testing.TB, e *query.Engine, c Config) (*Server, string) {
	t.Helper()
	defined, found := catalogs.Load(e)
	if !found {
		var err error
		defined, err = defineCatalog(t.Context(), e)
		if err != nil {
			t.Fatal(err)
		}
		catalogs.Store(e, defined)
	}
	s := newServer(e, defined.(*catalog), c)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var done sync.WaitGroup
	done.Go(func() {
		if err := s.Serve(l); !errors.Is(err, ErrClosed) {
			t.Errorf("Serve: %v", err)
		}
	})
	t.Cleanup(func() {
		s.Close()
		done.Wait()
	})
	return s, l.Addr().String()
}

// buggyConn stands for any bug in a session.
type buggyConn struct{ net.Conn }

func (buggyConn) Read([]byte) (int, error) { panic("a bug") }

// A session that panics is closed, and the process lives on.
func testPanic(t *testing.T, e *query.Engine) {
	s, _ := serve(t, e, Config{})
	ours, theirs := net.Pipe()
	s.serve(buggyConn{theirs})
	if _, err := ours.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("the client reads %v, want the end of the connection", err)
	}
}

// psql returns a command that runs SQL statements or psql's own commands.
func psql(t testing.TB, ctx context.Context, url string, commands ...string) *exec.Cmd {
	t.Helper()
	path, err := exec.LookPath("psql")
	if err != nil {
		if os.Getenv("CI") == "true" {
			t.Fatal("psql is not installed: the tests of CI need the package postgresql-client")
		}
		t.Skip("psql is not installed: install the package postgresql-client")
	}
	args := []string{"-X", url}
	for _, c := range commands {
		args = append(args, "-c", c)
	}
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Env = append(os.Environ(), "PSQLRC=/dev/null", "PGCONNECT_TIMEOUT=10", "LC_ALL=C")
	return cmd
}

// TestServer runs all tests that can share one engine, because they only read.
func TestServer(t *testing.T) {
	long.Scenario(t)
	e := openEngine(t)
	for name, test := range map[string]func(*testing.T, *query.Engine){
		"sessions": testSessions, "activity": testActivity, "recordings": testRecordings, "psql": testPsql, "types": testTypes, "parameters": testParameters, "errors": testErrors,
		"bounds": testBounds, "idle": testIdle, "cursors": testCursors, "cursors of SQL": testCursorsOfSQL, "access": testAccess, "other users": testOtherUsers, "prepared statements": testPreparedStatements,
		"idle timeouts": testIdleTimeouts, "settings as values": testSettingsAsValues, "zones": testZones, "meanings": testMeanings, "values of Go": testValuesOfGo,
		"numeric parameters": testNumericParameters, "numeric texts": testNumericTexts, "numeric arithmetic": testNumericArithmetic,
		"copy formats": testCopyFormats, "copy refusals": testCopyRefusals, "copy streams": testCopyStreams, "copy extended": testCopyExtended,
		"search path": testSearchPath, "panic": testPanic, "hostile texts": testHostileTexts, "no descriptors": testNoDescriptors, "silent strangers": testSilentStrangers, "long login": testLongLogin, "answers without sync": testAnswersWithoutSync,
	} {
		t.Run(name, func(t *testing.T) { test(t, e) })
	}
}

// A statement that waits for unavailable shards ends with its timeout.
func TestTimeoutWhileShardsAreAway(t *testing.T) {
	shards := laketest.StartShards(t, 1)
	lake, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	e, err := query.Open(query.Config{Lake: lake, Client: shards.Client})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	shards.Cluster.Close()
	if _, err := conn.Exec(t.Context(), "SET statement_timeout = '100ms'"); err != nil {
		t.Fatal(err)
	}
	if _, err := conn.Exec(t.Context(), "SELECT count(*) FROM trades"); codeOf(err) != queryCanceled {
		t.Errorf("a statement that waits for the shards: %v", err)
	}
}

// startUp connects as a client that speaks the protocol itself, and returns after the first message of type M.
func startUp[M pgproto3.BackendMessage](t *testing.T, address string) (net.Conn, *pgproto3.Frontend) {
	t.Helper()
	conn, err := net.Dial("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(loginTimeout / 2))
	client := pgproto3.NewFrontend(conn, conn)
	client.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": "reader"}})
	await[M](t, client)
	return conn, client
}

// await sends what is pending, and reads up to the next message of type M.
func await[M pgproto3.BackendMessage](t *testing.T, client *pgproto3.Frontend) {
	t.Helper()
	for err := client.Flush(); ; {
		var m pgproto3.BackendMessage
		if err == nil {
			m, err = client.Receive()
		}
		if err != nil {
			t.Fatal(err)
		}
		if _, is := m.(M); is {
			return
		}
	}
}

// A stranger cannot make the server reserve megabytes.
func testLongLogin(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{Access: access.Rules{Passwords: passwordFile(t, map[string]string{"reader": "secret"})}})
	conn, client := startUp[*pgproto3.AuthenticationSASL](t, address)
	if _, err := conn.Write([]byte{'p', 0, 0x10, 0, 0}); err != nil { // announces 1 MiB
		t.Fatal(err)
	}
	await[*pgproto3.ErrorResponse](t, client)
}

// Answers do not pile up in memory while a client sends no Sync.
func testAnswersWithoutSync(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	_, client := startUp[*pgproto3.ReadyForQuery](t, address)
	sendParse(client, "s", "select 1")
	client.SendDescribe(&pgproto3.Describe{ObjectType: 'S', Name: "s"})
	await[*pgproto3.RowDescription](t, client)
	for range unflushedMax {
		client.SendClose(&pgproto3.Close{ObjectType: 'S', Name: "s"})
	}
	await[*pgproto3.CloseComplete](t, client)
}

// A text is split into tokens before any limit of time or memory applies.
func testHostileTexts(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{})
	conn := connect(t, address)
	if _, err := conn.Exec(t.Context(), "select 1"+strings.Repeat(",", query.TextBytesMax)); codeOf(err) != limitExceeded {
		t.Errorf("a long text: %.100v", err)
	}
	if n := len(sqltext.Tokens(strings.Repeat("+", 100_000))); n != 100_000 { // in linear time, or the test times out
		t.Errorf("%d tokens", n)
	}
}

// Connections that never log in must not keep users out.
func testSilentStrangers(t *testing.T, e *query.Engine) {
	_, address := serve(t, e, Config{ConnectionsMax: 2})
	before := connect(t, address)
	for range loginsMax + 10 {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
	}
	startUp[*pgproto3.ReadyForQuery](t, address)
	if _, err := before.Exec(t.Context(), "select 1"); err != nil {
		t.Errorf("a user who had logged in: %v", err)
	}
}

// crowded is a listener whose first Accept finds no free descriptor.
type crowded struct {
	net.Listener
	failed bool
}

func (l *crowded) Accept() (net.Conn, error) {
	if !l.failed {
		l.failed = true
		return nil, &net.OpError{Op: "accept", Err: syscall.EMFILE}
	}
	return l.Listener.Accept()
}

func testNoDescriptors(t *testing.T, e *query.Engine) {
	s, _ := serve(t, e, Config{})
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(&crowded{Listener: l})
	startUp[*pgproto3.ReadyForQuery](t, l.Addr().String())
}
