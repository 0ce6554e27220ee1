package pgserver

import (
	"errors"
	"net"
	"strings"
	"sync"
	"testing"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

// The server stays within its memory limit for rows of any length, even with several clients reading. A result that does not fit
// ends with an error, and the connection stays usable.
func TestMemoryIsBounded(t *testing.T) {
	long.Scenario(t)
	const memory = 256 << 20
	lake, err := warehouse.Open(t.Context(), t.TempDir(), warehouse.Options{})
	if err != nil {
		t.Fatal(err)
	}
	e, err := query.Open(query.Config{Lake: lake, MemoryBytes: memory})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { e.Close() })
	_, address := serve(t, e, Config{})
	laketest.BoundMemory(t, memory*5/4, func() {
		var done sync.WaitGroup
		for range 6 {
			done.Go(func() {
				for _, text := range []string{
					"SELECT repeat('x', 3000000) FROM range(10)", "SELECT repeat('x', 30000) FROM range(3000)", "SELECT repeat('x', 500000000)",
					"SELECT list(range) FROM range(1000000)",
				} {
					if rows, err := discard(address, text); err != nil && !strings.Contains(err.Error(), "--memory") || err == nil && rows == 0 {
						t.Errorf("%s: %d rows, %v", text, rows, err)
					}
				}
			})
		}
		done.Wait()
	})
	conn := connect(t, address)
	if _, err := conn.Exec(t.Context(), "SELECT repeat('x', 500000000)"); codeOf(err) != outOfMemory {
		t.Errorf("a string that does not fit: %v", err)
	}
	if _, err := conn.Exec(t.Context(), "SELECT repeat('x', 3000000)"); err != nil {
		t.Errorf("the connection does not go on: %v", err)
	}
}

// discard runs a query as a client that keeps nothing of its rows.
func discard(address, text string) (rows int, err error) {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return 0, err
	}
	defer conn.Close()
	client := pgproto3.NewFrontend(conn, conn)
	client.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersion30, Parameters: map[string]string{"user": "a", "database": "countinghouse"}})
	client.Send(&pgproto3.Query{String: text})
	if err := client.Flush(); err != nil {
		return 0, err
	}
	for ready := 0; ready < 2; {
		m, err := client.Receive()
		if err != nil {
			return rows, err
		}
		switch m := m.(type) {
		case *pgproto3.ReadyForQuery:
			ready++
		case *pgproto3.DataRow:
			rows++
		case *pgproto3.ErrorResponse:
			return rows, errors.New(m.Message)
		}
	}
	return rows, nil
}
