package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

const (
	// turnTime is about how long a test is repeated before another one has its turn.
	turnTime = 2 * time.Second
	// turnRunsMax limits the runs per turn, so that a tiny deterministic test does not fill its
	// turn.
	turnRunsMax = 1000
	// testTimeout ends a run that hangs.
	testTimeout = 8 * time.Minute
	// testsPerProcessor oversubscribes the processors, so that tests are preempted at arbitrary points.
	testsPerProcessor = 2
)

// hardTest is a test that is repeated, alone in its process.
type hardTest struct {
	pkg, dir, binary, name string
	step                   *step // its module and flags

	next   int // runs of the next turn
	runs   int
	failed int
}

// repeatAll runs the packages' tests repeatedly and in parallel under the race detector for
// the given time, and prints how often each failed. If stall is not 0, each test is stalled for that long, again and again.
func repeatAll(ctx context.Context, out *screen, long, stall time.Duration, seed uint64, packages []string) error {
	tmp, err := os.MkdirTemp("", "countinghouse-tests-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	tests, err := buildTests(ctx, out, tmp, packages)
	if err != nil {
		return err
	}
	out.Line("seed %d: %d tests with the race detector, %d at a time, for %s", seed, len(tests), testsPerProcessor*runtime.NumCPU(), clock(long))
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(tests), func(i, j int) { tests[i], tests[j] = tests[j], tests[i] })
	h := &hardRun{out: out, tmp: tmp, stall: stall, queue: make(chan *hardTest, len(tests))}
	for _, t := range tests {
		h.queue <- t
	}
	began := time.Now()
	timed, cancel := context.WithTimeout(ctx, long)
	defer cancel()
	stop := out.while(func() string { return clock(time.Since(began)) + " of " + clock(long) + "  " + h.doing() })
	var workers sync.WaitGroup
	for range testsPerProcessor * runtime.NumCPU() {
		workers.Go(func() { h.work(timed) })
	}
	workers.Wait()
	stop()
	if ctx.Err() != nil {
		return program.Exit(program.ExitInterrupted, ctx.Err())
	}
	return h.print(tests, time.Since(began))
}

// buildTests builds the packages' tests and lists them.
func buildTests(ctx context.Context, out *screen, tmp string, packages []string) ([]*hardTest, error) {
	if len(packages) == 0 {
		packages = []string{"./..."}
	}
	var tests []*hardTest
	for _, s := range byModule(packages) {
		found, err := s.buildTests(ctx, out, tmp)
		if err != nil {
			return nil, err
		}
		tests = append(tests, found...)
	}
	if len(tests) == 0 {
		return nil, fmt.Errorf("no tests in %s", strings.Join(packages, " "))
	}
	return tests, nil
}

// byModule returns a step for the packages of the main module and one for those of the lake, if there are any.
func byModule(packages []string) []step {
	main, lake := step{flags: []string{"-race"}}, step{dir: "lake", flags: []string{"-race", "-short"}}
	for _, p := range packages {
		if rest, ok := strings.CutPrefix(p, "./lake/"); ok {
			lake.packages = append(lake.packages, "./"+rest)
		} else {
			main.packages = append(main.packages, p)
		}
	}
	return slices.DeleteFunc([]step{main, lake}, func(s step) bool { return len(s.packages) == 0 })
}

// buildTests builds the tests of the step's packages and lists them.
func (s *step) buildTests(ctx context.Context, out *screen, tmp string) ([]*hardTest, error) {
	const format = `{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}} {{.Dir}}{{end}}`
	in := "-C=" + cmp.Or(s.dir, ".")
	list, err := goCommand(ctx, append([]string{in, "list", "-race", "-f", format}, s.packages...)...).Output()
	if err != nil {
		return nil, commandError("list packages", err)
	}
	var tests []*hardTest
	for line := range strings.Lines(string(list)) {
		pkg, dir, _ := strings.Cut(strings.TrimSpace(line), " ")
		out.Progress("building the tests of %s", short(pkg))
		binary := filepath.Join(tmp, strings.ReplaceAll(short(pkg), "/", "-")+".test")
		if _, err := goCommand(ctx, in, "test", "-c", "-race", "-o", binary, pkg).Output(); err != nil {
			return nil, commandError("build the tests of "+short(pkg), err)
		}
		names := exec.CommandContext(ctx, binary, "-test.list", "^(Test|Fuzz|Example)")
		names.Dir = dir
		found, err := names.Output()
		if err != nil {
			return nil, commandError("list the tests of "+short(pkg), err)
		}
		for _, name := range strings.Fields(string(found)) {
			tests = append(tests, &hardTest{pkg: pkg, dir: dir, binary: binary, name: name, step: s, next: 1})
		}
	}
	return tests, nil
}

