package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"time"
)

// runsMax limits how often one round repeats each test.
const runsMax = 32

// repeatAll runs the packages' tests under the race detector, in ever new orders, for the given time or until a round fails.
// If stall is not 0, each test is stalled for that long, again and again.
func repeatAll(ctx context.Context, out io.Writer, long, stall time.Duration, seed uint64, packages []string) error {
	if len(packages) == 0 {
		packages = everything
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	tmp, err := os.MkdirTemp("", "tests") // interrupted tests do not clean up
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(tmp) }()
	jobs, err := buildAll(ctx, byModule(packages))
	if err != nil {
		return err
	}
	if len(jobs) == 0 {
		return fmt.Errorf("no tests in %s", strings.Join(packages, " "))
	}
	timed, cancel := context.WithTimeout(ctx, long)
	defer cancel()
	sum, order := newResults(out), rand.New(rand.NewPCG(seed, 0))
	sum.say("Seed %d: repeating for %s.", seed, long)
	for runs := 1; timed.Err() == nil && len(sum.failed) == 0; runs = min(2*runs, runsMax) {
		for _, j := range jobs {
			s := *j.step
			s.env = append(slices.Clip(s.env), "TMPDIR="+tmp)
			s.flags = append(slices.Clip(s.flags), fmt.Sprint("-count=", runs), fmt.Sprint("-shuffle=", order.Int32()))
			if stall > 0 {
				s.flags = append(s.flags, fmt.Sprintf("-exec=%q -stall=%s", self, stall))
			}
			j.step = &s
			order.Shuffle(len(j.packages), func(a, b int) { j.packages[a], j.packages[b] = j.packages[b], j.packages[a] })
			j.run(timed, sum)
		}
	}
	if sum.passed == 0 && len(sum.failed) == 0 {
		return fmt.Errorf("no test has ended in %s: give them more time", long)
	}
	return sum.print()
}

// byModule returns a step for the packages of the main module and one for those of the lake, if there are any.
func byModule(packages []string) []step {
	main, lake := step{what: "race detector", flags: []string{"-race"}}, step{what: "race detector", dir: "lake", flags: race, env: withLong}
	for _, p := range packages {
		if rest, ok := strings.CutPrefix(p, "./lake/"); ok {
			lake.packages = append(lake.packages, "./"+rest)
		} else {
			main.packages = append(main.packages, p)
		}
	}
	return slices.DeleteFunc([]step{main, lake}, func(s step) bool { return len(s.packages) == 0 })
}

// runStalled runs a command. At random instants it stops the process for stall, as an overloaded host does. That exposes
// tests that depend on a short timeout not expiring. The process's children go on, because tests stop and continue those
// themselves.
func runStalled(ctx context.Context, out io.Writer, stall time.Duration, words []string) error {
	if len(words) == 0 {
		return errors.New("-stall needs -hard or a command")
	}
	cmd := exec.CommandContext(ctx, words[0], words[1:]...)
	cmd.Stdout, cmd.Stderr = out, out
	if err := cmd.Start(); err != nil {
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }()
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(rand.N(3 * stall)):
			_ = cmd.Process.Signal(syscall.SIGSTOP) // fails only if the process has ended
			time.Sleep(stall)
			_ = cmd.Process.Signal(syscall.SIGCONT)
		}
	}
}
