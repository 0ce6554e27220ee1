package main

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// execute runs the command line in this process and returns what it printed.
func execute(t *testing.T, args ...string) (stdout, stderr string, err error) {
	t.Helper()
	return executeIn(t.Context(), args...)
}

// executeIn is execute with the caller's context.
func executeIn(ctx context.Context, args ...string) (stdout, stderr string, err error) {
	var out, progress strings.Builder
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(&progress)
	root.SetArgs(args)
	err = program.Execute(ctx, root)
	return out.String(), progress.String(), err
}

func TestBadWordsAreUsageErrors(t *testing.T) {
	for _, args := range [][]string{{"--nonsense"}, {"-o", "xml"}, {"nonsense"}, {"scan", "IF2501"}, {"scan", "--shards", "x"},
		{"get", "IF2501", "--shards", "x"}, {"get", "IF2501", "--shards", "x", "--order", "1", "--trade", "2"},
		{"scan", "IF2501", "--shards", "x", "--timeout", "-3s"}, {"scan", "IF2501", "--shards", "x", "--since", "noon"},
		{"scan", "IF2501", "--shards", "x", "--type", "Nonsense"}, {"scan", "bad name", "--shards", "x"},
		{"stats", "--shards", "/nonexistent/shards.yaml"}, {"cluster", "up"}, {"cluster", "bogus"},
		{"scan", "IF2501", "--shards", "x", "--from", "10", "--to", "5"},
		{"scan", "IF2501", "--shards", "x", "--since", "20", "--until", "10"},
		{"cluster", "up", "--data-dir", "x", "--replicas", "2"}, {"cluster", "up", "--data-dir", "x", "extra"},
		{"cluster", "up", "--data-dir", "x", "--shards-count", "0"},
		{"playground", "--rate", "0"}, {"playground", "--replicas", "2"}, {"playground", "--instruments", "/nonexistent"}, {"playground", "--data-dir", "."},
		{"instruments", "nowhere"}, {"gateway"}, {"gateway", "--exchange", "nowhere"}, {"gateway", "--exchange", "127.0.0.1:1", "--listen", "0.0.0.0:0"}, {"gateway", "--exchange", "127.0.0.1:1", "--shards", "/nonexistent", "--listen", "127.0.0.1:0"},
		{"handover"}, {"handover", "127.0.0.1:1", "--tls-dir", "/nonexistent"}} {
		_, _, err := execute(t, args...)
		if program.ExitCode(err) != program.ExitUsage {
			t.Errorf("%v: %v gives exit code %d, want %d", args, err, program.ExitCode(err), program.ExitUsage)
		}
	}
	if out, _, _ := execute(t, "cluster", "bogus"); out != "" {
		t.Errorf("a wrong word is answered on stdout: %s", out)
	}
	if _, _, err := execute(t, "nonsense"); err == nil || !strings.Contains(err.Error(), "nonsense") {
		t.Errorf("an unknown command must be named: %v", err)
	}
}

func TestAnInterruptHasItsOwnExitCode(t *testing.T) {
	long.Scenario(t)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(1500*time.Millisecond, cancel)
	_, _, err := executeIn(ctx, "demo", "--seconds", "30", "--accounts", "20", "--rate", "500")
	if program.ExitCode(err) != program.ExitInterrupted || err.Error() != "interrupted" {
		t.Errorf("got %v, exit code %d", err, program.ExitCode(err))
	}
}

func TestHandoverToldToNobody(t *testing.T) {
	if _, _, err := execute(t, "handover", "127.0.0.1:1"); program.ExitCode(err) != program.ExitUnavailable {
		t.Errorf("got %v, exit code %d", err, program.ExitCode(err))
	}
}

// The command's output is a valid instrument file for an exchange.
func TestInstrumentsOfVenues(t *testing.T) {
	out, _, err := execute(t, "instruments", "-o", "json")
	if err != nil {
		t.Fatal(err)
	}
	var list []struct {
		Name        string   `json:"name"`
		Instruments []string `json:"instruments"`
	}
	if err := json.Unmarshal([]byte(out), &list); err != nil || len(list) < 8 {
		t.Fatalf("%v: %s", err, out)
	}
	for _, venue := range list {
		text, _, err := execute(t, "instruments", venue.Name)
		set, parsed := order.ParseSet([]byte(text))
		if err != nil || parsed != nil || !slices.Equal(set.Names(), venue.Instruments) {
			t.Errorf("%s: %v, %v, %v", venue.Name, err, parsed, venue.Instruments)
		}
	}
}
