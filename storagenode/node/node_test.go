package node

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/pflag"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
)

func config(t *testing.T) Config {
	t.Helper()
	c := Default()
	c.Cluster, c.Shard, c.ID = "test", "s1", "s1-0"
	c.DataDir = filepath.Join(t.TempDir(), "data")
	c.Listen = "127.0.0.1:0"
	c.Join = true
	c.DiskReserveBytes, c.BallastBytes = -1, -1
	c.log = io.Discard
	return c
}

func TestFlagsAreChecked(t *testing.T) {
	for want, args := range map[string][]string{
		"--cluster: is required":            {"--shard", "s", "--id", "i", "--data-dir", "d"},
		"--data-dir: is required":           {"--cluster", "c", "--shard", "s", "--id", "i"},
		"--log-level: \"loud\": use":        {"--log-level", "loud"},
		"--log-format: \"xml\": use":        {"--log-format", "xml"},
		"--peers: \"a:1\" is not id=":       {"--peers", "a:1"},
		"--instruments: instrument \"a b\"": {"--instruments", "a b"},
		"--listen: \"here\" is not":         {"--listen", "here"},
		"--dial-from: \"here\" is not":      {"--dial-from", "here"},
		"--join: excludes --peers":          {"--join", "--peers", "i=h:1"},
		"--segment-bytes: 9999999: use a":   {"--segment-bytes", "9999999"},
		"unknown flag: --clutser":           {"--clutser", "c"},
		"invalid argument \"soon\"":         {"--heartbeat-timeout", "soon"},
	} {
		cmd := Command()
		cmd.SetArgs(args)
		cmd.SetOut(io.Discard)
		if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want %s", args, err, want)
		}
	}
}

// A negative number is a usage error, unless the flag's help gives it a meaning.
func TestNegativeNumbers(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context()) // so that a node that starts stops at once
	cancel()
	minusOne := map[string]string{"int": "-1", "int64": "-1", "size": "-1", "duration": "-1s"}
	tried := 0
	Command().Flags().VisitAll(func(f *pflag.Flag) {
		value := minusOne[f.Value.Type()]
		if value == "" || strings.Contains(f.Usage, "negative:") {
			return
		}
		tried++
		var log bytes.Buffer
		args := []string{"--cluster", "c", "--shard", "s", "--id", "i", "--data-dir", t.TempDir(), "--join", "--" + f.Name, value}
		if code := program.Run(ended, Command(), args, io.Discard, &log); code != program.ExitUsage || !strings.Contains(log.String(), "--"+f.Name+": "+value) {
			t.Errorf("--%s %s: exit code %d: %s", f.Name, value, code, &log)
		}
	})
	if tried < 15 {
		t.Errorf("only %d flags were tried", tried)
	}
}

// The command stops the node on SIGTERM also in a program that does not handle signals.
func TestCommandStopsOnSIGTERM(t *testing.T) {
	cmd := Command()
	cmd.SetArgs([]string{
		"--cluster", "test", "--shard", "s1", "--id", "s1-0", "--data-dir", filepath.Join(t.TempDir(), "data"),
		"--listen", "127.0.0.1:0", "--join", "--disk-reserve-bytes", "-1", "--ballast-bytes", "-1",
	})
	ready := make(chan string, 1)
	cmd.SetOut(writerFunc(func(p []byte) (int, error) { ready <- string(p); return len(p), nil }))
	var log bytes.Buffer
	cmd.SetErr(&log)
	ended := make(chan error, 1)
	go func() { ended <- cmd.ExecuteContext(context.Background()) }()
	select {
	case <-ready:
	case err := <-ended:
		t.Fatal(err)
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := <-ended; err != nil || !strings.Contains(log.String(), "stopped") {
		t.Errorf("it ended with %v: %s", err, &log)
	}
}

// start runs a node until the test ends, and returns its ready line.
func start(t *testing.T, c Config) (line string, stop func() error) {
	t.Helper()
	ctx, cancel := context.WithCancel(t.Context())
	lines := make(chan string, 1)
	c.ready = writerFunc(func(p []byte) (int, error) { lines <- string(p); return len(p), nil })
	var err error
	ended := make(chan struct{})
	go func() { defer close(ended); err = Run(ctx, c) }()
	stop = func() error { cancel(); <-ended; return err }
	t.Cleanup(func() { _ = stop() })
	select {
	case line = <-lines:
	case <-ended:
		t.Fatal(err)
	}
	return line, stop
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

func TestForeignDataAndPortsAreRefused(t *testing.T) {
	long.Scenario(t)
	c := config(t)
	line, stop := start(t, c)
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(line)
	if address == "" {
		t.Fatalf("the ready line names no address: %q", line)
	}
	other := config(t)
	other.Listen = address
	if err := Run(t.Context(), other); err == nil || !strings.Contains(err.Error(), "port is in use") {
		t.Errorf("the same port: %v", err)
	}
	if _, err := os.Stat(other.DataDir); err == nil {
		t.Error("a node that can not listen must not touch its data directory")
	}
	other = c
	if err := Run(t.Context(), other); err == nil || !strings.Contains(err.Error(), "in use by another process") {
		t.Errorf("the same data directory: %v", err)
	}
	if err := stop(); err != nil {
		t.Fatal(err)
	}
	for want, change := range map[string]func(*Config){
		"--cluster": func(c *Config) { c.Cluster = "other" },
		"--shard":   func(c *Config) { c.Shard = "s2" },
		"--id":      func(c *Config) { c.ID = "s1-1" },
	} {
		other := c
		change(&other)
		if err := Run(t.Context(), other); err == nil || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "another member") {
			t.Errorf("data of another %s: %v", want, err)
		}
	}
	foreign := config(t)
	if err := os.MkdirAll(foreign.DataDir, 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(foreign.DataDir, "thesis.doc"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := Run(t.Context(), foreign); err == nil || !strings.Contains(err.Error(), "not empty") {
		t.Errorf("a directory with other files: %v", err)
	}
	newer := filepath.Join(c.DataDir, "IDENTITY")
	b, err := os.ReadFile(newer)
	if err != nil {
		t.Fatal(err)
	}
	body, _, sealed := bytes.Cut(bytes.Replace(b, []byte(`"format": 1`), []byte(`"format": 2`), 1), []byte("\ncrc32c "))
	if !sealed {
		t.Fatalf("IDENTITY is not sealed:\n%s", b)
	}
	later := fmt.Appendf(body, "\ncrc32c %08x\n", crc32.Checksum(body, record.Castagnoli))
	if err := os.WriteFile(newer, later, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := Run(t.Context(), c); err == nil || !strings.Contains(err.Error(), "upgrade") {
		t.Errorf("a newer format: %v", err)
	}
	none := config(t)
	none.Join = false
	if err := Run(t.Context(), none); err == nil || !strings.Contains(err.Error(), "--peers") {
		t.Errorf("neither --peers nor --join: %v", err)
	}
}

func TestMetricsAreServed(t *testing.T) {
	long.Scenario(t)
	c := config(t)
	c.MetricsListen = ports.For(t)
	start(t, c)
	resp, err := http.Get("http://" + c.MetricsListen + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"countinghouse_raft_leader 0", "countinghouse_node_append_seconds", "countinghouse_replica_disk_write_seconds", "go_goroutines"} {
		if !bytes.Contains(body, []byte(want)) {
			t.Errorf("no %s in the metrics", want)
		}
	}
	other := config(t)
	other.MetricsListen = c.MetricsListen
	if err := Run(t.Context(), other); err == nil || errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "--metrics-listen") {
		t.Errorf("the same metrics port: %v", err)
	}
}
