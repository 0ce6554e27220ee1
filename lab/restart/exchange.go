package restart

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/lab/orderflow/player"
	"github.com/countinghouse/countinghouse/lab/orderflow/synthetic"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const (
	clusterName = "restart"
	accounts    = 1000
	deposit     = 50_000_000_000 // minor units for each account
	lagMax      = 1 << 17        // records; above this lag, the flow waits for the shards
)

func open(ctx context.Context, dir string, first bool) (*exchange.Exchange, error) {
	m, err := client.LoadMap(filepath.Join(dir, localcluster.MapFile))
	if err != nil {
		return nil, err
	}
	set, err := order.DefaultSet()
	if err != nil {
		return nil, err
	}
	delivery, err := subscriber.Preset("production")
	if err != nil {
		return nil, err
	}
	return exchange.Open(ctx, exchange.Config{Config: recorder.Config{Shards: m, OutboxDir: filepath.Join(dir, "outbox"), Delivery: delivery, Init: first}, Instruments: set})
}

// Fill trades until the exchange has written the given number of records and all are durable. It writes the final state
// to out, and returns when ctx is done.
func Fill(ctx context.Context, dir string, records uint64, out io.Writer) error {
	x, err := open(ctx, dir, true)
	if err != nil {
		return err
	}
	for id := uint64(1); id <= accounts; id++ {
		for _, r := range []core.Receipt{x.Router().OpenAccount(id), x.Router().Deposit(id, deposit, id)} {
			if r.Reason != risk.OK {
				return fmt.Errorf("account %d: %s", id, r.Reason)
			}
		}
	}
	flow, err := player.New(synthetic.Config{Seed: 1, Events: records, Rate: 1e6, Accounts: accounts},
		x.Config().Instruments.Instruments, func(int) float64 { return 1 })
	if err != nil {
		return err
	}
	flow.Listen(x.Fanout())
	enc, reported := json.NewEncoder(out), time.Now()
	for x.Stats().Outbox.Published < records {
		for range 10_000 {
			if _, _, err := flow.Step(x.Router()); err != nil {
				return err
			}
		}
		s := x.Stats()
		if s.Subscriber.LagRecords > lagMax {
			if err := x.WaitDurable(ctx, s.Outbox.Published-lagMax/2); err != nil {
				return err
			}
		}
		if time.Since(reported) > time.Second {
			reported = time.Now()
			if err := enc.Encode(statusLine{Done: s.Outbox.Published}); err != nil {
				return err
			}
		}
	}
	if err := x.WaitDrained(ctx); err != nil {
		return err
	}
	state, _ := x.Router().Snapshot()
	return end(ctx, enc, state, statusLine{})
}

// Start restarts an exchange from the stored records and submits one order. It writes the state from before that order
// to out, and returns when ctx is done.
func Start(ctx context.Context, dir string, out io.Writer) error {
	x, err := open(ctx, dir, false)
	if err != nil {
		return err
	}
	before, _ := x.Router().Snapshot()
	terms := x.Config().Instruments.Instruments[0]
	n := core.NewOrder{Instrument: terms.Symbol, Account: 1, Side: record.Buy, Offset: record.Open, Price: terms.LowerLimit, Volume: 1}
	if res := x.Router().Submit(&n); res.Reason != risk.OK {
		return fmt.Errorf("the first order is refused: %s", res.Reason)
	}
	enc := json.NewEncoder(out)
	if err := enc.Encode(statusLine{Ready: true}); err != nil {
		return err
	}
	return end(ctx, enc, before, statusLine{Replayed: x.Recovery().Records})
}

// end writes the state and waits to be killed.
func end(ctx context.Context, enc *json.Encoder, s *core.Snapshot, t statusLine) error {
	t.GlobalSeq, t.Hash = s.GlobalSeq, s.State().Hash()
	if err := enc.Encode(t); err != nil {
		return err
	}
	<-ctx.Done()
	return nil
}
