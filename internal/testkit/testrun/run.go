package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// jobsAtOnce is how many go commands run at a time. Each tests several packages at once.
const jobsAtOnce = 2

// run is one run of a target.
type run struct {
	out *screen

	mu    sync.Mutex
	sum   tally
	now   []*reader
	total int // packages
}

// runAll builds what the steps need, runs all their jobs, even after a failure, and prints the totals. It compiles
// first, so that the compiler starves no test.
func runAll(ctx context.Context, out *screen, all []step) error {
	r, began := &run{out: out}, time.Now()
	defer out.while(func() string { return clock(time.Since(began)) + "  " + r.doing() })()
	out.Line("Building. The first time on a machine this downloads and compiles for minutes.")
	var together, alone []job
	for i := range all {
		jobs, err := r.build(ctx, &all[i])
		switch {
		case ctx.Err() != nil:
		case err != nil:
			return err
		case all[i].alone:
			alone = append(alone, jobs...)
		default:
			together = append(together, jobs...)
		}
	}
	out.Line("Built after %s.", clock(time.Since(began)))
	slices.SortStableFunc(together, func(a, b job) int { return cmp.Compare(rank(a.packages[0]), rank(b.packages[0])) })
	r.work(ctx, together, jobsAtOnce)
	r.work(ctx, alone, 1)
	if ctx.Err() != nil {
		return program.Exit(program.ExitInterrupted, ctx.Err())
	}
	return r.sum.print(out, time.Since(began))
}

// buildAll fills the build cache for a later runAll.
func buildAll(ctx context.Context, out *screen, all []step) error {
	r, began := &run{out: out}, time.Now()
	for i := range all {
		if _, err := r.build(ctx, &all[i]); err != nil {
			return err
		}
	}
	if r.sum.failed > 0 {
		return r.sum.print(out, time.Since(began))
	}
	return ctx.Err()
}

// build builds the step's tool, or compiles its packages and returns their jobs. A package that does not compile fails
// in its job.
func (r *run) build(ctx context.Context, s *step) ([]job, error) {
	if s.needs != nil {
		r.call(ctx, s, "building "+s.what, s.needs)
		undate(s.started)
		return nil, nil
	}
	jobs, err := s.jobs(ctx)
	if len(jobs) == 0 {
		return nil, err
	}
	args := append(s.list(), "-export", "-test", "-f={{/**/}}")
	for _, j := range jobs {
		args = append(args, j.packages...)
		r.locked(func() { r.total += len(j.packages) })
	}
	r.call(ctx, s, fmt.Sprintf("building ./%s (%s)", s.dir, s.what), args)
	return jobs, nil
}

// undate gives a program a fixed modification time. go build touches it even if nothing has changed, and Go's cache would
// then repeat every test that starts it. Those tests import the program's code, so they still see a real change.
func undate(path string) {
	_ = os.Chtimes(path, time.Time{}, time.Unix(1, 0)) // without the file, the build has failed and said so
}

// work starts the jobs in order, and runs so many at a time.
func (r *run) work(ctx context.Context, jobs []job, atOnce int) {
	var running sync.WaitGroup
	slots := make(chan struct{}, atOnce)
	for _, j := range jobs {
		slots <- struct{}{}
		running.Go(func() {
			r.call(ctx, j.step, j.step.what, j.goArgs())
			<-slots
		})
	}
	running.Wait()
}

// call runs the go tool, and adds its results to the totals.
func (r *run) call(ctx context.Context, s *step, name string, args []string) {
	read := newReader(s, name, r.out)
	r.locked(func() { r.now = append(r.now, read) })
	cmd := goCommand(ctx, args...)
	cmd.Env = append(cmd.Env, s.env...)
	events, said := &lines{each: read.event}, &lines{each: read.tell}
	cmd.Stdout, cmd.Stderr = events, said
	err := cmd.Run()
	events.end()
	said.end()
	if ctx.Err() == nil {
		read.end(args, err)
	}
	r.locked(func() {
		r.now = slices.DeleteFunc(r.now, func(other *reader) bool { return other == read })
		r.sum.add(read.tally)
	})
}

func (r *run) locked(do func()) {
	r.mu.Lock()
	defer r.mu.Unlock()
	do()
}

// doing says what the run does at present.
func (r *run) doing() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	names, done := make([]string, len(r.now)), r.sum.packages
	for i, read := range r.now {
		var ended int
		names[i], ended = read.doing()
		done += ended
	}
	if done == 0 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%d of %d packages done; running: %s", done, r.total, strings.Join(names, ", "))
}
