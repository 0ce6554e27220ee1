package orders

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/bench/child"
	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/lab/localcluster"
	"github.com/countinghouse/countinghouse/record"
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
		command, err := child.Command("node")
		if err != nil {
			return nil, err
		}
		set, err := order.DefaultSet()
		if err != nil {
			return nil, err
		}
		names := []string{record.AccountStream}
		for i := range set.Instruments {
			names = append(names, set.Instruments[i].Symbol.String())
		}
		c, err := localcluster.Start(ctx, localcluster.Options{
			Cluster: "bench", Dir: dir, Command: command, Shards: []localcluster.Shard{{Name: "s1", Instruments: names, Replicas: 1}},
		})
		if err != nil {
			return nil, err
		}
		s, err := f.serveOn(ctx, c, set, dir, standby)
		if err != nil {
			c.Close()
			return nil, err
		}
		return s, nil
	}
}

func (f *flow) serveOn(ctx context.Context, c *localcluster.Cluster, set order.Set, dir string, standby bool) (*service, error) {
	if err := c.AwaitLeaders(ctx); err != nil {
		return nil, err
	}
	shards, err := c.WriteMap()
	if err != nil {
		return nil, err
	}
	outboxes := [2]string{filepath.Join(dir, "outbox")}
	if err := f.warmUp(ctx, exchange.Config{Shards: c.Map(), Instruments: set, OutboxDir: outboxes[0], Init: true}); err != nil {
		return nil, err
	}
	every := "-1s"
	if standby {
		outboxes[1], every = outboxes[0]+"-2", "1s"
	}
	program, err := child.Command("exchange")
	if err != nil {
		return nil, err
	}
	x, err := c.StartExchanges(program, shards, outboxes, "--checkpoint-every", every)
	if err != nil {
		return nil, err
	}
	conn, err := active(ctx, x, standby)
	if err != nil {
		x.Stop()
		return nil, err
	}
	return &service{entry: pb.NewOrderEntryClient(conn), close: func() error {
		err := conn.Close()
		x.Stop()
		c.Close()
		return err
	}}, nil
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

// active connects to the exchange that takes requests, once the other one, if there is one,
// stands by.
func active(ctx context.Context, x *localcluster.Exchanges, standby bool) (*grpc.ClientConn, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	serves := func(conn *grpc.ClientConn, service string) bool {
		h, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: service})
		return err == nil && h.Status == grpc_health_v1.HealthCheckResponse_SERVING
	}
	for ; ctx.Err() == nil; time.Sleep(time.Millisecond) {
		ready := 0
		var found *grpc.ClientConn
		for _, address := range x.Addresses {
			if address == "" {
				continue
			}
			conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials()))
			if err != nil {
				return nil, err
			}
			if serves(conn, "") {
				ready++
			}
			if serves(conn, server.ActiveService) {
				found = conn
				continue
			}
			if err := conn.Close(); err != nil {
				return nil, err
			}
		}
		if found != nil && (ready == 2 || !standby) {
			return found, nil
		}
		if found != nil {
			if err := found.Close(); err != nil {
				return nil, err
			}
		}
	}
	return nil, fmt.Errorf("no exchange takes orders: %w: %s", ctx.Err(), x.LogTail(0))
}
