//go:build linux

package countinghouse_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// expectPresent compares the orders, and then the balances.
func expectPresent(t *testing.T, l *countinghouse.Lookups, want string) countinghouse.Present {
	t.Helper()
	p, err := l.Present(patient(t), "")
	succeed(t, err)
	var all []string
	for _, o := range p.Orders {
		all = append(all, fmt.Sprintf("%s %s %s %s at %s", o.Account, o.Status, o.Side, o.RemainingQuantity, o.Price))
	}
	for _, b := range p.Balances {
		all = append(all, fmt.Sprintf("%s has %s %s", b.Account, b.Total, b.Asset))
	}
	if got := strings.Join(all, "; "); !regexp.MustCompile(want).MatchString(got) {
		t.Errorf("got %q, want %q", got, want)
	}
	return p
}

func TestAnEngineRestartsFromThePresent(t *testing.T) {
	options, number := countinghouse.WriterOptions{Dir: t.TempDir(), BacklogBytes: 35 << 20}, countinghouse.MustDecimal
	w, err := countinghouse.OpenWriter(t.Context(), options)
	succeed(t, err)
	defer w.Close()
	l := openLookups(t, countinghouse.LookupOptions{Shards: w.Shards()})
	expectPresent(t, l, "^$")
	const name = "a name that is no symbol/BTC"
	order := func(id, account string) countinghouse.Order {
		return countinghouse.Order{Instrument: name, IDText: id, AccountText: account, Side: countinghouse.Sell, Price: number("1.50"), Quantity: number("5")}
	}
	iceberg, stop := order("b", "bob"), order("c", "carol")
	iceberg.DisplayQuantity, iceberg.Fields, iceberg.Data = number("2"), countinghouse.FieldsOf(map[string]string{"tier": "vip"}), "\xff"
	stop.Trigger, stop.TriggerPrice = countinghouse.Fall, number("1")
	succeed(t, w.Publish(1, order("a", "alice"), iceberg, stop, countinghouse.Balance{AccountText: "alice", Asset: "BTC", Total: number("1")}))
	succeed(t, w.Publish(7,
		countinghouse.Amend{Instrument: name, OrderText: "a", Quantity: number("6")},
		countinghouse.Trade{Instrument: name, ID: 1, Price: number("1.5"), Quantity: number("0.5"), TakerSide: countinghouse.Buy, MakerOrderID: 99, MakerOrderText: "b"},
		countinghouse.Balance{Account: 5, AccountText: "alice", Asset: "BTC", Total: number("12345678901234567890.000000000000000001")},
	))
	succeed(t, w.WaitDurable(t.Context()))

	p := expectPresent(t, l, "^bob open sell 4.5 at 1.5; carol waiting sell 5 at 1.5; 5 open sell 6 at 1.5; 5 has 12345678901234567890.000000000000000001 BTC$")
	if first := p.Orders[0]; p.Sequence != 7 || first.Fields != iceberg.Fields || first.Data != iceberg.Data || first.Instrument != name || first.IDText != "b" {
		t.Errorf("after transaction %d, the first order is %+v", p.Sequence, first)
	}
	depth, err := l.Depth(t.Context(), name, 0)
	if got := fmt.Sprint(depth.Bids, depth.Asks); err != nil || got != "[] [{1.5 8 2.5 2}]" {
		t.Errorf("the depth is %s, %v", got, err)
	}
	if held, err := l.Holdings(t.Context(), "alice"); err != nil || len(held.Balances) != 1 {
		t.Errorf("the holdings by the account's text are %+v, %v", held, err)
	}
	succeed(t, w.Publish(8, countinghouse.Delisting{Instrument: name}))
	succeed(t, w.WaitDurable(t.Context()))
	expectPresent(t, l, "^5 has [^;]*$")
}

