package path

import (
	"context"
	"math/rand/v2"

	"github.com/countinghouse/countinghouse"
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

// addresses returns those of the exchanges, the active one's first.
func (v *venue) addresses() []string {
	return []string{v.Exchanges.Addresses[v.active], v.Exchanges.Addresses[1-v.active]}[:len(v.Conns)]
}

// trader sends each order with Submit.
func (v *venue) trader(ctx context.Context) (*connection, error) {
	t, err := v.dialTrader()
	if err != nil {
		return nil, err
	}
	roles, err := v.roles(ctx)
	c := concurrently(roles, func() error {
		_, err := t.Submit(ctx, v.durableOrder())
		return err
	}, func() { _ = t.Close() })
	c.counters = func() (map[string]float64, error) { return v.upkeep(ctx) }
	c.metrics = v.metricsByProcess()
	return c, err
}

// traderInBulk sends the waiting orders with SubmitAll.
func (v *venue) traderInBulk(ctx context.Context) (*connection, error) {
	t, err := v.dialTrader()
	if err != nil {
		return nil, err
	}
	roles, err := v.roles(ctx)
	c := inBulk(roles, bulkMax, func(n int) func() error {
		orders := make([]countinghouse.SubmitRequest, n)
		for i := range orders {
			orders[i] = v.durableOrder()
		}
		return started(func() error {
			_, err := t.SubmitAll(ctx, orders)
			return err
		})
	}, func() { _ = t.Close() })
	c.counters = func() (map[string]float64, error) { return v.upkeep(ctx) }
	c.metrics = v.metricsByProcess()
	return c, err
}

func (v *venue) dialTrader() (*countinghouse.Trader, error) {
	certificates, err := v.authority.issue(identity.Trader, "")
	if err != nil {
		return nil, err
	}
	return countinghouse.Dial(countinghouse.DialOptions{Exchanges: v.addresses(), TLSDir: certificates})
}

var limitPrice = countinghouse.MustDecimal(price)

// durableOrder is crossing for a Trader.
func (v *venue) durableOrder() countinghouse.SubmitRequest {
	o := countinghouse.SubmitRequest{Instrument: v.names[rand.IntN(len(v.names))], Account: buyer, Side: countinghouse.Buy, Price: limitPrice, Volume: 1, Durable: true}
	if rand.IntN(2) == 0 {
		o.Account, o.Side = seller, countinghouse.Sell
	}
	o.Account += 2 * uint64(rand.IntN(v.traders+1))
	return o
}
