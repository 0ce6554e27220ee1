package postgres

// This file gives both systems the same open orders and balances.

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/countinghouse/countinghouse/bench/spot"
	"github.com/countinghouse/countinghouse/sidecarpb"
)

const (
	// Bids lie on priceLevels whole prices below midPrice, and asks above it.
	midPrice, priceLevels = 60_000, 50
	// There is an open order for each so many trades.
	tradesPerOrder = 20
)

var assets = [...]string{"AAA", "BTC", "ETH", "TOK", "USD"}

var (
	bookTables = []string{
		"create table open_orders (time timestamptz, order_id uuid primary key, account text, instrument text, side text, price numeric, quantity numeric, remaining numeric)",
		"create index on open_orders (account, time)",
		"create index on open_orders (instrument, side, price) include (remaining)",
		"create table balances (account text, asset text, total numeric, locked numeric, primary key (account, asset))",
	}
	ordersQuery   = fmt.Sprintf("select order_id, time, instrument, side, price, quantity, remaining from open_orders where account = $1 order by time desc limit %d", pageOrders)
	balancesQuery = "select asset, total, locked from balances where account = $1 order by asset"
	levelsQuery   = "(select price, sum(remaining) from open_orders where instrument = $1 and side = '%s' group by price order by price %s limit %d)"
	depthQuery    = fmt.Sprintf(levelsQuery+" union all "+levelsQuery, "buy", "desc", pageLevels, "sell", "asc", pageLevels)
)

// resting is an open order.
type resting struct {
	at                      time.Time
	id, account, instrument string
	isBid                   bool
	price, quantity         int
}

func (c *contest) loadBooks(ctx context.Context, ours *up, theirs *postgres) error {
	random, orders := newRandom(), make([]resting, c.trades/tradesPerOrder)
	for i := range orders {
		o := resting{
			at: firstDay.Add(time.Duration(i-len(orders)) * time.Millisecond), id: spot.UUID(random), account: spot.Account(random),
			instrument: c.instrument(random), isBid: i%2 == 0, price: midPrice + 1 + random.IntN(priceLevels), quantity: 1 + random.IntN(9),
		}
		if o.isBid {
			o.price = 2*midPrice - o.price
		}
		orders[i] = o
	}
	return errors.Join(ours.storeBooks(ctx, orders), theirs.storeBooks(ctx, orders))
}

func (c *contest) instrument(random *rand.Rand) string {
	return c.instruments[random.IntN(len(c.instruments))]
}

func (u *up) storeBooks(ctx context.Context, orders []resting) error {
	var all []*sidecarpb.Transaction
	for _, o := range orders {
		order := &sidecarpb.Order{OrderText: o.id, AccountText: o.account, Side: sidecarpb.Side_SIDE_SELL, Price: strconv.Itoa(o.price), Quantity: strconv.Itoa(o.quantity)}
		if o.isBid {
			order.Side = sidecarpb.Side_SIDE_BUY
		}
		all = append(all, &sidecarpb.Transaction{Time: o.at.UnixNano(), Events: []*sidecarpb.Event{{Instrument: o.instrument, Body: &sidecarpb.Event_Order{Order: order}}}})
	}
	for _, account := range spot.Accounts() {
		t := &sidecarpb.Transaction{Time: firstDay.UnixNano()}
		for _, asset := range assets {
			t.Events = append(t.Events, &sidecarpb.Event{Body: &sidecarpb.Event_Balance{Balance: &sidecarpb.Balance{AccountText: account, Asset: asset, Total: "1234.5678", Locked: "12.5"}}})
		}
		all = append(all, t)
	}
	for batch := range slices.Chunk(all, loadBatch) {
		if err := u.publish(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

func (p *postgres) storeBooks(ctx context.Context, orders []resting) error {
	for _, statement := range bookTables {
		if _, err := p.pool.Exec(ctx, statement); err != nil {
			return err
		}
	}
	columns := []string{"time", "order_id", "account", "instrument", "side", "price", "quantity", "remaining"}
	_, err := p.pool.CopyFrom(ctx, pgx.Identifier{"open_orders"}, columns, pgx.CopyFromSlice(len(orders), func(i int) ([]any, error) {
		o, side := &orders[i], "sell"
		if o.isBid {
			side = "buy"
		}
		return []any{o.at, o.id, o.account, o.instrument, side, o.price, o.quantity, o.quantity}, nil
	}))
	if err == nil {
		_, err = p.pool.Exec(ctx, "insert into balances select account, asset, 1234.5678, 12.5 from unnest($1::text[]) account, unnest($2::text[]) asset", spot.Accounts(), assets[:])
	}
	return err
}

func (p *postgres) openOrders(ctx context.Context, account string) ([]string, error) {
	return p.find(ctx, ordersQuery, account, 0)
}

func (p *postgres) balances(ctx context.Context, account string) ([]string, error) {
	return p.find(ctx, balancesQuery, account, 0)
}

func (p *postgres) depth(ctx context.Context, instrument string) ([]string, error) {
	return p.find(ctx, depthQuery, instrument, 0)
}
