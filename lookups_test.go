//go:build linux

package countinghouse_test

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

type lookup = countinghouse.Lookup

func openLookups(t *testing.T, o countinghouse.LookupOptions) *countinghouse.Lookups {
	t.Helper()
	l, err := countinghouse.OpenLookups(o)
	succeed(t, err)
	t.Cleanup(l.Close)
	return l
}

// expectFound is expectEvents for the first page of a lookup.
func expectFound(t *testing.T, call func(context.Context, lookup) (countinghouse.Page, error), q lookup, patterns ...string) countinghouse.Page {
	t.Helper()
	page, err := call(t.Context(), q)
	succeed(t, err)
	var events []countinghouse.Event
	for _, f := range page.Found {
		events = append(events, f.Event)
	}
	expectEvents(t, events, patterns...)
	return page
}

func TestLookupsFindTheExchangesEvents(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	gateway, _ := v.gateway(nil)
	both := []*countinghouse.Lookups{
		openLookups(t, countinghouse.LookupOptions{Shards: v.shards}), openLookups(t, countinghouse.LookupOptions{Servers: []string{"127.0.0.1:1", gateway}}),
	}
	v.open(3, "")
	v.trade("IF2501", 1, 2, "3921.4")
	v.trade("IH2501", 3, 1, "2600")
	_, err := pb.NewOrderEntryClient(v.Exchange).Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IC2501", Account: 3, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "5800", Volume: 1,
		TimeInForce: pb.TimeInForce_TIME_IN_FORCE_IOC, ClientOrderText: "a rather long name",
	})
	succeed(t, err)
	v.Bust(t, 0)
	var trade *countinghouse.Trade
	for _, l := range both {
		first := expectFound(t, l.Fills, lookup{ID: 1, Limit: 1}, "^trade .* price=2600.0 ")
		second := expectFound(t, l.Fills, lookup{Text: "1", Limit: 1, Before: first.Next}, "price=3921.4 .* taker_fee=27.06 .* currency=CNY")
		if a, b := first.Found[0], second.Found[0]; !a.IsTaker || a.Side != countinghouse.Buy || a.UndoneBy != nil || b.IsTaker || b.Side != countinghouse.Sell || b.UndoneBy == nil || second.Next != "" {
			t.Errorf("the pages are %+v and %+v", first, second)
		}
		trade = second.Found[0].Trade
		expectFound(t, l.Fills, lookup{ID: 1, Instrument: "IH2501"}, "price=2600.0")
		expectFound(t, l.Trades, lookup{ID: trade.ID}, "^bust ", "^trade ")
		expectFound(t, l.Trades, lookup{ID: trade.ID, Instrument: "IC2501"})
		expectFound(t, l.OrderEvents, lookup{ID: trade.MakerOrderID}, "^bust ", "^trade ", "^order .* side=sell")
		expectFound(t, l.OrderEvents, lookup{ID: first.Found[0].Trade.TakerOrderID + 1}, `^cancel .*"a rather long name"`, `^order .*"a rather long name"`)
	}

	for path, want := range map[string]string{
		"fills?account=1&limit=1": `^200 .*"price":"2600.0".*"role":"ROLE_TAKER".*"next":"\d+"`, "fills?account_text=nobody": `^200 .*"found":\[\],"next":"","trimmed":\[\]`,
		fmt.Sprint("trades?tradeId=", trade.ID): `^200 .*"bust":`, fmt.Sprint("order-events?orderId=", trade.MakerOrderID): `^200 .*"order":`,
		"fills": "^400 ", "fills?account=1&accountText=1": "^400 ", "fills?account=1&account=2": "^400 ", "fills?acount=1": "^400 ", "fills?account=1&limit=1001": "^400 ",
		"fills?account=nobody": `^200 .*"found":\[\]`, "fills?account=0": "^400 ", "fills?account=1&since=1700000000": "^400 ", "fills?account=1&since=2026-01-02&until=2026-01-01": "^400 ",
		"fills?account=1&until=2001-01-01": `^200 .*"found":\[\]`, "fills?account=1&since=2001-01-01T00:00:00+08:00": `^200 .*"price":"2600.0"`,
		"trades": "^400 ", "trades?instrument=IH2501": `^200 .*"price":"2600.0"`, "transfers?account=1": `^200 .*"deposit":`, "transfers?account=1&instrument=IF2501": "^400 ",
		"order-states": "^400 ", "order-states?orderId=1&open=true": "^400 ", "order-states?orderId=1&account=1": "^400 ", "order-states?clientOrderId=1": "^400 ",
		"order-states?account=3&client_order_id=a+rather+long+name": `^200 .*"instrument":"IC2501".*"status":"cancelled"`,
		fmt.Sprint("order-states?orderId=", trade.MakerOrderID):     `^200 .*"averagePrice":"3921.4","status":"filled"`,
		"fills?account=1&before=x":                                  "^400 ", "fills?account=1&instrument=": "^400 ", "fills?account=1&clusters=a": "^400 ", "fills?account=1&instrument=IF2510": "^404 ",
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+gateway+"/v1/"+path, nil)
		succeed(t, err)
		answer, err := http.DefaultClient.Do(r)
		succeed(t, err)
		body, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		if got := answer.Status + " " + string(body); !regexp.MustCompile(want).MatchString(got) {
			t.Errorf("%s: %s", path, got)
		}
	}

	v.Drain(t)
	v.trim()
	v.trade("IF2501", 1, 2, "3922")
	v.trade("IF2501", 1, 2, "3923")
	for _, l := range both {
		page := expectFound(t, l.Fills, lookup{ID: 1, Limit: 2}, "price=3923.0", "price=3922.0")
		if rest, err := l.Fills(t.Context(), lookup{ID: 1, Before: page.Next}); status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "--lake-server") {
			t.Errorf("trimmed fills without a server of the lake: %+v, %v", rest, err)
		}
	}
}

