package path

import (
	"context"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
)

// concurrently makes a connection of a call that blocks until its order is answered. Each order in flight has a goroutine,
// which then takes another.
func concurrently(roles map[int]string, call func() error, done func()) *connection {
	type outcome struct {
		id  int
		err error
	}
	outcomes, ids := make(chan outcome, 2*flyingMax), make(chan int)
	ended, end := context.WithCancel(context.Background())
	caller := func(id int) {
		for {
			outcomes <- outcome{id, call()}
			select {
			case id = <-ids:
			case <-ended.Done():
				return
			}
		}
	}
	return &connection{
		send: func(id int) error {
			select {
			case ids <- id:
			default:
				go caller(id)
			}
			return nil
		},
		receive: func() (int, error) {
			o := <-outcomes
			return o.id, o.err
		},
		close: func() { end(); done() }, roles: roles,
	}
}

// calls sends each order in a call of its own.
func (v *venue) calls(at target, durable bool) connector {
	return func(ctx context.Context) (*connection, error) {
		roles, err := v.roles(ctx)
		entry := v.entry(at)
		return concurrently(roles, func() error {
			o := v.crossing()
			o.Durable = durable
			answer, err := entry.Submit(ctx, o)
			if err != nil {
				return err
			}
			return checkAnswer(answer, durable)
		}, func() {}), err
	}
}

// addresses returns those of the exchanges, the active one's first.
func (v *venue) addresses() []string {
	return []string{v.Exchanges.Addresses[v.active], v.Exchanges.Addresses[1-v.active]}[:len(v.Conns)]
}

// trader trades with the public client. With handOver, the roles change after its first order.
func (v *venue) trader(handOver bool) connector {
	return func(ctx context.Context) (*connection, error) {
		certificates, err := v.authority.issue(identity.Trader, "")
		if err != nil {
			return nil, err
		}
		t, err := countinghouse.Dial(countinghouse.DialOptions{Exchanges: v.addresses(), TLSDir: certificates})
		if err != nil {
			return nil, err
		}
		limit := countinghouse.MustDecimal(price)
		submit := func() error {
			o, side := v.crossing(), countinghouse.Buy
			if o.Side == pb.Side_SIDE_SELL {
				side = countinghouse.Sell
			}
			_, err := t.Submit(ctx, countinghouse.SubmitRequest{Instrument: o.Instrument, Account: o.Account, Side: side, Price: limit, Volume: 1, Durable: true})
			return err
		}
		c := concurrently(nil, submit, func() { _ = t.Close() })
		c.counters = func() (map[string]float64, error) { return v.upkeep(ctx) }
		if err = submit(); err == nil && handOver {
			err = v.handOver(ctx)
		}
		if err == nil {
			c.roles, err = v.roles(ctx)
		}
		if err != nil {
			c.close()
		}
		return c, err
	}
}
