//go:build linux

package countinghouse_test

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

type orderLookup = countinghouse.OrderLookup

// ownOrders is an engine with its lookups.
type ownOrders struct {
	*testing.T
	w *countinghouse.Writer
	l *countinghouse.Lookups
}

func newOwnOrders(t *testing.T) ownOrders {
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20})
	succeed(t, err)
	t.Cleanup(func() { w.Close() })
	return ownOrders{t, w, openLookups(t, countinghouse.LookupOptions{Shards: w.Shards()})}
}

// lookupsOf asks a server that takes each caller for a participant's trader.
func (v ownOrders) lookupsOf(participant string) *countinghouse.Lookups {
	shards, err := client.LoadMap(v.w.Shards())
	succeed(v.T, err)
	storage, err := client.New(shards, client.Options{})
	succeed(v.T, err)
	v.Cleanup(func() { storage.Close() })
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	succeed(v.T, err)
	calls := grpc.NewServer()
	feed.NewServer(feed.Source{Storage: storage}, func(context.Context) (feed.Viewer, error) { return feed.Viewer{Participant: participant}, nil }).Register(calls)
	go calls.Serve(listener)
	v.Cleanup(calls.Stop)
	return openLookups(v.T, countinghouse.LookupOptions{Servers: []string{listener.Addr().String()}})
}

func (v ownOrders) publish(entries ...countinghouse.Entry) {
	v.Helper()
	succeed(v.T, v.w.Publish(v.w.Sequence()+1, entries...))
}

// expect joins all pages.
func (v ownOrders) expect(q orderLookup, want string) {
	v.Helper()
	succeed(v.T, v.w.WaitDurable(v.Context()))
	var all []string
	for isFirst := true; isFirst || q.Before != ""; isFirst = false {
		page, err := v.l.OrderStates(patient(v.T), q)
		succeed(v.T, err)
		for _, o := range page.Orders {
			all = append(all, fmt.Sprintf("%s %s %q %s", o.ID, o.Side, o.Status, o.FilledQuantity))
		}
		q.Before = page.Next
	}
	if got := strings.Join(all, "; "); got != want {
		v.Errorf("%+v:\n got %s\nwant %s", q, got, want)
	}
}

func TestAnAccountsOrdersIncludeThoseWithoutAnInsert(t *testing.T) {
	v, number := newOwnOrders(t), countinghouse.MustDecimal
	sell := func(id string) countinghouse.Order {
		return countinghouse.Order{Instrument: "A", IDText: id, AccountText: "ann", Side: countinghouse.Sell, Price: number("5"), Quantity: number("900")}
	}
	trades := uint64(0)
	trade := func(maker, makerAccount, taker, takerAccount string) countinghouse.Trade {
		trades++
		return countinghouse.Trade{
			Instrument: "A", ID: trades, Price: number("5"), Quantity: number("1"), TakerSide: countinghouse.Buy,
			MakerOrderText: maker, MakerAccountText: makerAccount, TakerOrderText: taker, TakerAccountText: takerAccount,
		}
	}
	v.publish(sell("rests"))
	v.publish(trade("own-maker", "ann", "own-taker", "ann"))
	v.publish(countinghouse.Cancel{Instrument: "A", OrderText: "gone", AccountText: "ann", Side: countinghouse.Buy})
	v.publish(countinghouse.Amend{Instrument: "A", OrderText: "amended", AccountText: "ann", Side: countinghouse.Buy, Price: number("4"), Quantity: number("2")})
	for range 40 {
		v.publish(trade("rests", "ann", "takes", "bob"))
	}
	v.publish(trade("rest", "ann", "takes", "cy"), sell("rest"))

	for _, limit := range []int{1, 2, 50} {
		v.expect(orderLookup{Account: "ann", Limit: limit},
			`rest sell "open" 0; amended buy "open" 0; gone buy "cancelled" 0; own-taker buy "" 1; own-maker sell "" 1; rests sell "open" 40`)
	}
	v.expect(orderLookup{Account: "bob", Limit: 1}, `takes buy "" 40`)
	v.expect(orderLookup{ID: "takes"}, `takes buy "" 1; takes buy "" 40`)
}

func TestAnIDAfterADelistingIsOfAnotherOrder(t *testing.T) {
	v, number := newOwnOrders(t), countinghouse.MustDecimal
	trades := uint64(0)
	fill := func(quantity string) {
		trades++
		v.publish(countinghouse.Trade{
			Instrument: "A", ID: trades, Price: number("5"), Quantity: number(quantity), TakerSide: countinghouse.Buy, MakerOrderID: 1, MakerAccount: 7,
		})
	}
	v.publish(countinghouse.Order{Instrument: "A", ID: 1, Account: 7, Side: countinghouse.Sell, Price: number("5"), Quantity: number("9")})
	fill("1")
	for _, quantity := range []string{"2", "4"} {
		v.publish(countinghouse.Delisting{Instrument: "A"})
		succeed(t, v.w.List(t.Context(), countinghouse.Listing{Instrument: "A", Tick: number("1")}))
		fill(quantity)
	}
	for _, q := range []orderLookup{{ID: "1"}, {Account: "7"}, {Account: "7", Limit: 1}} {
		v.expect(q, `1 sell "" 4; 1 sell "" 2; 1 sell "cancelled" 1`)
	}
}

