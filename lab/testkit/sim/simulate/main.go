// Simulate runs seeds of the simulator; see docs/reference/simulator.md.
package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/lab/testkit/sim"
)

const progressEvery = 5 * time.Second

func main() {
	seeds := flag.String("seeds", "1-10000", "FIRST-LAST, or one seed, whose trace is then printed")
	failures := flag.Int("failures", 10, "stop after this many failed seeds")
	planting := flag.Bool("plant", false, "plant bugs in the real code, and print the seed that finds each")
	program.DecimalStandard(flag.CommandLine)
	flag.Parse()
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(800) // a run keeps a few megabytes, and makes much garbage
	var err error
	if *planting {
		err = plant(os.Stdout)
	} else {
		err = simulate(os.Stdout, *seeds, *failures)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func simulate(out io.Writer, seeds string, failuresMax int) error {
	var trace io.Writer
	from, to, isRange := strings.Cut(seeds, "-")
	if !isRange {
		to, trace = from, out
	}
	first, errFirst := strconv.ParseUint(from, 10, 63)
	last, errLast := strconv.ParseUint(to, 10, 63)
	if errFirst != nil || errLast != nil || last < first {
		return fmt.Errorf("seeds %q: give one seed, or a range such as 1-1000", seeds)
	}
	began, reported, failed := time.Now(), time.Now(), 0
	for seed, done := first, false; !done; seed++ {
		if err := sim.Run(seed, trace).Err; err != nil {
			fmt.Fprintf(out, "seed %d: %v\n", seed, err)
			failed++
		}
		if done = seed == last || failed >= max(failuresMax, 1); done || time.Since(reported) >= progressEvery {
			fmt.Fprintf(out, "seeds %d-%d: %d failed, %.0f seeds a minute\n", first, seed, failed, float64(seed-first+1)/time.Since(began).Minutes())
			reported = time.Now()
		}
	}
	if failed > 0 {
		return errors.New("an invariant was broken; `make simulate SEEDS=N` prints the trace of seed N")
	}
	return nil
}
