package orders

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/localcluster"
)

// compareStandby measures what a second exchange and checkpoints cost the orders.
func compareStandby(ctx context.Context, b *measure.Bench, rate int, seconds float64) error {
	f, err := drawFlow(3, 10_000, int(float64(rate)*seconds)+warmCalls)
	if err != nil {
		return fmt.Errorf("draw the flow: %w", err)
	}
	load := unaryAtRate(translate(f.measured), rate, callSizes{seconds: seconds})
	c := measure.Case{Name: fmt.Sprintf("gRPC, processes and a shard, %s orders/s: latency, p50", measure.Number(float64(rate))), Unit: "ns", LowerIsBetter: true}
	return b.Compare(ctx, c,
		measure.Contestant{System: "exchange with a standby", Ours: true, Note: "which shares the machine; both write a checkpoint each second", Run: runService(b, f, serveProcesses(ctx, true), load)},
		measure.Contestant{System: "exchange alone (part)", Note: "no checkpoints", Run: runService(b, f, serveProcesses(ctx, false), load)},
	)
}

// serveProcesses returns an opener that starts a single-member shard and one or two exchanges, each in its own process.
func serveProcesses(ctx context.Context, standby bool) serviceOpener {
	return func(f *flow, dir string) (*service, error) {
		v, err := child.Venue(ctx, dir, 1)
		if err != nil {
			return nil, err
		}
		active, err := f.serveOn(ctx, v, standby)
		if err != nil {
			v.Close()
			return nil, err
		}
		return &service{entry: pb.NewOrderEntryClient(v.Conns[active]), close: func() error { v.Close(); return nil }}, nil
	}
}

func (f *flow) serveOn(ctx context.Context, v *localcluster.Venue, standby bool) (active int, err error) {
	set, err := order.DefaultSet()
	if err != nil {
		return 0, err
	}
	if err := f.warmUp(ctx, exchange.Config{Shards: v.Map(), Instruments: set, OutboxDir: v.Outboxes[0], Init: true}); err != nil {
		return 0, err
	}
	every := "-1s"
	if standby {
		every = "1s"
	}
	program, err := child.Command("exchange")
	if err != nil {
		return 0, err
	}
	if err := v.RunExchanges(program, standby, "--checkpoint-every", every); err != nil {
		return 0, err
	}
	return v.Active(ctx)
}

// warmUp opens the accounts and sends the warm-up requests.
func (f *flow) warmUp(ctx context.Context, config exchange.Config) error {
	x, err := exchange.Open(ctx, config)
	if err != nil {
		return err
	}
	router := x.Router()
	for id := uint64(1); id <= uint64(f.accounts) && err == nil; id++ {
		if r := router.OpenAccount(id); r.Reason != risk.OK {
			err = fmt.Errorf("account %d: %s", id, r.Reason)
		} else if r := router.Deposit(id, deposit, 0); r.Reason != risk.OK {
			err = fmt.Errorf("deposit to account %d: %s", id, r.Reason)
		}
	}
	var s sender
	for i := range f.warm {
		s.send(&f.warm[i], router)
	}
	_, closeErr := x.Close()
	return errors.Join(err, closeErr)
}