func TestAnOrdersStateHasTheEventsUnderBothFormsOfItsID(t *testing.T) {
	v, number := newOwnOrders(t), countinghouse.MustDecimal
	for _, id := range []string{"a", "b"} {
		v.publish(countinghouse.Order{Instrument: "A", IDText: id, ClientOrderText: "my-" + id, Account: 7, Side: countinghouse.Sell, Price: number("5"), Quantity: number("3")})
	}
	fill := func(id, order uint64, text, quantity string) {
		v.publish(countinghouse.Trade{
			Instrument: "A", ID: id, Price: number("5"), Quantity: number(quantity), TakerSide: countinghouse.Buy, MakerOrderID: order, MakerOrderText: text, MakerAccount: 7,
		})
	}
	fill(1, 91, "a", "1")
	fill(2, 92, "b", "1")
	fill(3, 91, "", "2")
	const a, b = `91 sell "filled" 3`, `92 sell "open" 1`
	v.expect(orderLookup{Account: "7", Limit: 1}, b+"; "+a)
	v.expect(orderLookup{Account: "7", Open: true}, b)
	for _, q := range []orderLookup{{ID: "a"}, {ID: "91"}, {Account: "7", ClientOrderID: "my-a"}} {
		v.expect(q, a)
	}
}

func TestAnOrderIsFoundByTheClientIDOfAnAmendWithoutAnAccount(t *testing.T) {
	v, number := newOwnOrders(t), countinghouse.MustDecimal
	for id := uint64(1); id <= 2; id++ {
		v.publish(countinghouse.Order{Instrument: "A", ID: id, ClientOrderText: "first", Account: 6 + id, Side: countinghouse.Sell, Price: number("5"), Quantity: number("3")})
		v.publish(countinghouse.Amend{Instrument: "A", OrderID: id, ClientOrderText: "second", Price: number("6")})
	}
	v.expect(orderLookup{Account: "7", ClientOrderID: "second"}, `1 sell "open" 0`)
	v.expect(orderLookup{Account: "9", ClientOrderID: "second"}, "")
}

func TestATraderGetsTheOrdersThatOutlastTheOpeningOfItsAccount(t *testing.T) {
	v, number := newOwnOrders(t), countinghouse.MustDecimal
	for id := uint64(1); id <= 3; id++ {
		v.publish(countinghouse.Order{Instrument: "A", ID: id, AccountText: "al", Side: countinghouse.Sell, Price: number("5"), Quantity: number("3")})
	}
	v.publish(countinghouse.Cancel{Instrument: "A", OrderID: 1})
	v.publish(countinghouse.Account{IDText: "al", Participant: "acme"})
	v.publish(countinghouse.Trade{
		Instrument: "A", ID: 1, Price: number("5"), Quantity: number("3"), TakerSide: countinghouse.Buy, MakerOrderID: 2, MakerAccountText: "al", TakerOrderID: 4, TakerAccount: 9,
	})
	v.l = v.lookupsOf("acme")
	v.expect(orderLookup{Account: "al"}, `3 sell "open" 0; 2 sell "filled" 3`)
	v.expect(orderLookup{ID: "4"}, "")
}

func TestAnAmendBringsBackAnOrderThatEndedLongAgo(t *testing.T) {
	long.Scenario(t)
	v, number := newOwnOrders(t), countinghouse.MustDecimal
	order := countinghouse.Order{Instrument: "A", IDText: "old", Account: 7, Side: countinghouse.Sell, Price: number("5"), Quantity: number("3")}
	v.publish(order, countinghouse.Trade{Instrument: "A", ID: 1, Price: number("5"), Quantity: number("3"), TakerSide: countinghouse.Buy, MakerOrderID: 1, MakerOrderText: "old"})
	order.IDText, order.Account, order.TimeInForce = "", 8, countinghouse.IOC
	for order.ID = 2; order.ID < 17_000; order.ID++ {
		v.publish(order)
	}
	v.expect(orderLookup{Account: "7"}, `1 sell "filled" 3`)
	v.publish(countinghouse.Amend{Instrument: "A", OrderID: 1, Quantity: number("2")})
	v.expect(orderLookup{Account: "7", Open: true}, `1 sell "open" 3`)
	v.expect(orderLookup{Account: "7"}, `1 sell "open" 3`)
	expectPresent(t, v.l, "^7 open sell 2 at 5$")
}
