package lake

import (
	"context"
	"fmt"
	"path/filepath"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/record"
)

// Suite returns the suite "lake", which exports a day and queries it.
func Suite() measure.Suite {
	return measure.Suite{
		Name:  "lake",
		About: "the export of records to the lake, and minute bars over it",
		Run:   run,
	}
}

// size is how much is exported and queried.
type size struct {
	requests     int // in the exported day
	trades       int // input of the bars query
	orders       int // per second, while the exporter runs
	orderSeconds float64
}

func sizeOf(b *measure.Bench) size {
	if b.Quick {
		return size{requests: 200_000, trades: 1_000_000}
	}
	return size{requests: 2_000_000, trades: 10_000_000, orders: 1_000, orderSeconds: 5}
}

func run(ctx context.Context, b *measure.Bench) error { return runSize(ctx, b, sizeOf(b)) }

const daySeed = 1

func runSize(ctx context.Context, b *measure.Bench, z size) error {
	day, _, err := laketest.Make(daySeed, z.requests)
	if err != nil {
		return fmt.Errorf("make the day: %w", err)
	}
	if err := compareBars(ctx, b, day, z.trades); err != nil {
		return err
	}
	return compareExports(ctx, b, day, z)
}

// compareExports measures the export, and the latency of orders while an exporter runs.
func compareExports(ctx context.Context, b *measure.Bench, day []record.Record, z size) error {
	dir, remove, err := b.Dir()
	if err != nil {
		return err
	}
	defer remove()
	command, err := child.Command("node")
	if err != nil {
		return err
	}
	shards, err := laketest.Open(ctx, filepath.Join(dir, "nodes"), command, 1)
	if err != nil {
		return err
	}
	defer shards.Close()
	_, _ = fmt.Fprintf(b.Progress, "%s records go to the shards\n", measure.Number(float64(len(day))))
	if err := shards.Append(day); err != nil {
		return err
	}
	if err := compareExport(ctx, b, shards, day); err != nil || z.orders == 0 {
		return err
	}
	return compareOrders(ctx, b, shards, z)
}

// usage is the time that has passed, and the processor time that this process has used.
type usage struct {
	at        time.Time
	processor time.Duration
}

func readUsage() (usage, error) {
	var u syscall.Rusage
	err := syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return usage{time.Now(), time.Duration(u.Utime.Nano() + u.Stime.Nano())}, err
}

// spend runs do and returns this process's processor time and the elapsed time, both in seconds.
func spend(do func() error) (processor, elapsed float64, err error) {
	before, err := readUsage()
	if err != nil {
		return 0, 0, err
	}
	if err := do(); err != nil {
		return 0, 0, err
	}
	after, err := readUsage()
	return (after.processor - before.processor).Seconds(), after.at.Sub(before.at).Seconds(), err
}
