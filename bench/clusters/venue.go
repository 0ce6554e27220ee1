package clusters

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	pollEvery = 20 * time.Millisecond
	// stepMax bounds one measurement, and each wait for a process.
	stepMax = 2 * time.Minute
	// unstoredMax is how many records an engine may be ahead of its shard.
	unstoredMax = 2048
)

var (
	instruments = []string{"AAA", "BBB", "CCC", "DDD"}
	quiet       = slog.New(slog.DiscardHandler)
)

// venue is several clusters of one member each, and the programs that read them.
type venue struct {
	dir       string
	entries   []clusters.Cluster
	ports     ports.Set
	processes []*child.Process
	undo      []func()
	sent      atomic.Int64 // bytes, by the members that have a limit
}

// startVenue starts n clusters. With a capacity of 0 bytes a second, their members have no limit.
func startVenue(ctx context.Context, b *measure.Bench, n, capacity int) (*venue, error) {
	dir, remove, err := b.Dir()
	if err != nil {
		return nil, err
	}
	links, cut := context.WithCancel(ctx)
	v := &venue{dir: dir, undo: []func(){remove, cut}}
	for i := range n {
		if err := v.addCluster(links, fmt.Sprint("spot-", i), capacity); err != nil {
			v.close()
			return nil, err
		}
	}
	return v, nil
}

func (v *venue) addCluster(ctx context.Context, name string, capacity int) error {
	node, err := child.Command("node")
	if err != nil {
		return err
	}
	o := localcluster.Options{
		Cluster: name, Dir: filepath.Join(v.dir, name), Command: node, Args: []string{"--segment-bytes", "8MiB", "--ballast-bytes", "-1"},
		Shards: []localcluster.Shard{{Name: "s1", Instruments: append([]string{record.AccountStream}, instruments...), Replicas: 1}},
	}
	if capacity > 0 {
		o.Front = func(_, listen string) (string, []string, error) {
			address, err := narrow(ctx, listen, capacity, &v.sent)
			return address, nil, err
		}
	}
	c, err := localcluster.Start(ctx, o)
	if err != nil {
		return err
	}
	v.undo = append(v.undo, c.Close)
	entry := clusters.Cluster{Name: name, Shards: filepath.Join(o.Dir, "shards.yaml"), Lake: filepath.Join(o.Dir, "lake")}
	v.entries = append(v.entries, entry)
	text, err := c.Map().YAML()
	if err != nil {
		return err
	}
	return os.WriteFile(entry.Shards, text, 0o600)
}

func (v *venue) close() {
	v.stopPrograms()
	for _, undo := range slices.Backward(v.undo) {
		undo()
	}
	v.ports.Release()
}

// list writes the file of the first n clusters.
func (v *venue) list(n int) (file string, err error) {
	file = filepath.Join(v.dir, fmt.Sprintf("clusters-%d.yaml", n))
	for _, entry := range v.entries[:n] {
		err = errors.Join(err, clusters.Put(file, entry))
	}
	return file, err
}

// serve starts a program with a free address as its last argument, and waits until it listens there.
func (v *venue) serve(ctx context.Context, program func(...string) ([]string, error), args ...string) (address string, err error) {
	free, err := v.ports.Free(1)
	if err != nil {
		return "", err
	}
	command, err := program(append(args, free[0])...)
	if err != nil {
		return "", err
	}
	p, err := child.StartProcess(filepath.Join(v.dir, fmt.Sprintf("%s-%d.log", filepath.Base(command[0]), len(v.processes))), command...)
	if err != nil {
		return "", err
	}
	v.processes = append(v.processes, p)
	return free[0], v.await(ctx, func() bool {
		conn, err := net.Dial("tcp", free[0])
		if err == nil {
			conn.Close()
		}
		return err == nil
	})
}

func (v *venue) stopPrograms() {
	for _, p := range v.processes {
		p.Stop(os.Kill)
	}
	v.processes = nil
}

// await fails if a program ends first.
func (v *venue) await(ctx context.Context, isDone func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, stepMax)
	defer cancel()
	for !isDone() {
		for _, p := range v.processes {
			if err := p.Check(); err != nil {
				return err
			}
		}
		if !sleep.For(ctx, pollEvery) {
			return ctx.Err()
		}
	}
	return nil
}

func (v *venue) openWriter(ctx context.Context, c clusters.Cluster) (*countinghouse.Writer, error) {
	o := countinghouse.WriterOptions{Dir: filepath.Join(v.dir, c.Name, "writer"), Shards: c.Shards, BacklogBytes: 64 << 20, Log: quiet}
	for _, name := range instruments {
		o.Instruments = append(o.Instruments, countinghouse.Listing{Instrument: name, Tick: countinghouse.MustDecimal("0.01")})
	}
	return countinghouse.OpenWriter(ctx, o)
}

// publish stores further transactions of one trade each. All clusters use the same ids.
func (v *venue) publish(ctx context.Context, w *countinghouse.Writer, trades int) error {
	unstored := func() uint64 {
		stats := w.Stats()
		return stats.Published - min(stats.Delivered, stats.Published)
	}
	random := rand.New(rand.NewPCG(1, w.Sequence()))
	for i := range trades {
		if i%256 == 0 {
			if err := v.await(ctx, func() bool { return unstored() < unstoredMax }); err != nil {
				return err
			}
		}
		n := w.Sequence() + 1
		err := w.Publish(n, countinghouse.Trade{
			Instrument: instruments[random.IntN(len(instruments))], ID: n, TakerSide: countinghouse.Buy,
			Price: countinghouse.MustDecimal(fmt.Sprintf("100.%02d", random.IntN(100))), Volume: 1 + random.Int64N(100),
			MakerOrderID: 1 + random.Uint64N(n), TakerOrderID: n + 1, MakerAccount: 1 + random.Uint64N(10_000), TakerAccount: 1 + random.Uint64N(10_000),
		})
		if err != nil {
			return err
		}
	}
	return v.await(ctx, func() bool { return unstored() == 0 })
}

// consume follows until it has a number of trades, and returns its position. Each cluster's must come once and in order.
func consume(ctx context.Context, o countinghouse.FollowOptions, trades int) (string, error) {
	o.Types, o.Log = []string{"trade"}, quiet
	last := map[string]uint64{}
	for t, err := range countinghouse.Follow(ctx, o) {
		if err != nil {
			return "", err
		}
		id := t.Events[0].Trade.ID
		if before, has := last[t.Cluster]; has && id != before+1 {
			return "", fmt.Errorf("the feed of %q has trade %d after %d", t.Cluster, id, before)
		}
		last[t.Cluster] = id
		trades--
		if trades == 0 {
			return t.Position, nil
		}
	}
	return "", fmt.Errorf("the feed lacks %d trades", trades)
}
