// Command testrun does for `make test` and its larger siblings what go test cannot. It selects tests by what their source
// says, runs several modules at once, keeps linked tests, sums up skips and failures, and stalls tests as an overloaded host does.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func main() {
	shards := flag.Int("shards", 1000, "InstrumentShards in the largest test of the operator")
	all := flag.Bool("all", false, "run what the quick tests leave out: long scenarios, full sweeps, the race detector, and tests that need other programs")
	ci := flag.Bool("ci", false, "run the part of -all that CI runs")
	rest := flag.Bool("rest", false, "run the part of -all that CI leaves out")
	buildOnly := flag.Bool("build", false, "only compile the tests, and build the programs that they need")
	fresh := flag.Bool("fresh", false, "also run the quick tests that have passed before, and that no change affects")
	hard := flag.Duration("hard", 0, "instead of running every test once, repeat those of the packages named (default all) for this `long`")
	seed := flag.Uint64("seed", uint64(os.Getpid()), "with -hard: decides the order of the tests")
	stall := flag.Duration("stall", 0, "stop each test of -hard, or else the command named, for this `long` at random instants")
	links := flag.String("links", "", "for go's -toolexec: run the command named, and keep linked tests in this `directory`")
	program.DecimalStandard(flag.CommandLine)
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	defer stop()
	var steps []step
	switch {
	case *all, *ci && *rest:
		steps = allSteps(*shards)
	case *ci:
		steps = ciSteps(*shards)
	case *rest:
		steps = restSteps()
	case *hard == 0 && flag.NArg() == 0:
		steps = quickSteps(!*fresh)
		wakeLessOften()
	}
	var err error
	switch {
	case *links != "":
		err = runTool(ctx, *links, flag.Args())
	case *hard > 0:
		err = repeatAll(ctx, os.Stdout, *hard, *stall, *seed, flag.Args())
	case *stall > 0:
		err = runStalled(ctx, os.Stdout, *stall, flag.Args())
	case flag.NArg() > 0:
		err = program.Exit(program.ExitUsage, errors.New("only -hard takes packages: use go test -short"))
	case *buildOnly:
		_, err = buildAll(ctx, steps)
	default:
		err = runAll(ctx, os.Stdout, steps)
	}
	if ctx.Err() != nil {
		err = program.Exit(program.ExitInterrupted, ctx.Err())
	}
	if err != nil && !errors.Is(err, errFailed) {
		fmt.Fprintln(os.Stderr, err)
	}
	os.Exit(program.ExitCode(err))
}
