package ingest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/orders"
	"github.com/countinghouse/countinghouse/record"
)

// Suite returns the suite "ingest".
func Suite() measure.Suite {
	return measure.Suite{
		Name:  "ingest",
		About: "records/s acknowledged as durable on 3 replicas, one machine and disk; latency of a batch from hand-over to acknowledgement; GOMAXPROCS is two above the cores",
		// Raise GOMAXPROCS for every system, as package node does. It helps those that block on file writes.
		MoreProcessors: 2,
		Run:            run,
	}
}

// systems in the order of the tables.
var systems = []system{floor, overGRPC, inProcess, raftOnBolt, raftOnWAL, boatOnTan, jetStream, etcdKV}

const (
	// By the end of the warm-up, tables are being written. With large batches it takes longer until heaps stop growing
	// and logs reuse their files.
	warmTime        = 1500 * time.Millisecond
	warmTimeLarge   = 7500 * time.Millisecond
	largeRecords    = 1000
	warmTimeFast    = 750 * time.Millisecond
	measureTime     = 2 * time.Second
	measureTimeFast = 1500 * time.Millisecond

	// Each of the three replicas writes every record once or twice. At a million records a second, another system
	// writes up to 8 GB a run. Only the floor, which overwrites its files, comes near this bound.
	bytesMax = 16 << 30
)

type shape struct{ records, window, shards int }

func (s shape) String() string {
	name := fmt.Sprintf("batch %d, %d in flight, %d shard", s.records, s.window, s.shards)
	if s.shards > 1 {
		name += "s"
	}
	return name
}

var (
	quickShapes = []shape{{1000, 8, 1}, {100, 1, 1}}
	fullShapes  = []shape{
		{1, 1, 1}, {1, 8, 1}, {100, 1, 1}, {100, 8, 1}, {1000, 1, 1}, {1000, 8, 1},
		// More shards make a difference only with enough records in flight.
		{100, 8, 4}, {1000, 8, 4},
	}
)

func run(ctx context.Context, b *measure.Bench) error {
	shapes, warm, t := fullShapes, warmTime, measureTime
	if b.Quick {
		shapes, warm, t = quickShapes, warmTimeFast, measureTimeFast
	}
	for _, s := range shapes {
		l := load{
			shards: s.shards, window: s.window, records: s.records,
			warmBatches: math.MaxInt, warmTime: warm, measureTime: t, bytesMax: bytesMax,
		}
		if s.records >= largeRecords && !b.Quick {
			l.warmTime = warmTimeLarge
		}
		var contestants []measure.Contestant
		for _, sys := range systems {
			contestants = append(contestants, contestant(b, sys, l))
		}
		if err := b.Compare(ctx, measure.Case{Name: s.String(), Unit: "records/s"}, contestants...); err != nil {
			return err
		}
	}
	return nil
}

func contestant(b *measure.Bench, sys system, l load) measure.Contestant {
	return measure.Contestant{
		System: sys.name, Ours: sys.ours, Durable: sys.durable, Note: sys.note,
		Run: func(ctx context.Context) (measure.Sample, error) {
			dir, remove, err := b.Dir()
			if err != nil {
				return measure.Sample{}, err
			}
			defer remove()
			r, err := runOnce(ctx, sys, dir, l)
			if err != nil {
				return measure.Sample{}, err
			}
			return measure.Sample{Value: r.perSecond(), Latency: r.latency, More: r.more()}, nil
		},
	}
}

// runOnce opens a cluster, drives it and closes it.
func runOnce(ctx context.Context, sys system, dir string, l load) (result, error) {
	batch, err := makeBatch(l.records)
	if err != nil {
		return result{}, err
	}
	if err := measure.Settle(dir); err != nil {
		return result{}, err
	}
	c, err := sys.open(ctx, dir, l.shards)
	if err != nil {
		return result{}, err
	}
	r, err := drive(ctx, c, batch, l)
	return r, errors.Join(err, c.Close())
}

// makeBatch returns records of an order flow, one after another.
func makeBatch(n int) ([]byte, error) {
	rs, err := orders.Records(n)
	return record.SliceBytes(rs), err
}
