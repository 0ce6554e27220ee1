package main

import (
	"encoding/json"
	"io"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// The test binary runs itself as a storage node, or as a part of restart-check.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && slices.Contains([]string{"node", "restart-check"}, os.Args[1]) {
		main()
	}
	os.Exit(m.Run())
}

// execute runs the command line in this process and returns its output.
func execute(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out strings.Builder
	root := newRoot()
	root.SetOut(&out)
	root.SetErr(io.Discard)
	root.SetArgs(args)
	err := program.Execute(t.Context(), root)
	return out.String(), err
}

func TestBadWordsAreUsageErrors(t *testing.T) {
	for _, args := range [][]string{
		{"nonsense"}, {"year", "--days", "0"}, {"restart-check", "--records", "0"}, {"restart-check", "--data-dir", "."},
		{"torture", "--seconds", "0"}, {"torture", "--replicas", "2"}, {"torture", "--data-dir", "."}, {"torture", "--rate", "-1"},
	} {
		_, err := execute(t, args...)
		if program.ExitCode(err) != program.ExitUsage {
			t.Errorf("%v: %v gives exit code %d, want %d", args, err, program.ExitCode(err), program.ExitUsage)
		}
	}
}

// The command times a restart after a kill, and reports whether the exchange recovered its state.
func TestRestartCheck(t *testing.T) {
	long.Scenario(t)
	out, err := execute(t, "restart-check", "--records", "20000", "-o", "json")
	if err != nil {
		t.Fatal(err)
	}
	var r struct {
		Records   uint64  `json:"records"`
		RestartMS float64 `json:"restart_ms"`
		Identical bool    `json:"state_identical"`
	}
	if err := json.Unmarshal([]byte(out), &r); err != nil || r.Records < 20_000 || r.RestartMS <= 0 || !r.Identical {
		t.Errorf("%v: %s", err, out)
	}
}
