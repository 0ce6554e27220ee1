package pgserver

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/internal/testkit/long"
	"github.com/countinghouse/countinghouse/internal/testkit/wait"
)

// startPostgres returns a connection to a new PostgreSQL, which listens on a socket in its own directory.
func startPostgres(t *testing.T) *pgconn.PgConn {
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if onPath, err := exec.LookPath("initdb"); err == nil {
		found = append(found, onPath)
	}
	if len(found) == 0 {
		t.Fatal("initdb is missing: install the package postgresql")
	}
	dir, err := os.MkdirTemp("/tmp", "postgres") // which another user can reach
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	program := func(name string, args ...string) *exec.Cmd {
		cmd := exec.Command(filepath.Join(filepath.Dir(found[len(found)-1]), name), append(args, "-D", dir)...)
		if cmd.Dir = dir; os.Getuid() == 0 { // it refuses to run as root
			const nobody = 65534
			cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
			if err := os.Chown(dir, nobody, nobody); err != nil {
				t.Fatal(err)
			}
		}
		return cmd
	}
	if out, err := program("initdb", "--no-sync", "--username=reader", "--encoding=UTF8", "--locale=C").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	server := program("postgres", "-k", dir, "-h", "", "-F", "-c", "timezone=UTC")
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = server.Process.Signal(syscall.SIGQUIT)
		_ = server.Wait()
	})
	var conn *pgconn.PgConn
	wait.Limit(time.Minute).Until(t, "PostgreSQL answers", func() bool {
		conn, err = pgconn.Connect(t.Context(), "user=reader dbname=postgres port=5432 host="+dir)
		return err == nil
	})
	t.Cleanup(func() { conn.Close(context.Background()) })
	return conn
}

// cells returns a statement's values as texts. All failures are alike.
func cells(t *testing.T, conn *pgconn.PgConn, statement string) (all []string, err error) {
	results, err := conn.Exec(t.Context(), statement).ReadAll()
	if err != nil {
		return []string{"ERROR"}, err
	}
	for _, row := range results[0].Rows {
		for _, v := range row {
			if all = append(all, string(v)); v == nil {
				all[len(all)-1] = "NULL"
			}
		}
	}
	return all, nil
}

// alike allows for the decimals that a division or an average is shown with.
func alike(a, b string) bool {
	x, errX := strconv.ParseFloat(a, 64)
	y, errY := strconv.ParseFloat(b, 64)
	return a == b || errX == nil && errY == nil && strings.Contains(a+b, ".") && math.Abs(x-y) <= 1e-12*math.Abs(x)
}

// Each line of testdata/postgres.sql is a query, or the select list of one. After the line "-- fail", both refuse it. After
// "-- differ", the answers differ: docs/reference/sql.md lists those forms. After "-- refused", only PostgreSQL answers.
func TestAnswersAreThoseOfPostgreSQL(t *testing.T) {
	long.Needs(t, "PostgreSQL")
	_, address := serve(t, openEngine(t), Config{})
	ours, err := pgconn.Connect(t.Context(), url(address)+"&dialect=postgresql")
	if err != nil {
		t.Fatal(err)
	}
	defer ours.Close(context.Background())
	theirs := startPostgres(t)
	t.Run("session statements", func(t *testing.T) { compareSessions(t, connect(t, address).PgConn(), theirs) })
	t.Run("times and patterns", func(t *testing.T) { compareTimes(t, ours, theirs) })
	for _, table := range []string{"trades", "order_events"} {
		columns, err := cells(t, ours, "SELECT '\"' || attname || '\" ' || format_type(atttypid, atttypmod) FROM pg_attribute WHERE attrelid = '"+table+"'::regclass ORDER BY attnum")
		if err == nil {
			_, err = cells(t, theirs, fmt.Sprintf("CREATE TABLE %s (%s)", table, strings.Join(columns, ", ")))
		}
		var rows bytes.Buffer
		if err == nil {
			_, err = ours.CopyTo(t.Context(), &rows, "COPY "+table+" TO STDOUT")
		}
		if err == nil {
			_, err = theirs.CopyFrom(t.Context(), &rows, "COPY "+table+" FROM STDIN")
		}
		if err != nil {
			t.Fatal(table, err)
		}
	}
	text, err := os.ReadFile("testdata/postgres.sql")
	if err != nil {
		t.Fatal(err)
	}
	part := "alike"
	for line := range strings.Lines(string(text)) {
		line = strings.TrimSpace(line)
		if name, isHeading := strings.CutPrefix(line, "-- "); isHeading || line == "" {
			if isHeading {
				part = name
			}
			continue
		}
		if !strings.HasPrefix(line, "with ") {
			line = "select " + line
		}
		got, gotErr := cells(t, ours, line)
		want, wantErr := cells(t, theirs, line)
		outcome := "differ"
		switch {
		case wantErr != nil && gotErr != nil:
			outcome = "fail"
		case slices.EqualFunc(got, want, alike):
			outcome = "alike"
		case gotErr != nil:
			outcome = "refused"
		}
		if outcome != part {
			t.Errorf("%s: %s\n here %.40q %.150v\nthere %.40q %v", outcome, line, got[:min(len(got), 8)], gotErr, want[:min(len(want), 8)], wantErr)
		}
	}
}
