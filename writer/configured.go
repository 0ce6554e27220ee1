//go:build linux

package writer

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	// shardWait is how long the shard of a new instrument may hold up a start.
	shardWait = 2 * time.Second
	// relistEvery is how often skipped instruments are tried again. Their shard may have come.
	relistEvery = 2 * time.Second
)

// InstrumentError says why an instrument of the options is not listed as they give it.
type InstrumentError struct {
	Pairs []Pair // all that the options say about the instrument
	cause error
}

func (e InstrumentError) Error() string { return e.cause.Error() }
func (e InstrumentError) Unwrap() error { return e.cause }

// checkPairs returns the first fault that shows without storage.
func (o *Options) checkPairs() error {
	for _, p := range o.Pairs {
		if _, err := p.check(byOptions); err != nil {
			return InstrumentError{[]Pair{p}, err}
		}
	}
	return nil
}

// listAtStart lists the instruments of the options. In a cluster that is not in use yet, any fault ends the start.
func (w *Writer) listAtStart(ctx context.Context, o *Options) error {
	w.log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	isInUse := w.sequence > 0 || len(w.streams) > 0
	if isInUse && o.SkipFaultyInstruments {
		w.skipped = w.listEach(ctx, o.Pairs)
	} else {
		if err := o.checkPairs(); err != nil {
			return err
		}
		if err := w.listAll(ctx, o.Pairs, byOptions); err != nil {
			return err
		}
	}
	w.logDepartures(o.Pairs)
	return w.WaitDurable(ctx)
}

// logDepartures logs each instrument that is not as the options give it.
func (w *Writer) logDepartures(pairs []Pair) {
	isSkipped := make(map[string]bool)
	for _, fault := range w.skipped {
		name := fault.Pairs[0].Instrument
		isSkipped[name] = true
		w.log.Error("a faulty instrument is skipped; if it was listed before, it keeps its terms", "instrument", name, "error", fault)
	}
	for _, p := range pairs {
		switch s := w.streams[p.Instrument]; {
		case isSkipped[p.Instrument]:
		case s == nil:
			w.log.Info("the engine's delisting stays in force", "instrument", p.Instrument)
		case s.tick.Cmp(p.Tick) != 0:
			w.log.Info("the engine's change of a tick stays in force", "instrument", p.Instrument, "tick", s.tick.String(), "configured", p.Tick.String())
		}
	}
}

// listEach lists the instruments that have no fault, and returns the others.
func (w *Writer) listEach(ctx context.Context, pairs []Pair) (skipped []InstrumentError) {
	var sound []Pair
	asked := make(map[string]error)
	for _, same := range byInstrument(pairs) {
		changes, err := w.changesBy(same, byOptions)
		if err == nil && len(changes) > 0 {
			err = w.vet(ctx, changes[0], asked)
		}
		if err != nil {
			skipped = append(skipped, InstrumentError{same, err})
		} else if len(changes) > 0 {
			sound = append(sound, same...)
		}
	}
	refusal := w.listAll(ctx, sound, byOptions)
	if refusal == nil {
		return skipped
	}
	ctx, cancel := context.WithTimeout(ctx, shardWait)
	defer cancel()
	for _, same := range byInstrument(sound) { // find those that a shard refuses
		err := refusal
		if ctx.Err() == nil {
			err = w.listAll(ctx, same, byOptions)
		}
		if err != nil {
			skipped = append(skipped, InstrumentError{same, err})
		}
	}
	return skipped
}

// byInstrument groups the pairs that name the same instrument, and keeps their order.
func byInstrument(pairs []Pair) (groups [][]Pair) {
	index := make(map[string]int)
	for _, p := range pairs {
		i, seen := index[p.Instrument]
		if !seen {
			i = len(groups)
			index[p.Instrument] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], p)
	}
	return groups
}

// vet returns an error if the listing of one instrument would fail, or wait long. asked keeps the answers of shards.
func (w *Writer) vet(ctx context.Context, c *change, asked map[string]error) error {
	if !c.fresh {
		return nil
	}
	shard, err := w.shardFor(c.to.name)
	if err != nil {
		return err
	}
	if _, known := asked[shard.Name]; !known {
		ctx, cancel := context.WithTimeout(ctx, shardWait)
		defer cancel()
		asked[shard.Name] = w.recorder.Client().Writable(ctx, *shard)
	}
	if err := asked[shard.Name]; err != nil {
		return fmt.Errorf("instrument %s waits for shard %s: %w", c.to.name, shard.Name, err)
	}
	return nil
}

// relist tries the skipped instruments again, until none is left or the writer stops. Only it changes skipped.
func (w *Writer) relist() {
	ctx, cancel := w.untilStopped()
	defer cancel()
	for len(w.skipped) > 0 && sleep.For(ctx, relistEvery) {
		var pairs []Pair
		for _, fault := range w.skipped {
			pairs = append(pairs, fault.Pairs...)
		}
		left := w.listEach(ctx, pairs)
		if listed := len(w.skipped) - len(left); listed > 0 {
			w.log.Info("skipped instruments are listed now", "listed", listed, "left", len(left))
		}
		w.mu.Lock()
		w.skipped = left
		w.mu.Unlock()
	}
}

// InstrumentFaults returns an InstrumentError for each instrument of the options that is skipped.
func (w *Writer) InstrumentFaults() (faults []error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, fault := range w.skipped {
		faults = append(faults, fault)
	}
	return faults
}
