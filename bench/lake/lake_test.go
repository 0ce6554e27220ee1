package lake

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
)

func TestMain(m *testing.M) {
	if was, err := RunExporterChild(); was {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	defer child.Cleanup()
	m.Run()
}

// openDir returns a directory that the user of PostgreSQL can reach, unlike t.TempDir.
func openDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "lake-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	if err := os.Chmod(dir, 0o755); err != nil {
		t.Fatal(err)
	}
	return dir
}

// Every case completes with few records, and all systems return the same bars.
func TestSuite(t *testing.T) {
	b := &measure.Bench{Runs: 1, Root: openDir(t), Progress: io.Discard}
	z := size{requests: 5_000, trades: 20_000, orders: 1_000, orderSeconds: 0.2}
	if err := runSize(t.Context(), b, z); err != nil {
		t.Fatal(err)
	}
	r := b.Report(Suite(), measure.Machine{}, time.Now())
	if len(r.Points) != 7 {
		t.Errorf("%d points", len(r.Points))
	}
	for _, p := range r.Points {
		if p.Value <= 0 && !strings.HasPrefix(p.System, "PostgreSQL") { // its clock ticks every 10 ms
			t.Errorf("%s: %s: %v", p.Case, p.System, p.Value)
		}
	}
	if left, err := filepath.Glob(filepath.Join(b.Root, "*")); err != nil || len(left) > 0 {
		t.Errorf("left behind: %v, %v", left, err)
	}
}

// A child's CPU time is counted both while it runs and after it has exited.
func TestFamilyTimeCountsChildren(t *testing.T) {
	const script = `i=0; while [ $i -lt 300000 ]; do i=$((i+1)); done; echo done; read line`
	parent := exec.Command("sh", "-c", "sh -c '"+script+"'; echo ended; read line")
	in, err := parent.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	out, err := parent.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := parent.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewScanner(out)
	var times []time.Duration
	for _, want := range []string{"done", "ended"} {
		if !lines.Scan() || lines.Text() != want {
			t.Fatalf("%q, not %q: %v", lines.Text(), want, lines.Err())
		}
		used, err := familyTime(parent.Process.Pid)
		if err != nil {
			t.Fatal(err)
		}
		times = append(times, used)
		if _, err := io.WriteString(in, "\n"); err != nil {
			t.Fatal(err)
		}
	}
	if times[0] <= 0 || times[1] < times[0] {
		t.Errorf("%v while the child ran, %v afterwards", times[0], times[1])
	}
	if err := parent.Wait(); err != nil {
		t.Error(err)
	}
}
