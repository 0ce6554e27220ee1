package main

import (
	"context"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"syscall"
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
	savings  []string // more flags, which change no result
	packages []string
	picks    func(test) bool // nil for all
	args     []string        // of the tests themselves
	env      []string        // further variables of go test
	cached   bool            // a package that has passed runs again only if Go's cache finds a change
	alone    bool            // it measures, so nothing else runs meanwhile
}

func (s *step) String() string { return s.what + " in ./" + s.dir }

// short returns a package's path in the repository.
func short(pkg string) string {
	if pkg == module {
		return "."
	}
	return strings.TrimPrefix(pkg, module+"/")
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
	if slices.Contains(s.env, withLong[0]) {
		words = append(words, withLong[0])
	}
	if flags := os.Getenv("GOFLAGS"); flags != "" { // with others, go would compile everything again
		words = append(words, "GOFLAGS="+strconv.Quote(flags))
	}
	words = append(words, "go")
	if s.dir != "" {
		words = append(words, "-C", s.dir)
	}
	isStall := func(flag string) bool { return strings.HasPrefix(flag, "-exec=") } // its program is gone by then
	words = slices.Concat(words, []string{"test", "-count=1"}, slices.DeleteFunc(slices.Clone(s.flags), isStall))
	if test != "" {
		words = append(words, "-run", "'^"+test+"$'")
	}
	path := strings.TrimPrefix(pkg, module)
	if s.dir != "" {
		path = strings.TrimPrefix(path, "/"+s.dir)
	}
	return strings.Join(append(append(words, "."+path), s.args...), " ")
}

// goCommand returns a call of the go tool that is interrupted with ctx, together with all that its tests have started.
func goCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "go", args...)
	// By default a program with the race detector sleeps for a second when it ends, and the tests start hundreds.
	cmd.Env = append(os.Environ(), "GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = 10 * time.Second
	return cmd
}
