// Package takeover runs clients against a pair of exchanges, kills the active one, and counts the orders that are lost.
package takeover

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// Config describes clients. The accounts 1 to Clients must be open and have money.
type Config struct {
	Exchanges  *localcluster.Exchanges
	Dial       []grpc.DialOption // further options of the clients' connections
	Instrument string
	Price      int64  // ticks; orders are priced around it
	Seed       uint64 // of the orders
	Clients    int    // each with an account of its own
	// Absent, if set, names a shard of Cluster that Run keeps down during the takeover. It must not hold the journal.
	Absent  string
	Cluster *localcluster.Cluster
}

// Report says what clients have lost.
type Report struct {
	TakeoverMS  float64 `json:"takeover_ms"`    // from the kill to the answer to an order that was sent after it
	Durable     uint64  `json:"durable_orders"` // orders answered as durable, before and after the kill
	DurableLost uint64  `json:"durable_orders_lost"`
	Others      uint64  `json:"other_orders"` // orders accepted, but not answered as durable
	Lost        uint64  `json:"orders_lost"`  // lost orders among Others
	Repeated    uint64  `json:"repeated_orders"`
	Changed     uint64  `json:"changed_answers"` // repeated durable orders whose answer changed; must be 0

	Outage *Outage `json:"shard_outage,omitempty"` // nil without Config.Absent
}

// Final is the state that the exchanges ended in.
type Final struct {
	Hash      string // of the state
	Published uint64 // records
}

const (
	startWait = 60 * time.Second
	pollEvery = 2 * time.Millisecond
	callWait  = time.Second
)

// Traffic is a set of running clients.
type Traffic struct {
	config  Config
	conns   [2]*grpc.ClientConn
	entries [2]pb.OrderEntryClient // put the orders of all clients into batches
	clients []*trader
	answers chan time.Time // send times of answered orders
	stop    context.CancelFunc
	running sync.WaitGroup

	durable     atomic.Uint64                 // orders answered as durable
	lastDurable atomic.Pointer[durableAnswer] // nil before the first
}

// Start waits until one exchange is active and the other stands by, then starts the clients.
func Start(ctx context.Context, c Config) (*Traffic, error) {
	t := &Traffic{config: c, answers: make(chan time.Time, 1), stop: func() {}}
	for i, address := range c.Exchanges.Addresses {
		options := append([]grpc.DialOption{
			grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: callWait}),
		}, c.Dial...)
		conn, err := grpc.NewClient("passthrough:///"+address, options...)
		if err != nil {
			return nil, errors.Join(err, t.Close())
		}
		t.conns[i], t.entries[i] = conn, pb.NewOrderEntryClient(batch.Over(conn))
	}
	if _, err := t.Active(ctx); err != nil {
		return nil, errors.Join(err, t.Close())
	}
	trading, stop := context.WithCancel(ctx)
	t.stop = stop
	for i := range c.Clients {
		one := newTrader(t, uint64(i+1))
		t.clients = append(t.clients, one)
		t.running.Go(func() { one.run(trading) })
	}
	return t, nil
}

// Close ends the clients.
func (t *Traffic) Close() (err error) {
	t.stop()
	t.running.Wait()
	for _, c := range t.conns {
		if c != nil {
			err = errors.Join(err, c.Close())
		}
	}
	return err
}

// AwaitAnswer waits until an order that was sent after the given time is answered.
func (t *Traffic) AwaitAnswer(ctx context.Context, after time.Time) error {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for {
		select {
		case sent := <-t.answers:
			if sent.After(after) {
				return nil
			}
		case <-ctx.Done():
			return t.failed(ctx, "no exchange takes orders")
		}
	}
}

func (t *Traffic) failed(ctx context.Context, what string) error {
	return fmt.Errorf("%s: %w; the exchanges have printed:\n%s\n\n%s", what, ctx.Err(), t.config.Exchanges.LogTail(0), t.config.Exchanges.LogTail(1))
}

// Active waits until one exchange is active and the other stands by, and returns the active one's index.
func (t *Traffic) Active(ctx context.Context) (active int, err error) {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for {
		serves, active := 0, -1
		for i, conn := range t.conns {
			if err := t.config.Exchanges.Ended(i); err != nil {
				return 0, err
			}
			if healthy(ctx, conn, "") {
				serves++
			}
			if healthy(ctx, conn, server.ActiveService) {
				active = i
			}
		}
		if serves == len(t.conns) && active >= 0 {
			return active, nil
		}
		if !sleep.For(ctx, pollEvery) {
			return 0, t.failed(ctx, "no exchange takes orders while the other one stands by")
		}
	}
}

func healthy(ctx context.Context, conn *grpc.ClientConn, service string) bool {
	ctx, cancel := context.WithTimeout(ctx, callWait)
	defer cancel()
	h, err := grpc_health_v1.NewHealthClient(conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{Service: service})
	return err == nil && h.Status == grpc_health_v1.HealthCheckResponse_SERVING
}

// End ends the trading. It asks the active exchange for every accepted order, and waits until
// all records are durable.
func (t *Traffic) End(ctx context.Context) (Report, Final, error) {
	t.stop()
	t.running.Wait()
	active, err := t.Active(ctx)
	if err != nil {
		return Report{}, Final{}, err
	}
	var r Report
	for _, c := range t.clients {
		if err := c.count(ctx, active, &r); err != nil {
			return r, Final{}, err
		}
	}
	final, err := t.final(ctx, active)
	return r, final, err
}

func (t *Traffic) final(ctx context.Context, active int) (Final, error) {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	for {
		s, err := pb.NewControlClient(t.conns[active]).State(ctx, &pb.StateRequest{})
		if err != nil {
			return Final{}, err
		}
		if s.Durable >= s.Published {
			return Final{Hash: s.Hash, Published: s.Published}, nil
		}
		if !sleep.For(ctx, pollEvery) {
			return Final{}, t.failed(ctx, "the records do not become durable")
		}
	}
}

// Run trades for the duration trade and kills the active exchange. When the standby has taken over, Run restarts the
// killed one and trades for the same duration again. Config.Absent is down for all that time.
func Run(ctx context.Context, c Config, trade time.Duration, note func(format string, args ...any)) (Report, Final, error) {
	t, err := Start(ctx, c)
	if err != nil {
		return Report{}, Final{}, err
	}
	defer t.Close()
	var took time.Duration
	outage, err := t.withoutShard(ctx, note, func() (err error) {
		took, err = t.kill(ctx, trade, note)
		return err
	})
	if err != nil {
		return Report{}, Final{}, err
	}
	r, final, err := t.End(ctx)
	r.TakeoverMS, r.Outage = millis(took), outage
	return r, final, err
}

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func (t *Traffic) kill(ctx context.Context, trade time.Duration, note func(format string, args ...any)) (took time.Duration, err error) {
	if !sleep.For(ctx, trade) {
		return 0, ctx.Err()
	}
	active, err := t.Active(ctx)
	if err != nil {
		return 0, err
	}
	killed := time.Now()
	t.config.Exchanges.Kill(active)
	note("killed the exchange that takes orders, with SIGKILL")
	if err := t.AwaitAnswer(ctx, time.Now()); err != nil {
		return 0, err
	}
	took = time.Since(killed)
	note("the second exchange takes orders after %.0f ms", millis(took))
	if err := t.config.Exchanges.Start(active); err != nil {
		return 0, err
	}
	sleep.For(ctx, trade)
	return took, ctx.Err()
}
