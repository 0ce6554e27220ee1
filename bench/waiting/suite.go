// Package waiting measures two kinds of waiting: what processes cost while no orders come, and how long orders wait during a
// planned handover. All processes have their default settings.
package waiting

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/bench/measure"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

const (
	settleTime = 20 * time.Second // for new members to zero-fill their next log segment
	idleTime   = 15 * time.Second
	rounds     = 10  // of a second each
	rate       = 500 // orders a second
)

// Suite returns the suite.
func Suite() measure.Suite {
	return measure.Suite{Name: "waiting", About: "processor time of idle processes, and the longest wait of an order during a handover", Run: run}
}

func run(ctx context.Context, b *measure.Bench) error {
	if b.Quick {
		return nil
	}
	on := func(exchanges int, do func(*world, context.Context) (measure.Sample, error)) func(context.Context) (measure.Sample, error) {
		return func(ctx context.Context) (measure.Sample, error) {
			dir, remove, err := b.Dir()
			if err != nil {
				return measure.Sample{}, err
			}
			defer remove()
			w := new(world)
			defer w.close()
			if err := w.start(ctx, dir, exchanges); err != nil {
				return measure.Sample{}, err
			}
			return do(w, ctx)
		}
	}
	err := b.Compare(ctx, measure.Case{Name: "idle: the busiest process", Unit: "millicores", LowerIsBetter: true},
		measure.Contestant{System: "shard of three, two exchanges", Ours: true, Run: on(2, (*world).idle)},
		measure.Contestant{System: "with one exchange (part)", Run: on(1, (*world).idle)},
	)
	if err != nil {
		return err
	}
	waits := func(handover, durable bool) func(context.Context) (measure.Sample, error) {
		return on(2, func(w *world, ctx context.Context) (measure.Sample, error) {
			return w.longestWaits(ctx, handover, durable)
		})
	}
	const quorum = "on two of three members"
	return b.Compare(ctx, measure.Case{Name: fmt.Sprintf("%d orders/s: longest wait in a second, p50 of %d", rate, rounds), Unit: "ns", LowerIsBetter: true},
		measure.Contestant{System: "a handover", Ours: true, Run: waits(true, false)},
		measure.Contestant{System: "a handover, durable orders", Ours: true, Durable: quorum, Run: waits(true, true)},
		measure.Contestant{System: "none, durable orders (floor)", Durable: quorum, Run: waits(false, true)},
	)
}

func (w *world) idle(ctx context.Context) (measure.Sample, error) {
	s := measure.Sample{More: map[string]float64{}}
	pids, err := w.processes(ctx)
	read := func(sign float64) {
		for name, pid := range pids {
			used, failed := measure.ProcessorTime(pid)
			err = errors.Join(err, failed)
			s.More[name] += sign * 1000 * float64(used) / float64(idleTime)
		}
	}
	sleep.For(ctx, settleTime)
	read(-1)
	sleep.For(ctx, idleTime)
	read(1)
	for _, millicores := range s.More {
		s.Value = max(s.Value, millicores)
	}
	return s, errors.Join(err, ctx.Err())
}

func (w *world) longestWaits(ctx context.Context, handover, durable bool) (measure.Sample, error) {
	longest := measure.NewHistogram()
	for range rounds {
		d, err := w.round(ctx, handover, durable)
		if err != nil {
			return measure.Sample{}, err
		}
		longest.Record(d)
	}
	return measure.Sample{Value: float64(longest.Latency().P50), Latency: longest}, nil
}

// round sends orders to both exchanges for a second. It returns the longest time from an order's due time to its
// response. A rejection is an error.
func (w *world) round(ctx context.Context, handover, durable bool) (longest time.Duration, err error) {
	active, err := w.Active(ctx)
	if err != nil {
		return 0, err
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var mu sync.Mutex
	var calls errgroup.Group
	clock := measure.Schedule{Start: time.Now(), PerSecond: rate}
	for i := range rate {
		time.Sleep(-clock.Late(i))
		if handover && i == rate/2 {
			calls.Go(func() error {
				_, err := pb.NewPairClient(w.Conns[active]).Handover(ctx, &pb.HandoverRequest{})
				return err
			})
		}
		calls.Go(func() error {
			got, err := pb.NewOrderEntryClient(w.Conns[i%2]).Submit(ctx, &pb.SubmitRequest{
				Instrument: "IF2501", Account: account, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3600.0", Volume: 1,
				TimeInForce: pb.TimeInForce_TIME_IN_FORCE_IOC, Durable: durable,
			})
			if got.GetRejectReason() != "" {
				return fmt.Errorf("an order was refused: %s", got.Message)
			}
			mu.Lock()
			defer mu.Unlock()
			longest = max(longest, clock.Late(i))
			return err
		})
	}
	err = calls.Wait()
	return longest, err
}