func TestLookupsShowTradersOnlyTheirOwn(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	ca := identitytest.Authority(t, "test")
	gateway, _ := v.gateway(identitytest.Source(t, ca, identity.Identity{Cluster: "test", Role: identity.Reader}))
	as := func(id identity.Identity) *countinghouse.Lookups {
		dir := identitytest.NewDir(t)
		dir.Put(identitytest.Pair(t, ca, id), identitytest.Bundle(ca))
		return openLookups(t, countinghouse.LookupOptions{Servers: []string{gateway}, TLSDir: dir.Path})
	}
	refuses := func(l *countinghouse.Lookups, account uint64) {
		t.Helper()
		if _, err := l.Fills(t.Context(), lookup{ID: account}); status.Code(err) != codes.PermissionDenied {
			t.Errorf("account %d: %v", account, err)
		}
	}
	alice := as(identity.Identity{Cluster: "test", Role: identity.Trader, Participant: "alice"})
	refuses(alice, 7) // until it is opened
	v.open(7, "alice")
	v.open(8, "bob")
	v.trade("IF2501", 1, 8, "3900")
	v.trade("IF2501", 7, 8, "3901")
	const own = `^trade .* maker_account=7 maker_fee=\S+ maker_offset=\w+ currency=CNY$`
	trade := expectFound(t, alice.Fills, lookup{ID: 7}, own).Found[0].Trade
	expectFound(t, alice.Trades, lookup{ID: trade.ID}, own)
	expectFound(t, alice.Trades, lookup{ID: trade.ID - 1})
	expectFound(t, alice.OrderEvents, lookup{ID: trade.MakerOrderID}, own, "^order .* account=7 ")
	expectFound(t, alice.OrderEvents, lookup{ID: trade.MakerOrderID + 1}) // it has taken her order
	refuses(alice, 8)
	expectFound(t, alice.Trades, lookup{Instrument: "IF2501"}, own)
	if _, err := alice.Transfers(t.Context(), lookup{ID: 8}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the transfers of another participant: %v", err)
	}
	refuses(as(identity.Identity{Cluster: "test", Role: identity.Node, Shard: "s1"}), 7)
}

func TestLookupsHideVoidTradesAndMissNoShard(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.StartSplit(t))
	l := openLookups(t, countinghouse.LookupOptions{Shards: v.shards})
	v.trade("IF2501", 1, 2, "3900")
	v.Void(t, func() {
		for _, r := range []countinghouse.SubmitRequest{oneLot("IF2501", 1, countinghouse.Sell, "3901"), oneLot("IF2501", 2, countinghouse.Buy, "3901")} {
			r.Durable = false
			_, err := v.trader.Submit(patient(t), r)
			succeed(t, err)
		}
	})
	expectFound(t, l.Fills, lookup{ID: 1}, "price=3900.0")
	v.trade("IH2501", 1, 2, "2600")
	expectFound(t, l.Fills, lookup{ID: 1}, "price=2600.0", "price=3900.0")

	v.Kill(t, "s1-0")
	expectFound(t, l.Fills, lookup{ID: 1, Instrument: "IH2501"}, "price=2600.0")
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if page, err := l.Fills(ctx, lookup{ID: 1}); status.Code(err) != codes.Unavailable || !strings.Contains(err.Error(), "s1") {
		t.Errorf("without a shard: %+v, %v", page, err)
	}
}

