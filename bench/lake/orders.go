package lake

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/orders"
	"github.com/countinghouse/countinghouse/lake/laketest"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// exporterVariable makes this program an exporter in another process. Its value is a
// directory with the shard map.
const exporterVariable = "COUNTINGHOUSE_BENCH_EXPORTER"

const (
	mapFile = "shards.yaml"
	// ready is what the exporter's process prints once it handles SIGTERM.
	ready = "ready\n"
)

func compareOrders(ctx context.Context, b *measure.Bench, shards *laketest.Shards, z size) error {
	return orders.CompareBeside(ctx, b, z.orders, z.orderSeconds,
		orders.Neighbour{
			System: "beside an exporter", Ours: true,
			Note:  "the exporter is a process of its own that exports the whole day again and again, as after an outage: with the records that come in it has far less to do",
			Start: func(ctx context.Context) (func() error, error) { return startExporter(ctx, b, shards.Client.Map()) },
		},
		orders.Neighbour{System: "alone", Note: "the shards run, but nobody asks them for anything"},
	)
}

// startExporter starts a process that exports until stop is called.
func startExporter(ctx context.Context, b *measure.Bench, m *client.Map) (stop func() error, err error) {
	dir, remove, err := b.Dir()
	if err != nil {
		return nil, err
	}
	text, err := m.YAML()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, mapFile), text, 0o644)
	}
	self, nameErr := os.Executable()
	if err := errors.Join(err, nameErr); err != nil {
		remove()
		return nil, err
	}
	cmd := exec.CommandContext(ctx, self)
	cmd.Env = append(os.Environ(), exporterVariable+"="+dir)
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		remove()
		return nil, err
	}
	stop = func() error {
		defer remove()
		return errors.Join(cmd.Process.Signal(syscall.SIGTERM), cmd.Wait())
	}
	if _, err := io.ReadFull(out, make([]byte, len(ready))); err != nil {
		return nil, errors.Join(fmt.Errorf("the exporter's process did not start: %w", err), stop())
	}
	return stop, nil
}

// RunExporterChild exports in a loop if this process was started for that, and reports whether it was. A main that runs
// the suite must call it first.
func RunExporterChild() (was bool, err error) {
	dir := os.Getenv(exporterVariable)
	if dir == "" {
		return false, nil
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if _, err := os.Stdout.WriteString(ready); err != nil {
		return true, err
	}
	m, err := client.LoadMap(filepath.Join(dir, mapFile))
	if err != nil {
		return true, err
	}
	shards, err := client.New(m, client.Options{})
	if err != nil {
		return true, err
	}
	defer shards.Close()
	for i := 0; ctx.Err() == nil; i++ {
		to := filepath.Join(dir, strconv.Itoa(i))
		if _, err := exportOnce(ctx, shards, to); err != nil && ctx.Err() == nil {
			return true, fmt.Errorf("export beside orders: %w", err)
		}
		if err := os.RemoveAll(to); err != nil {
			return true, err
		}
	}
	return true, nil
}
