package main

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"
)

const module = "github.com/countinghouse/countinghouse"

// step is tests that run with the same flags, or the build of a tool that tests need.
type step struct {
	what    string
	needs   []string // arguments of go that build the tool
	started string   // the tool, if cached tests start it; see undate

	dir      string   // directory of another module, or ""
	flags    []string // of go test
	packages []string
	picks    func(test) bool // nil for all
	args     []string        // of the tests themselves
	env      []string        // further variables of go test
	cached   bool            // a package that has passed runs again only if Go's cache finds a change
	alone    bool            // it measures, so nothing else runs meanwhile
}

// atOnce returns how many of the step's packages one go command tests at a time. The main module has the most packages, and
// many of its tests wait for timeouts.
func (s *step) atOnce() int {
	if s.dir == "" {
		return 2 * runtime.GOMAXPROCS(0)
	}
	return runtime.GOMAXPROCS(0)
}

// repeat returns the command that reruns one test of the step, or the whole package if none is
// named.
func (s *step) repeat(pkg, test string) string {
	var words []string
	if seed := os.Getenv("SWEEP_SEED"); seed != "" && slices.Contains(s.flags, "-short") {
		words = append(words, "SWEEP_SEED="+strconv.Quote(seed))
	}
	if flags := os.Getenv("GOFLAGS"); flags != "" { // with others, go would compile everything again
		words = append(words, "GOFLAGS="+strconv.Quote(flags))
	}
	words = append(words, "go")
	if s.dir != "" {
		words = append(words, "-C", s.dir)
	}
	words = append(append(words, "test", "-count=1"), s.flags...)
	if test != "" {
		words = append(words, "-run", "'^"+test+"$'")
	}
	path := strings.TrimPrefix(pkg, module)
	if s.dir != "" {
		path = strings.TrimPrefix(path, "/"+s.dir)
	}
	return strings.Join(append(append(words, "."+path), s.args...), " ")
}

// goCommand returns a call of the go tool that is interrupted with ctx, so that it
// ends the tests it has started.
func goCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Env = append(os.Environ(), raceOptions())
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}

// raceOptions returns the race detector's environment variable. By default a program that is built with it sleeps for
// a second when it ends, and the tests start hundreds.
func raceOptions() string { return "GORACE=atexit_sleep_ms=0 " + os.Getenv("GORACE") }
