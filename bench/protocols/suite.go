package protocols

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/bench/measure"
)

// Suite returns the suite "protocols".
func Suite() measure.Suite {
	return measure.Suite{
		Name:  "protocols",
		About: "the time from an order to the report that it was taken, over FIX, WebSocket and gRPC, through a gateway",
		Run:   run,
	}
}

const (
	perSecond  = 1000 // orders, at the fixed rate
	unreported = 64   // maximum orders without a report, at full speed
	senders    = 64   // concurrent requests; over HTTP each waits for its response
	reportMax  = 30 * time.Second
)

func run(ctx context.Context, b *measure.Bench) error {
	seconds := 5.0
	if b.Quick {
		seconds = 2
	}
	return runFor(ctx, b, seconds)
}

func runFor(ctx context.Context, b *measure.Bench, seconds float64) error {
	for _, c := range []struct {
		measure.Case
		load load
	}{
		{measure.Case{Name: fmt.Sprintf("%s orders/s: latency, p50", measure.Number(perSecond)), Unit: "ns", LowerIsBetter: true}, atRate(seconds)},
		{measure.Case{Name: fmt.Sprintf("%d orders without a report", unreported), Unit: "orders/s"}, saturated(seconds)},
	} {
		with := func(open opener) func(context.Context) (measure.Sample, error) {
			return func(ctx context.Context) (measure.Sample, error) { return c.load.run(ctx, b, open) }
		}
		err := b.Compare(ctx, c.Case,
			measure.Contestant{System: "FIX", Ours: true, Durable: "reported once on the disk of the shard's only member", Run: with(overFIX)},
			measure.Contestant{System: "quickfixgo, empty answer (floor)", Note: "an acceptor that answers each order at once with the same report", Run: with(overEcho)},
			measure.Contestant{System: "REST and WebSocket", Note: "in the shape of a futures API; reported before it is durable", Run: with(overFutures)},
			measure.Contestant{System: "gRPC", Note: "a session and a drop copy, without a gateway; reported before it is durable", Run: with(overGRPC)},
		)
		if err != nil {
			return err
		}
	}
	return nil
}

// connection is a client connection over one protocol.
type connection struct {
	// send sends an order with a number, from any goroutine.
	send  func(ctx context.Context, id int) error
	close func() error
}

// opener opens a connection. reported is called with the number of each order whose report has arrived.
type opener func(ctx context.Context, dir string, reported func(id int)) (*connection, error)

// load sends orders. It returns when all reports have come.
type load func(ctx context.Context, send func(ctx context.Context, id int) error, reports <-chan int) (measure.Sample, error)

func (l load) run(ctx context.Context, b *measure.Bench, open opener) (measure.Sample, error) {
	dir, remove, err := b.Dir()
	if err != nil {
		return measure.Sample{}, err
	}
	defer remove()
	reports := make(chan int, 1<<16)
	d, err := open(ctx, dir, func(id int) { reports <- id })
	if err != nil {
		return measure.Sample{}, err
	}
	sample, err := l(ctx, d.send, reports)
	return sample, errors.Join(err, d.close())
}

var errNoReport = errors.New("no report came")

// next waits for the next report, and returns its order's number.
func next(ctx context.Context, reports <-chan int) (int, error) {
	late := time.NewTimer(reportMax)
	defer late.Stop()
	select {
	case id := <-reports:
		return id, nil
	case <-late.C:
		return 0, errNoReport
	case <-ctx.Done():
		return 0, ctx.Err()
	}
}

// first is the number of the first measured order. Earlier ones are the warm-up.
const first = 200

func warmUp(ctx context.Context, send func(context.Context, int) error, reports <-chan int) error {
	for id := 1; id < first; id++ {
		if err := send(ctx, id); err != nil {
			return err
		}
		if _, err := next(ctx, reports); err != nil {
			return err
		}
	}
	return nil
}

func atRate(seconds float64) load {
	return func(ctx context.Context, send func(context.Context, int) error, reports <-chan int) (measure.Sample, error) {
		if err := warmUp(ctx, send, reports); err != nil {
			return measure.Sample{}, err
		}
		n := int(perSecond * seconds)
		due, h := make(chan int, n), measure.NewHistogram()
		clock := measure.Schedule{Start: time.Now(), PerSecond: perSecond}
		all, ctx := errgroup.WithContext(ctx)
		for range senders {
			all.Go(func() error {
				for i := range due {
					if err := send(ctx, first+i); err != nil {
						return err
					}
				}
				return nil
			})
		}
		all.Go(func() error {
			for range n {
				id, err := next(ctx, reports)
				if err != nil {
					return err
				}
				h.Record(clock.Late(id - first))
			}
			return nil
		})
		err := measure.OnThread(func() error {
			for i := range n {
				clock.AwaitKindly(i)
				due <- i
			}
			return nil
		})
		close(due)
		if err := errors.Join(err, all.Wait()); err != nil {
			return measure.Sample{}, err
		}
		return measure.Sample{Value: float64(h.Latency().P50), Latency: h}, nil
	}
}

func saturated(seconds float64) load {
	return func(ctx context.Context, send func(context.Context, int) error, reports <-chan int) (measure.Sample, error) {
		if err := warmUp(ctx, send, reports); err != nil {
			return measure.Sample{}, err
		}
		const most = 1 << 20
		sent := make([]atomic.Int64, most) // nanoseconds after start
		places, start, h := make(chan struct{}, unreported), time.Now(), measure.NewHistogram()
		var last atomic.Int64
		all, ctx := errgroup.WithContext(ctx)
		finished := make(chan struct{})
		var sending errgroup.Group
		for range senders {
			sending.Go(func() error {
				for time.Since(start).Seconds() < seconds {
					select {
					case places <- struct{}{}:
					case <-ctx.Done():
						return ctx.Err()
					}
					i := int(last.Add(1)) - 1
					if i >= most {
						return fmt.Errorf("more than %d orders", most)
					}
					sent[i].Store(int64(time.Since(start)))
					if err := send(ctx, first+i); err != nil {
						return err
					}
				}
				return nil
			})
		}
		all.Go(func() error {
			defer close(finished)
			return sending.Wait()
		})
		var took time.Duration
		all.Go(func() error {
			for n, sending := int64(0), true; sending || n < last.Load(); {
				select {
				case <-finished:
					sending = false
					finished = nil
					continue
				case id := <-reports:
					h.Record(time.Since(start) - time.Duration(sent[id-first].Load()))
					n++
					<-places
				case <-time.After(reportMax):
					return errNoReport
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			took = time.Since(start)
			return nil
		})
		if err := all.Wait(); err != nil {
			return measure.Sample{}, err
		}
		return measure.Sample{Value: float64(h.Latency().Samples) / took.Seconds(), Latency: h}, nil
	}
}
