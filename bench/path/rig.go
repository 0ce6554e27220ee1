package path

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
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

// halfRate returns half of the rate that the trial measured last.
func (t *trial) halfRate() int { return int(t.samples[len(t.samples)-1].Value/2) + 1 }

const quorum = "on the disks of two of three members"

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

// runRigs measures the rigs in turns, so that a slow minute of the machine does not fall on one of them alone.
func runRigs(ctx context.Context, b *measure.Bench, length time.Duration, rigs []*rig) error {
	all := choose(b, rigs)
	var loads []*load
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