func TestThePresentOfTheExchange(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.Start(t, 1))
	gateway, _ := v.gateway(nil)
	l := openLookups(t, countinghouse.LookupOptions{Servers: []string{"127.0.0.1:1", gateway}})
	rest := func(account uint64, price string) {
		_, err := v.trader.Submit(patient(t), oneLot("IF2501", account, countinghouse.Sell, price))
		succeed(t, err)
	}
	v.open(7, "alice")
	v.trade("IF2501", 7, 2, "3900")
	rest(7, "3950.2")
	rest(1, "3951")
	const both = `^7 open sell 1 at 3950.2; 1 open sell 1 at 3951; 1 has \S+ CNY; 2 has \S+ CNY; .*7 has \S+ CNY$`
	expectPresent(t, l, both)

	for path, want := range map[string]string{
		"holdings?account=7": `^200 .*"asset":"CNY".*"instrument":"IF2501","long":"0","short":"1"`, "holdings?accountText=nobody": `^200 .*"balances":\[\]`,
		"depth?instrument=IF2501&limit=1": `^200 .*"bids":\[\],"asks":\[{"price":"3950.2","quantity":"1"[^}]*}\]`, "order-states?account=7&open=true": `^200 .*"price":"3950.2"`,
		"present":                          `^200 .*"sequence":"0","after":"\d+-.*"orders":\[{.*},{.*}\],"balances":\[{.*"positions":\[{`,
		"fills?account=7&until=9999-12-31": `^200 .*"price":"3900`, "holdings?account=7&accountText=7": "^400 ",
		"holdings": "^400 ", "holdings?account=7&limit=1": "^400 ", "holdings?account=7&account=8": "^400 ", "holdings?account=7&clusters=a": "^400 ", "present?account=7": "^400 ",
		"depth": "^400 ", "depth?instrument=IF2501&limit=5001": "^400 ", "depth?instrument=IF2501&limit=x": "^400 ", "depth?instrument=IF2510": "^404 ",
	} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+gateway+"/v1/"+path, nil)
		succeed(t, err)
		answer, err := http.DefaultClient.Do(r)
		succeed(t, err)
		body, _ := io.ReadAll(answer.Body)
		answer.Body.Close()
		if got := answer.Status + " " + string(body); !regexp.MustCompile(want).MatchString(got) || !json.Valid(body) {
			t.Errorf("%s: %s", path, got)
		}
	}

	ca := identitytest.Authority(t, "test")
	secured, _ := v.gateway(identitytest.Source(t, ca, identity.Identity{Cluster: "test", Role: identity.Reader}))
	dir := identitytest.NewDir(t)
	dir.Put(identitytest.Pair(t, ca, identity.Identity{Cluster: "test", Role: identity.Trader, Participant: "alice"}), identitytest.Bundle(ca))
	alice := openLookups(t, countinghouse.LookupOptions{Servers: []string{secured}, TLSDir: dir.Path})
	expectPresent(t, alice, `^7 open sell 1 at 3950.2; 7 has \S+ CNY$`)
	_, ofAnother := alice.Holdings(t.Context(), "1")
	_, ofDepth := alice.Depth(t.Context(), "IF2501", 1)
	if status.Code(ofAnother) != codes.PermissionDenied || status.Code(ofDepth) != codes.PermissionDenied {
		t.Errorf("a trader gets %v and %v", ofAnother, ofDepth)
	}
}

func TestThePresentHasNoVoidOrder(t *testing.T) {
	long.Scenario(t)
	v := venueOf(t, gatewaytest.StartSplit(t))
	l := openLookups(t, countinghouse.LookupOptions{Shards: v.shards})
	rest := func(price string, isDurable bool) {
		r := oneLot("IF2501", 1, countinghouse.Sell, price)
		r.Durable = isDurable
		_, err := v.trader.Submit(patient(t), r)
		succeed(t, err)
	}
	rest("3950", true)
	expectPresent(t, l, "^1 open sell 1 at 3950; 1 has")
	v.Void(t, func() { rest("3951", false) })
	rest("3952", true)
	const want = "^1 open sell 1 at 3950; 1 open sell 1 at 3952; 1 has"
	expectPresent(t, l, want)
	expectPresent(t, openLookups(t, countinghouse.LookupOptions{Shards: v.shards}), want)
}