func commandError(what string, err error) error {
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		return fmt.Errorf("%s: %w\n%s", what, err, exit.Stderr)
	}
	return fmt.Errorf("%s: %w", what, err)
}

// hardRun repeats tests, each in turn.
type hardRun struct {
	out   *screen
	tmp   string // for the tests' files, because interrupted tests do not clean up
	stall time.Duration
	queue chan *hardTest

	mu     sync.Mutex
	runs   int
	failed int
	now    []string
}

func (h *hardRun) doing() string {
	h.mu.Lock()
	defer h.mu.Unlock()
	return fmt.Sprintf("%s runs, %d failed; running: %s", output.Count(h.runs), h.failed, strings.Join(h.now, ", "))
}

func (h *hardRun) work(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case t := <-h.queue:
			h.turn(ctx, t)
			h.queue <- t
		default:
			return // fewer tests than workers
		}
	}
}

// turn repeats t for about turnTime. Runs that the deadline interrupts do not count.
func (h *hardRun) turn(ctx context.Context, t *hardTest) {
	name := short(t.pkg) + "." + t.name
	h.mu.Lock()
	h.now = append(h.now, name)
	h.mu.Unlock()
	defer func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		for i := range h.now {
			if h.now[i] == name {
				h.now = append(h.now[:i], h.now[i+1:]...)
				break
			}
		}
	}()
	// Each flag is one word, as go test passes it: a cobra command without arguments reads the process's, and skips only those.
	cmd := exec.CommandContext(ctx, t.binary, "-test.run=^"+t.name+"$", fmt.Sprint("-test.count=", t.next), "-test.timeout="+testTimeout.String(), "-test.v")
	if slices.Contains(t.step.flags, "-short") {
		cmd.Args = append(cmd.Args, "-test.short")
	}
	cmd.Dir, cmd.Env = t.dir, append(os.Environ(), "TMPDIR="+h.tmp, raceOptions())
	// The processes that a test has started end with it.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }
	cmd.WaitDelay = 10 * time.Second
	began := time.Now()
	said, err := runStalled(cmd, h.stall)
	if ctx.Err() != nil {
		return
	}
	failed := bytes.Count(said, []byte("\n--- FAIL: "))
	if err != nil && failed == 0 {
		failed = 1 // the process died
	}
	t.runs += t.next
	t.failed += failed
	h.mu.Lock()
	h.runs += t.next
	h.failed += failed
	h.mu.Unlock()
	if failed > 0 && t.failed == failed { // print only the first failure
		h.out.Line("%s\n%s %s", bytes.TrimSpace(said), h.out.Bad("FAILED"), name)
	}
	per := time.Since(began) / time.Duration(t.next)
	t.next = int(min(max(turnTime/max(per, 1), 1), turnRunsMax))
}

// runStalled runs cmd and returns its output. At random instants it stops the process for stall, as an overloaded host
// does. That exposes tests that depend on a short timeout not expiring. The process's children go on, because tests stop
// and continue those themselves.
func runStalled(cmd *exec.Cmd, stall time.Duration) ([]byte, error) {
	var said bytes.Buffer
	cmd.Stdout, cmd.Stderr = &said, &said
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		var next <-chan time.Time
		if stall > 0 {
			next = time.After(rand.N(3 * stall))
		}
		select {
		case err := <-ended:
			return said.Bytes(), err
		case <-next:
			_ = cmd.Process.Signal(syscall.SIGSTOP) // fails only if the process has ended
			time.Sleep(stall)
			_ = cmd.Process.Signal(syscall.SIGCONT)
		}
	}
}

// print prints the totals, and then the failures.
func (h *hardRun) print(tests []*hardTest, took time.Duration) error {
	var sum tally
	runs, left := 0, 0
	for _, t := range tests {
		runs += t.runs
		switch {
		case t.failed > 0:
			sum.failed++
			sum.again = append(sum.again, fmt.Sprintf("%s %s: %s of %s runs\n  %s", short(t.pkg), t.name, output.Count(t.failed), output.Count(t.runs),
				strings.Replace(t.step.repeat(t.pkg, t.name), "-count=1", fmt.Sprintf("-count=%d", max(t.runs, 100)), 1)))
		case t.runs > 0:
			sum.passed++
		default:
			left++
		}
	}
	h.out.Line("\n%s runs of %d tests", output.Count(runs), len(tests)-left)
	if left > 0 {
		h.out.Line("%d tests had no turn: give them more time, or name fewer packages", left)
	}
	return sum.print(h.out, took)
}
