package path

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
)

// A connection is a client of one system. One goroutine may send while another receives, except through a gateway.
// Its calls fail once the context that opened it ends.
type connection struct {
	// send sends an order. The ids count from 1.
	send func(id int) error
	// receive waits for an order's last answer. A rejection is an error.
	receive func() (id int, err error)
	// drain, if set, waits until the shards have every order that was answered.
	drain   func() error
	close   func()
	roles   map[int]string // of the system's processes, by pid
	metrics map[int]string // their addresses for them, as far as they have one
	// peaks, if set, returns further figures of the time since the load began.
	peaks func(began time.Time) map[string]float64
	// held, if set, returns how long the benchmark itself has kept the client from sending. That counts for the rate, but is no wait.
	held func() time.Duration
	// counters, if set, returns further figures that only rise.
	counters func() (map[string]float64, error)
	// beside, if set, measures something else during the load. The p99 of that is the trial's figure.
	beside func() (stop func() (*measure.Histogram, error))

	sent int
}

func (c *connection) heldSoFar() time.Duration {
	if c.held == nil {
		return 0
	}
	return c.held()
}

// sendAll sends a number of orders, and waits for their answers.
func (c *connection) sendAll(orders int) (err error) {
	const window = 512
	for i := 0; i < orders+window && err == nil; i++ {
		if i < orders {
			err = c.send(i)
		}
		if i >= window && err == nil {
			_, err = c.receive()
		}
	}
	return err
}

type connector func(context.Context) (*connection, error)

// A load keeps a number of orders in flight, or offers a rate. With a rate or one order its figure is the latency,
// otherwise the rate.
type load struct {
	name   string
	unit   string // of its rate, unless that counts orders
	window int
	times  int // if not 0, it runs so many times as long
	warmUp int // if not 0, the warm-up takes so many lengths

	rate  func() int // orders a second, in place of window
	needs *trial     // must have run before rate is called
}

func (l *load) asCase() measure.Case {
	if l.window == 1 || l.rate != nil {
		return measure.Case{Name: l.name, Unit: "ns", LowerIsBetter: true}
	}
	return measure.Case{Name: l.name, Unit: cmp.Or(l.unit, "orders/s")}
}

func (l *load) measure(c *connection, length time.Duration) (s measure.Sample, err error) {
	if _, _, err := l.run(c, max(length/4, length*time.Duration(l.warmUp))); err != nil {
		return s, fmt.Errorf("warm-up: %w", err)
	}
	before, err := c.usage()
	if err != nil {
		return s, err
	}
	var stop func() (*measure.Histogram, error)
	if c.beside != nil {
		stop = c.beside()
	}
	began, heldBefore := time.Now(), c.heldSoFar()
	s, orders, err := l.run(c, length*time.Duration(max(l.times, 1)))
	if stop != nil {
		other, failed := stop()
		if err = errors.Join(err, failed); err == nil {
			s.Latency, s.Value = other, float64(other.Latency().P99)
		}
	}
	if err != nil {
		return s, err
	}
	if c.held != nil {
		s.More[results.Held] = (c.held() - heldBefore).Seconds() / time.Since(began).Seconds()
	}
	after, err := c.usage()
	for name, cost := range after.costs {
		s.More[name] = (cost - before.costs[name]) / orders
	}
	if c.peaks != nil {
		maps.Copy(s.More, c.peaks(began))
	}
	for name, count := range after.counts {
		s.More[name] = count - before.counts[name]
	}
	if commits := s.More[results.Commits]; commits > 0 {
		for _, role := range []string{"subscriber", "leader", "followers"} {
			s.More[results.PerCommit] += s.More[role+measure.PerOrder] * orders / commits
		}
	}
	return s, err
}

// run applies the load once.
func (l *load) run(c *connection, length time.Duration) (s measure.Sample, orders float64, err error) {
	if l.rate != nil {
		return l.runOpen(c, length)
	}
	latency, took, err := l.drive(c, length)
	if err != nil {
		return s, 0, err
	}
	orders = float64(latency.Latency().Samples)
	s = measure.Sample{Value: orders / took.Seconds(), Latency: latency, More: map[string]float64{}}
	if l.window == 1 {
		s.Value = float64(latency.Latency().P50)
	}
	return s, orders, nil
}

// drive sends orders for a time, at least one. It returns when all are answered and the backlog is drained.
func (l *load) drive(c *connection, length time.Duration) (latency *measure.Histogram, took time.Duration, err error) {
	latency = measure.NewHistogram()
	flying := make(map[int]time.Duration, l.window)
	start := time.Now()
	for took < length || len(flying) > 0 {
		for took < length && len(flying) < l.window {
			c.sent++
			flying[c.sent] = time.Since(start) - c.heldSoFar()
			if err := c.send(c.sent); err != nil {
				return nil, 0, err
			}
		}
		id, err := c.receive()
		if err != nil {
			return nil, 0, err
		}
		sent, ok := flying[id]
		if !ok {
			return nil, 0, fmt.Errorf("an answer to order %d, which is not in flight", id)
		}
		delete(flying, id)
		took = time.Since(start)
		latency.Record(max(0, took-c.heldSoFar()-sent))
	}
	if c.drain != nil {
		err = c.drain()
	}
	return latency, took, err
}
