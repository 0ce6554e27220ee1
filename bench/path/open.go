package path

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

// flyingMax keeps an overloaded system from rejecting orders. Further ones wait in the client, and that time counts.
const flyingMax = 8192

// offered is what an open loop has measured.
type offered struct {
	all     *measure.Histogram
	windows []*measure.Histogram // by when the orders were due
}

// offer sends orders at a fixed rate, whether or not earlier ones are answered. An order's time counts from when it was
// due, or from the end of the client's sleep if that was later. A system that falls behind gets twice the time.
func offer(c *connection, perSecond int, length time.Duration, windows int) (offered, error) {
	o := offered{all: measure.NewHistogram()}
	for range windows {
		o.windows = append(o.windows, measure.NewHistogram())
	}
	began := make([]atomic.Int64, max(windows, int(length.Seconds()*float64(perSecond))))
	schedule, first := measure.Schedule{Start: time.Now(), PerSecond: perSecond}, c.sent+1
	flying, failed := make(chan struct{}, flyingMax), make(chan struct{})
	defer close(failed)
	var sendErr error
	go func() {
		defer close(flying)
		var woke time.Duration
		for i := 0; i < len(began) && (i == 0 || time.Since(schedule.Start) < 2*length); i++ {
			if late := schedule.Late(i); late < 0 {
				time.Sleep(-late)
				woke = time.Since(schedule.Start)
			}
			began[i].Store(int64(max(schedule.Due(i), woke)))
			if sendErr = c.send(first + i); sendErr != nil {
				return
			}
			select {
			case flying <- struct{}{}:
			case <-failed:
				return
			}
		}
	}()
	for range flying {
		id, err := c.receive()
		if err != nil {
			return o, err
		}
		i := id - first
		if i < 0 || i >= len(began) {
			return o, fmt.Errorf("an answer to order %d, which is not in flight", id)
		}
		took := time.Since(schedule.Start) - time.Duration(began[i].Load())
		o.all.Record(took)
		o.windows[i*windows/len(began)].Record(took)
		c.sent++
	}
	return o, sendErr
}

// series returns the latency of each window, up to the last in which orders were sent.
func (o offered) series() (all []measure.Latency) {
	for _, w := range o.windows {
		if l := w.Latency(); l != nil {
			all = append(all, *l)
		}
	}
	return all
}

// spread divides the worst window's p99 by the median window's.
func spread(series []measure.Latency) float64 {
	sorted := slices.SortedFunc(slices.Values(series), func(a, b measure.Latency) int { return cmp.Compare(a.P99, b.P99) })
	return float64(sorted[len(sorted)-1].P99) / float64(sorted[(len(sorted)-1)/2].P99)
}

// runOpen is run for a load with a rate.
func (l *load) runOpen(c *connection, length time.Duration) (s measure.Sample, orders float64, err error) {
	rate, windows, began := l.rate(), max(l.windows, 1), time.Now()
	var plain offered
	var plainErr error
	var beside sync.WaitGroup
	if c.plain != nil {
		rate /= 2
		beside.Go(func() { plain, plainErr = offer(c.plain, rate, length, windows) })
	}
	o, err := offer(c, rate, length, windows)
	if beside.Wait(); err != nil || plainErr != nil {
		return s, 0, errors.Join(err, plainErr)
	}
	s = measure.Sample{Value: float64(o.all.Latency().P50), Latency: o.all, More: map[string]float64{results.Offered: float64(l.rate())}}
	orders = float64(o.all.Latency().Samples)
	if l.windows > 0 {
		s.Windows = map[string][]measure.Latency{results.Durable: o.series()}
		if c.plain != nil {
			s.Windows[results.Plain] = plain.series()
			orders += float64(plain.all.Latency().Samples)
		}
		for kind, series := range s.Windows {
			s.More[kind+results.Spread] = spread(series)
		}
		s.More[results.WindowSeconds] = length.Seconds() / float64(windows)
	}
	s.More[results.Answered] = orders / time.Since(began).Seconds()
	if c.drain != nil {
		err = c.drain()
	}
	return s, orders, err
}