func TestAnOrdersEventsHaveTheExchangesRejections(t *testing.T) {
	v := venueOf(t, gatewaytest.Start(t, 1))
	l := openLookups(t, countinghouse.LookupOptions{Shards: v.shards})
	entry, orders := pb.NewOrderEntryClient(v.Exchange), [2]uint64{}
	for i := range orders {
		placed, err := entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 1})
		succeed(t, err)
		orders[i] = placed.OrderId
	}
	for _, order := range []uint64{orders[0], orders[1], orders[0], orders[1]} {
		_, err := entry.Cancel(t.Context(), &pb.CancelRequest{Instrument: "IF2501", Account: 1, OrderId: order})
		succeed(t, err)
	}
	for tx, err := range countinghouse.Follow(t.Context(), following{Shards: v.shards, Types: []string{"rejection"}}) {
		succeed(t, err)
		if tx.Events[0].Rejection.OrderID == orders[1] { // they are recorded a moment later
			break
		}
	}
	page := expectFound(t, l.OrderEvents, lookup{ID: orders[0], Limit: 1}, fmt.Sprint("^rejection request=cancel .* order_id=", orders[0]))
	expectFound(t, l.OrderEvents, lookup{ID: orders[0], Before: page.Next}, "^cancel ", "^order ")
	if page.Omission != "" {
		t.Errorf("a whole answer says: %s", page.Omission)
	}
}

func TestAnOldOrdersEventsSayThatLateRejectionsAreNotSearched(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.Start(t, 1))
	expiring := oneLot("IF2501", 1, countinghouse.Buy, "3900")
	expiring.TimeInForce, expiring.Durable = countinghouse.IOC, false
	old, err := v.trader.Submit(patient(t), expiring)
	succeed(t, err)
	var senders errgroup.Group
	senders.SetLimit(64)
	for range 1 << 15 { // each leaves two records
		senders.Go(func() error {
			_, err := v.trader.Submit(t.Context(), expiring)
			return err
		})
	}
	succeed(t, senders.Wait())
	v.trade("IF2501", 1, 2, "3900")
	l := openLookups(t, countinghouse.LookupOptions{Shards: v.shards})
	if page := expectFound(t, l.OrderEvents, lookup{ID: old.OrderID}, "^cancel ", "^order "); !strings.Contains(page.Omission, "table rejections") {
		t.Errorf("the omission is %q", page.Omission)
	}
}

func TestLookupsFollowTheTermsOfAnOwnEngine(t *testing.T) {
	w, err := countinghouse.OpenWriter(t.Context(), countinghouse.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20})
	succeed(t, err)
	defer w.Close()
	l := openLookups(t, countinghouse.LookupOptions{Shards: w.Shards()})
	expectFound(t, l.Fills, lookup{Text: "alice"})
	const name = "a name that is no symbol/BTC"
	succeed(t, w.Publish(1, &countinghouse.Trade{
		Instrument: name, IDText: "t-1", Price: countinghouse.MustDecimal("0.05"), Quantity: countinghouse.MustDecimal("2"), MakerAccountText: "alice", TakerAccountText: "alice", NoTaker: true,
	}))
	succeed(t, w.WaitDurable(t.Context()))
	first := expectFound(t, l.Fills, lookup{Text: "alice", Instrument: name, Limit: 1}, `price=0.05 .*quantity=2 trade_text="t-1"`)
	succeed(t, w.ListPairs(t.Context(), countinghouse.Pair{Instrument: name, Tick: countinghouse.MustDecimal("0.01"), Quote: "BTC"}))
	second := expectFound(t, l.Fills, lookup{Text: "alice", Before: first.Next}, "currency=BTC")
	if a, b := first.Found[0], second.Found[0]; a.Side != countinghouse.Sell || b.Side != countinghouse.Buy || b.Instrument != name {
		t.Errorf("the sides of a trade with itself are %+v and %+v", a, b)
	}
}
