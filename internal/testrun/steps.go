package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/program"
)

const module = "github.com/countinghouse/countinghouse"

// exhaustive matches the tests that inject every fault at every point. They run without the race detector, which sees
// the same code in other tests.
const exhaustive = "Test.*(EveryFlip|AtEvery|PowerFailure)"

// step is one call of the go tool: go test, or a build that the tests need first.
type step struct {
	what  string
	needs []string // arguments of go for a step that is not a test

	dir      string   // directory of another module, or ""
	flags    []string // of go test
	which    []string // flags that pick tests
	packages []string
	except   []string // packages that are left out, as paths in the module
	args     []string // of the tests themselves
}

// single are packages whose tests compute for minutes in one goroutine. The race detector would find nothing, and take ten times
// as long.
var single = []string{"controllers", "exchange/account", "exchange/core", "exchange/matching", "exchange/order", "exchange/rebuild"}

// steps lists the steps of make test in order. Slow tests, and tests that need a whole CPU,
// run separately without the race detector.
func steps(shards int, fresh bool) []step {
	all := []step{
		{what: "build a Kubernetes API server and etcd, for the operator's tests", needs: []string{"run", "./internal/apiserver/build"}},
		{what: "build Helm, for the chart's tests", needs: []string{"tool", "-modfile=tools/helm/go.mod", "helm", "version", "--short"}},
		{what: "build versitygw, an S3 server for the lake's tests", needs: []string{"tool", "-modfile=tools/versitygw/go.mod", "-n", "versitygw"}},
		{what: "every package that has concurrent code, with the race detector", flags: []string{"-race", "-timeout", "25m"}, which: []string{"-skip", exhaustive}, packages: []string{"./..."}, except: single},
		{what: "packages without concurrent code, but for the operator", flags: []string{"-timeout", "10m"}, packages: paths(single[1:])},
		{
			what: "each fault at each place", flags: []string{"-timeout", "15m"}, which: []string{"-run", exhaustive},
			packages: []string{"./record", "./exchange/outbox", "./exchange/statefile", "./storagenode/..."},
		},
		{what: "the chart's alerts, evaluated by Prometheus", dir: "charts/alerts", flags: []string{"-timeout", "5m"}, packages: []string{"./..."}},
		{what: "the benchmarks' own tests (downloads DuckDB for this platform, 32 MB)", dir: "bench", flags: []string{"-timeout", "25m"}, packages: []string{"./..."}},
		{what: "the lake (downloads from npm what else reads Iceberg tables)", dir: "lake", flags: []string{"-race", "-short", "-timeout", "25m"}, packages: []string{"./..."}},
		{what: "an export in which each request fails", dir: "lake", flags: []string{"-timeout", "30m"}, which: []string{"-run", "TestEveryRequestFails"}, packages: []string{"./export"}},
		{what: "the store of votes, without the race detector", flags: []string{"-timeout", "10m"}, packages: []string{"./storagenode/stablestore"}},
		{what: "ten thousand streams", flags: []string{"-timeout", "10m"}, which: []string{"-run", "TestTenThousand"}, packages: []string{"./storagenode"}},
		{
			what: "the operator, stopped at every write, and on a real API server", flags: []string{"-timeout", "30m"},
			which: []string{"-skip", "ManyShards"}, packages: []string{"./api/v1", "./controllers"},
		},
		{
			what: fmt.Sprintf("the operator with %d shards on a real API server", shards), flags: []string{"-timeout", "15m"},
			which: []string{"-run", "APIServerManyShards"}, packages: []string{"./controllers"}, args: []string{fmt.Sprintf("-shards=%d", shards)},
		},
	}
	for i := range all {
		if fresh && all[i].needs == nil {
			all[i].which = append(all[i].which, "-count=1")
		}
	}
	return all
}

// paths returns packages of the module as arguments of go.
func paths(packages []string) []string {
	out := make([]string, len(packages))
	for i, p := range packages {
		out[i] = "./" + p
	}
	return out
}

// choose expands s.packages and removes those in s.except.
func (s *step) choose(ctx context.Context) error {
	if len(s.except) == 0 {
		return nil
	}
	cmd := goCommand(ctx, append([]string{"list"}, s.packages...)...)
	cmd.Dir = s.dir
	listed, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%s: %w", cmd, err)
	}
	s.packages = slices.DeleteFunc(strings.Fields(string(listed)), func(p string) bool {
		return slices.Contains(s.except, strings.TrimPrefix(p, module+"/"))
	})
	return nil
}

// goArgs returns the arguments of go that run the step.
func (s *step) goArgs() []string {
	if s.needs != nil {
		return s.needs
	}
	args := append([]string{"test", "-json"}, s.flags...)
	return append(append(append(args, s.which...), s.packages...), s.args...)
}

// repeat returns the command that reruns one test of the step, or the whole package if none is
// named.
func (s *step) repeat(pkg, test string) string {
	words := []string{"go"}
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

// runAll runs all steps, even after a failure, and prints the totals.
func runAll(ctx context.Context, out *screen, all []step) error {
	began := time.Now()
	out.Line("%d steps: some 40 minutes on 2 cores, and longer the first time on a machine, to download and to build", len(all))
	var sum tally
	for i := range all {
		out.Line("[%d/%d] %s", i+1, len(all), all[i].what)
		if err := all[i].choose(ctx); err != nil {
			return err
		}
		sum.add(all[i].run(ctx, out, began))
		if ctx.Err() != nil {
			return program.Exit(program.ExitInterrupted, ctx.Err())
		}
	}
	return sum.print(out, time.Since(began))
}

// run runs the step and returns its test results.
func (s *step) run(ctx context.Context, out *screen, began time.Time) tally {
	r := newReader(s, out)
	cmd := goCommand(ctx, s.goArgs()...)
	cmd.Dir = s.dir
	events, said := &lines{each: r.event}, &lines{each: r.tell}
	cmd.Stdout, cmd.Stderr = events, said
	stop := out.while(func() string { return clock(time.Since(began)) + "  " + r.doing() })
	err := cmd.Run()
	stop()
	events.end()
	said.end()
	if ctx.Err() == nil {
		r.end(err)
	}
	return r.tally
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
