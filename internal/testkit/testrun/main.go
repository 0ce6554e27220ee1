// Command testrun is what `make test`, `make test-all`, its two parts and `make test-hard` run: go test over
// everything that needs no cluster, with progress while it builds, a count at the
// end, and for each test that failed the command that repeats it.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/output"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func main() {
	shards := flag.Int("shards", 1000, "InstrumentShards in the largest test of the operator")
	all := flag.Bool("all", false, "run what the quick tests leave out: full sweeps, the race detector, and tests that need other programs")
	ci := flag.Bool("ci", false, "run the part of -all that CI runs")
	rest := flag.Bool("rest", false, "run the part of -all that CI leaves out")
	buildOnly := flag.Bool("build", false, "only compile the tests, and build the programs that they need")
	fresh := flag.Bool("fresh", false, "also run the quick tests that have passed before, and that no change affects")
	hard := flag.Duration("hard", 0, "instead of running every test once, repeat those of the packages named (default all) for this `long`")
	seed := flag.Uint64("seed", uint64(time.Now().UnixNano()), "with -hard: decides the order of the tests")
	stall := flag.Duration("stall", 0, "with -hard: stop each test for this `long` at random instants, as an overloaded host does")
	program.DecimalStandard(flag.CommandLine)
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	_, terminal := output.Width(os.Stderr)
	s := &screen{Printer: output.New(output.Human, os.Stdout, os.Stderr), terminal: terminal}
	steps := quickSteps(!*fresh)
	switch {
	case *all, *ci && *rest:
		steps = allSteps(*shards)
	case *ci:
		steps = ciSteps(*shards)
	case *rest:
		steps = restSteps()
	case *hard == 0:
		wakeLessOften()
	}
	var err error
	switch {
	case *hard > 0:
		err = repeatAll(ctx, s, *hard, *stall, *seed, flag.Args())
	case *buildOnly:
		err = buildAll(ctx, s, steps)
	default:
		err = runAll(ctx, s, steps)
	}
	if err != nil && !errors.Is(err, errFailed) {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(program.ExitCode(err))
}

// errFailed means that tests failed. The details are already printed.
var errFailed = errors.New("tests failed")

// screen prints results, and progress at intervals.
type screen struct {
	*output.Printer
	terminal bool
}

// every is how often progress is printed: in place on a terminal, else as a line
// that stays.
func (s *screen) every() time.Duration {
	if s.terminal {
		return 500 * time.Millisecond
	}
	return 30 * time.Second
}

// while prints what doing returns until stop is called.
func (s *screen) while(doing func() string) (stop func()) {
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		tick := time.NewTicker(s.every())
		defer tick.Stop()
		for {
			select {
			case <-quit:
				return
			case <-tick.C:
				s.Progress("%s", doing())
			}
		}
	}()
	return func() {
		close(quit)
		<-done
	}
}

// clock prints a duration as minutes and seconds.
func clock(d time.Duration) string {
	s := int(d.Round(time.Second) / time.Second)
	return fmt.Sprintf("%d:%02d", s/60, s%60)
}
