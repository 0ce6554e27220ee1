package pgtest

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

// start returns a connection to a new PostgreSQL, which listens on a socket in its own directory.
func start(t *testing.T) *pgconn.PgConn {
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
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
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
