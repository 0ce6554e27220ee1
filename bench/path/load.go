package path

import (
	"fmt"
	"os"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// A connection is a client of one system. One goroutine uses it. Its calls fail once the context that opened it ends.
type connection struct {
	// send sends an order. The ids count from 1.
	send func(id int) error
	// receive waits for an order's last answer. A rejection is an error.
	receive func() (id int, err error)
	// drain, if set, waits until the shards have every order that was answered.
	drain func() error
	close func()
	roles map[int]string // of the system's processes, by pid

	sent int
}

// A load keeps a number of orders in flight. With one order its figure is the latency, otherwise the rate.
type load struct {
	name      string
	window    int
	sustained bool // it runs twice as long, and the time to drain the backlog counts
}

func (l *load) asCase() measure.Case {
	if l.window == 1 {
		return measure.Case{Name: l.name, Unit: "ns", LowerIsBetter: true}
	}
	return measure.Case{Name: l.name, Unit: "orders/s"}
}

func (l *load) measure(c *connection, length time.Duration) (s measure.Sample, err error) {
	switch {
	case l.window == 1:
		length /= 2
	case l.sustained:
		length *= 2
	}
	if _, _, err := l.drive(c, length/4); err != nil {
		return s, fmt.Errorf("warm-up: %w", err)
	}
	before, err := c.processorTimes()
	if err != nil {
		return s, err
	}
	latency, took, err := l.drive(c, length)
	if err != nil {
		return s, err
	}
	after, err := c.processorTimes()
	orders := float64(latency.Latency().Samples)
	s = measure.Sample{Value: orders / took.Seconds(), Latency: latency, More: map[string]float64{}}
	if l.window == 1 {
		s.Value = float64(latency.Latency().P50)
	}
	for role := range after {
		s.More[role+measure.PerOrder] = float64((after[role] - before[role]).Microseconds()) / orders
	}
	return s, err
}

// drive sends orders for a time, at least one. It returns when all are answered and the backlog is drained.
func (l *load) drive(c *connection, length time.Duration) (latency *measure.Histogram, took time.Duration, err error) {
	latency = measure.NewHistogram()
	flying := make(map[int]time.Duration, l.window)
	start := time.Now()
	for took < length || len(flying) > 0 {
		for took < length && len(flying) < l.window {
			c.sent++
			flying[c.sent] = time.Since(start)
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
		latency.Record(took - sent)
	}
	if c.drain != nil {
		err = c.drain()
	}
	if l.sustained {
		took = time.Since(start)
	}
	return latency, took, err
}

// processorTimes returns what the processes have used so far, by role.
func (c *connection) processorTimes() (map[string]time.Duration, error) {
	own, err := measure.ProcessorTime(os.Getpid())
	times := map[string]time.Duration{"client": own}
	for pid, role := range c.roles {
		used, err := measure.ProcessorTime(pid)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", role, err)
		}
		times[role] += used
	}
	return times, err
}
