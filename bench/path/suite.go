package path

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// Suite returns the suite "path".
func Suite() measure.Suite {
	return measure.Suite{
		Name:  "path",
		About: "orders from a client to the disks, with real processes, three members a shard and default settings",
		Run: func(ctx context.Context, b *measure.Bench) error {
			if b.Quick {
				return run(ctx, b, time.Second, layout{1000, 4})
			}
			return run(ctx, b, 2*time.Second, layout{1000, 4}, layout{10_000, 4})
		},
	}
}

var (
	storedRate     = &load{name: "orders until their shards have them, 256 in flight", window: 256, sustained: true}
	durableRate    = &load{name: "durable orders, 256 in flight", window: 256}
	durableLatency = &load{name: "durable orders, one at a time: latency, p50", window: 1}
	reportLatency  = &load{name: "order to final report, one at a time: latency, p50", window: 1}
	reportRate     = &load{name: "order to final report, 64 in flight", window: 64}

	// loads in the order of the tables.
	loads = []*load{storedRate, durableRate, durableLatency, reportLatency, reportRate}
)

// A rig is a set of processes. Each run starts it afresh, and measures its trials in order.
type rig struct {
	start  func(ctx context.Context, dir string) error
	stop   func() // also after start has failed
	trials []*trial
}

// A trial is one system under one load.
type trial struct {
	who     measure.Contestant
	load    *load
	connect connector
	samples []measure.Sample
}

func trials(who measure.Contestant, connect connector, under ...*load) (all []*trial) {
	for _, l := range under {
		all = append(all, &trial{who: who, load: l, connect: connect})
	}
	return all
}

const quorum = "on the disks of two of three members"

// smallest is the layout that all others are compared with.
var smallest = layout{1, 1}

func venueRig(l layout) *rig {
	v := &venue{layout: l}
	who := measure.Contestant{System: l.String(), Ours: true, Durable: quorum, Note: "one gRPC session; buys and sells of one lot at one price, in random instruments"}
	r := &rig{v.start, v.stop, slices.Concat(
		trials(who, v.session(v.crossing, true), durableRate),
		trials(who, v.session(v.crossing, false), storedRate),
		trials(who, v.session(v.crossing, true), durableLatency),
	)}
	if l == smallest {
		floor := measure.Contestant{System: "bare append (floor)", Durable: quorum, Note: "one record, from the client straight to the same shard"}
		r.trials = append(r.trials, trials(floor, v.bareAppend, durableLatency)...)
	}
	return r
}

func gatewayRig() *rig {
	const note = "an IOC order that matches nothing, until the second of its two reports; --client-rate and --client-calls-max are raised"
	v := &venue{layout: smallest}
	all := slices.Concat(
		trials(measure.Contestant{System: "FIX", Ours: true, Durable: quorum, Note: note}, v.throughGateway(overFIX, false), reportLatency, reportRate),
		trials(measure.Contestant{System: "gRPC (part)", Durable: quorum, Note: "the same order as a durable one in a session, while no gateway runs"},
			v.session(v.unmatched, true), reportLatency, reportRate),
		trials(measure.Contestant{System: "futures API", Ours: true, Durable: quorum, Note: note}, v.throughGateway(overFutures, false), reportLatency, reportRate),
		trials(measure.Contestant{System: "quickfixgo echo (floor)", Note: "an acceptor in the client's process that answers each order at once with one report"},
			overEcho, reportLatency, reportRate),
	)
	// The machine's speed drifts, so the trials of one load follow each other.
	slices.SortStableFunc(all, func(a, b *trial) int { return a.load.window - b.load.window })
	return &rig{v.start, v.stop, all}
}

var natsPeer = measure.Contestant{System: "NATS JetStream R3", Durable: quorum, Note: "sync_interval: always; one message of 128 bytes an order, published to the stream's leader"}

func natsRig() *rig {
	n := new(natsCluster)
	return &rig{n.start, n.stop, trials(natsPeer, n.connect, durableRate, durableLatency)}
}

func run(ctx context.Context, b *measure.Bench, length time.Duration, larger ...layout) error {
	rigs := []*rig{venueRig(smallest)}
	for _, l := range larger {
		rigs = append(rigs, venueRig(l))
	}
	return runRigs(ctx, b, length, append(rigs, natsRig(), gatewayRig()), slices.Clone(loads))
}

// choose drops the trials that are neither wanted nor needed, and returns the others.
func choose(b *measure.Bench, rigs []*rig) (all []*trial) {
	keep := map[*trial]bool{}
	for _, r := range rigs {
		for _, t := range r.trials {
			if b.Wants(t.load.asCase(), t.who) {
				keep[t], keep[t.load.needs] = true, true
			}
		}
	}
	for _, r := range rigs {
		r.trials = slices.DeleteFunc(r.trials, func(t *trial) bool { return !keep[t] })
		all = append(all, r.trials...)
	}
	return all
}

// runRigs measures the rigs in turns, so that a slow minute of the machine does not fall on one of them alone. The
// tables begin with the given loads.
func runRigs(ctx context.Context, b *measure.Bench, length time.Duration, rigs []*rig, loads []*load) error {
	all := choose(b, rigs)
	for _, t := range all {
		if !slices.Contains(loads, t.load) {
			loads = append(loads, t.load)
		}
	}
	for range max(b.Runs, 1) {
		for _, r := range rigs {
			if err := r.run(ctx, b, length); err != nil {
				return err
			}
		}
	}
	for _, l := range loads {
		for _, t := range all {
			if t.load == l {
				b.Add(l.asCase(), t.who, t.samples)
			}
		}
	}
	return nil
}

func (r *rig) run(ctx context.Context, b *measure.Bench, length time.Duration) error {
	if len(r.trials) == 0 {
		return nil
	}
	dir, remove, err := b.Dir()
	if err != nil {
		return err
	}
	defer remove()
	defer r.stop()
	if err := errors.Join(measure.Settle(dir), r.start(ctx, dir)); err != nil {
		return fmt.Errorf("%s: %w", r.trials[0].who.System, err)
	}
	for _, t := range r.trials {
		b.Announce(t.load.asCase(), t.who, len(t.samples))
		if err := t.run(ctx, length); err != nil {
			return fmt.Errorf("%s: %s: %w", t.load.name, t.who.System, err)
		}
	}
	return nil
}

// trialMax ends a trial whose answers do not come.
const trialMax = 2 * time.Minute

func (t *trial) run(ctx context.Context, length time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, trialMax+2*length*time.Duration(t.load.times))
	defer cancel()
	c, err := t.connect(ctx)
	if err != nil {
		return err
	}
	defer c.close()
	return profile(t.load.name+" "+t.who.System, c.roles, func() error {
		sample, err := t.load.measure(c, length)
		t.samples = append(t.samples, sample)
		return errors.Join(err, ctx.Err())
	})
}
