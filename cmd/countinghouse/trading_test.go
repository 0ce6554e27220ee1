package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// Scripts rely on these fields.
var reportFields = []string{
	"ok", "seed", "orders", "trades", "notifications", "batches", "order_latency_ns", "order_latency_during_failover_ns",
	"failover_ms", "lag_records_max", "replicas_identical", "rebuild_identical",
}

func checkReport(t *testing.T, out string, fields ...string) map[string]any {
	t.Helper()
	got := objects(t, out)
	if len(got) != 1 {
		t.Fatalf("%d objects instead of one:\n%s", len(got), out)
	}
	for _, name := range append(fields, reportFields...) {
		if _, ok := got[0][name]; !ok {
			t.Errorf("field %q is missing in %s", name, out)
		}
	}
	n := got[0]["notifications"].(map[string]any)
	if got[0]["ok"] != true || n["lost"] != 0.0 || n["duplicated"] != 0.0 || n["received"] != n["persisted"] || n["received"] == 0.0 {
		t.Errorf("not a good run: %s", out)
	}
	return got[0]
}

func TestDemo(t *testing.T) {
	long.Scenario(t)
	dir := filepath.Join(t.TempDir(), "kept")
	out, progress, err := execute(t, "demo", "--seconds", "4", "--rate", "2500", "--accounts", "50", "--seed", "42", "-o", "json", "--data-dir", dir)
	if err != nil {
		t.Fatalf("%v\n%s", err, progress)
	}
	got := checkReport(t, out, "shard_outage", "flipped_bit")
	if flip, _ := got["flipped_bit"].(map[string]any); flip == nil || flip["repaired"] == "" || flip["repair_ms"] == 0.0 {
		t.Errorf("no bit was flipped and repaired: %s", out)
	}
	if got["seed"] != 42.0 || got["trades"] == 0.0 || got["failover_ms"] == 0.0 || !strings.Contains(progress, "watch it on http://127.0.0.1:") || !strings.Contains(progress, "with SIGKILL") {
		t.Errorf("%s\n%s", out, progress)
	}
	nodes, err := filepath.Glob(filepath.Join(dir, "s?-?"))
	if err != nil || len(nodes) != 6 {
		t.Fatalf("the data of %d nodes was kept: %v", len(nodes), err)
	}
	if _, _, err := execute(t, append([]string{"verify"}, nodes...)...); err != nil {
		t.Errorf("verify of what was kept: %v", err)
	}
	if _, _, err := execute(t, "demo", "--data-dir", dir); program.ExitCode(err) != program.ExitUsage || !strings.Contains(err.Error(), "not empty") {
		t.Errorf("a second demo in the same directory: %v", err)
	}
}

func TestReplayOfSmallFiles(t *testing.T) {
	long.Scenario(t)
	l3, lobster := "../../lab/orderflow/l3/testdata/", "../../lab/orderflow/lobster/testdata/"
	out, progress, err := execute(t, "replay", "--format", "l3", l3+"small.csv", "--trades", l3+"small.trades", "-o", "json")
	if err != nil {
		t.Fatalf("%v\n%s", err, progress)
	}
	got := checkReport(t, out, "expected_trades", "reproduced_trades", "unknown_orders", "skipped_rows")
	if got["expected_trades"] == 0.0 || got["unknown_orders"] != 3.0 {
		t.Errorf("%s", out)
	}
	out, progress, err = execute(t, "replay", "--format", "lobster", lobster+"message.csv", "--book", lobster+"book.csv", "--no-kill", "-o", "json", "--names", "TEST")
	if err != nil {
		t.Fatalf("%v\n%s", err, progress)
	}
	got = checkReport(t, out, "expected_trades", "reproduced_trades", "unknown_orders", "skipped_rows")
	if got["expected_trades"] == 0.0 || got["reproduced_trades"] == 0.0 || got["skipped_rows"] == 0.0 {
		t.Errorf("%s", out)
	}
	// Order ids are unique only within a file.
	out, progress, err = execute(t, "replay", "--format", "lobster", lobster+"message.csv", lobster+"message.csv",
		"--book", lobster+"book.csv", "--book", lobster+"book.csv", "--no-kill", "-o", "json", "--names", "A,B")
	if err != nil {
		t.Fatalf("%v\n%s", err, progress)
	}
	if twice := checkReport(t, out, "expected_trades", "reproduced_trades", "unknown_orders", "skipped_rows"); twice["reproduced_trades"] != 2*got["reproduced_trades"].(float64) {
		t.Errorf("one file reproduces %v trades; twice:\n%s", got["reproduced_trades"], out)
	}
	if _, _, err := execute(t, "replay", "--format", "l3", os.DevNull); err == nil || !strings.Contains(err.Error(), "read twice") {
		t.Errorf("no regular file: %v", err)
	}
}

func TestBadTradingInput(t *testing.T) {
	bad := filepath.Join(t.TempDir(), "bad.csv")
	text := "id,timestamp,exchange.timestamp,price,volume,action,direction\n1,1000,1000,236.47,x,created,bid\n"
	if err := os.WriteFile(bad, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	for want, args := range map[string][]string{
		"--format":        {"replay", "--format", "csv", bad},
		"line 2":          {"replay", "--format", "l3", bad},
		"missing.csv":     {"replay", "--format", "l3", "missing.csv"},
		"--book":          {"replay", "--format", "l3", bad, "--book", bad},
		"--trades":        {"replay", "--format", "lobster", bad, "--trades", bad},
		"--names":         {"replay", "--format", "l3", bad, "--names", "A,B"},
		"--speed: goes":   {"playground", "--speed", "2"},
		"say with":        {"playground", "../../lab/orderflow/l3/testdata/small.events"},
		"name the FILE":   {"playground", "--format", "l3"},
		"--rate: the":     {"playground", "--format", "l3", bad, "--rate", "5"},
		"bad.csv: line 2": {"playground", "--format", "l3", bad},
		"--seconds 0":     {"demo", "--seconds", "0"},
		"--rate -1":       {"demo", "--rate", "-1"},
		"--accounts 1":    {"demo", "--accounts", "1"},
		"--replicas 2":    {"demo", "--replicas", "2"},
		"--replicas 1":    {"demo", "--replicas", "1"},
		"--shards-count ": {"demo", "--shards-count", "9"},
	} {
		_, _, err := execute(t, args...)
		if program.ExitCode(err) != program.ExitUsage || !strings.Contains(err.Error(), want) {
			t.Errorf("%v: got %v, want a usage error with %q", args, err, want)
		}
	}
}
