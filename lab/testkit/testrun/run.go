package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// jobsAtOnce is how many go commands run at a time. Each tests several packages at once.
const jobsAtOnce = 2

// runAll runs all jobs of the steps, even after a failure, and prints the totals.
func runAll(ctx context.Context, out io.Writer, steps []step) error {
	sum := newResults(out)
	jobs, err := buildAll(ctx, steps)
	if err != nil {
		return err
	}
	sum.say("Built after %s.", sum.took())
	var running sync.WaitGroup
	slots := make(chan struct{}, jobsAtOnce)
	for _, j := range jobs {
		if j.step.alone {
			running.Wait()
			j.run(ctx, sum)
			continue
		}
		slots <- struct{}{}
		running.Go(func() {
			j.run(ctx, sum)
			<-slots
		})
	}
	running.Wait()
	if ctx.Err() != nil {
		return ctx.Err()
	}
	return sum.print()
}

// buildAll builds the steps' tools, and returns their jobs. It compiles those first, so that the compiler starves no test.
// A package that does not compile fails in its job.
func buildAll(ctx context.Context, steps []step) (all []job, err error) {
	fmt.Fprintln(os.Stderr, "Building. The first time on a machine this takes minutes, and names each package.")
	for i := range steps {
		s := &steps[i]
		args := s.needs
		if args == nil {
			jobs, err := s.jobs(ctx)
			if err != nil {
				return nil, err
			}
			all, args = append(all, jobs...), append(s.list(), "-v", "-export", "-test", "-f={{/**/}}")
			for _, j := range jobs {
				args = slices.Concat(args, j.packages)
			}
		}
		build := goCommand(ctx, args...)
		build.Env = append(build.Env, lessGarbageCollection()...)
		if err := build.Run(); err != nil {
			return nil, fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
		}
		undate(s.started)
	}
	return all, nil
}

// undate gives a program a fixed modification time. go build touches it even if nothing has changed, and Go's cache would
// then repeat every test that starts it. Those tests import the program's code, so they still see a real change.
func undate(path string) {
	_ = os.Chtimes(path, time.Time{}, time.Unix(1, 0)) // most steps have no such program
}

// run adds the job's results to sum. Tests that the end of ctx interrupts do not count.
func (j *job) run(ctx context.Context, sum *results) {
	cmd := goCommand(ctx, j.goArgs()...)
	cmd.Env = append(cmd.Env, j.step.env...)
	events, stdout := io.Pipe()
	cmd.Stdout = stdout
	go func() { stdout.CloseWithError(cmd.Run()) }()
	sum.read(ctx, j.step, events)
}
