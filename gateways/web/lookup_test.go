package web

import (
	"bufio"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/web/watch"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// newsUntil returns a page's news until they have had all the texts.
func (g *gateway) newsUntil(texts ...string) (all string) {
	g.t.Helper()
	answer, err := g.client.Get(g.url + "/watch?instrument=IF2501")
	if err != nil {
		g.t.Fatal(err)
	}
	defer answer.Body.Close()
	lines := bufio.NewScanner(answer.Body)
	for _, text := range texts {
		for !strings.Contains(all, text) {
			if !lines.Scan() {
				g.t.Fatalf("no %s in %s", text, all)
			}
			all += lines.Text()
		}
	}
	return all
}

func TestThePageShowsATraderOnlyTheMarketAndOwnOrders(t *testing.T) {
	// The secured exchange knows the accounts' owners, and none of the orders, as if it had forgotten their ids.
	w, s := gatewaytest.Start(t, 1), secure(t)
	for _, at := range []grpc.ClientConnInterface{w.Exchange, dial(t, s.exchange, identitytest.Source(t, s.ca, operator).Client(exchangeID))} {
		if _, err := pb.NewAccountsClient(at).OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: 7, Participant: "alice"}); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := pb.NewAccountsClient(w.Exchange).Deposit(t.Context(), &pb.CashRequest{Account: 7, Money: "1000000"}); err != nil {
		t.Fatal(err)
	}
	submit := func(account uint64, side pb.Side) string {
		o := buy(1)
		o.Account, o.Side, o.ClientOrderText, o.Durable = account, side, "a/b & c", true
		got, err := pb.NewOrderEntryClient(w.Exchange).Submit(t.Context(), o)
		if err != nil || got.RejectReason != "" {
			t.Fatal(got, err)
		}
		return fmt.Sprint(got.OrderId)
	}
	own, other := submit(7, pb.Side_SIDE_BUY), submit(2, pb.Side_SIDE_SELL)
	hub := watch.New(watch.Config{Exchange: w.Exchange, Storage: w.Storage, Tapes: w.Tapes, Log: discard})
	go hub.Run(t.Context())
	eventually(t, "the hub knows the instrument", func() bool { return hub.Knows("IF2501") })
	source := identitytest.Source(t, s.ca, alice)
	g := startWith(t, Options{Exchange: dial(t, s.exchange, source.Client(exchangeID)), Access: Access{TLS: source}, Watch: hub})
	as := func(id identity.Identity) *gateway {
		config := identitytest.Source(t, s.ca, id).ClientConfig(alice)
		return &gateway{t: t, url: "https://" + g.address, client: &http.Client{Transport: &http.Transport{TLSClientConfig: config}, Timeout: time.Minute}}
	}

	as(reader).newsUntil(`"trade":false`, "event: shards", other, `{"IF2501":"3921.4"}`)
	if news := as(alice).newsUntil(`"trade":true`, "event: trades", "event: opens"); strings.Contains(news, other) || strings.Contains(news, "event: shards") {
		t.Errorf("a trader gets %s", news)
	}
	const named = "?clientOrderId=a%2Fb+%26+c&account="
	for _, c := range []struct {
		who  identity.Identity
		path string
		code int
		has  string
	}{
		{reader, "/" + own, 200, "with order " + other},
		{reader, "/0", 404, "nothing is stored"},
		{reader, named + "2", 200, other},
		{reader, named + "1", 404, "has no order"},
		{reader, named + "0", 400, "account"},
		{alice, "/" + own, 200, `"more":"trade `},
		{alice, "/" + other, 404, "nothing is stored"},
		{alice, named + "7", 200, own},
		{alice, named + "2", 403, "not-your-account"},
		{bob, "/" + own, 403, "own gateway"},
		{bob, named + "7", 403, "own gateway"},
	} {
		if code, text := as(c.who).call("GET", "/watch/orders/IF2501"+c.path, ""); code != c.code || !strings.Contains(text, c.has) {
			t.Errorf("%s asks for %s: %d %s", c.who, c.path, code, text)
		}
	}
	// A browser adds the trader's certificate or key to the requests of other sites too.
	for _, header := range []string{"Origin: https://example.com", "Origin: null", "Sec-Fetch-Site: same-site", "Content-Type: text/plain"} {
		if code, text := as(alice).call("POST", "/v1/orders", order1, header); code == http.StatusOK {
			t.Errorf("an order with %s: %s", header, text)
		}
	}
}

func TestALongLifeSaysThatItIsCut(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.Start(t, 1)
	entry := pb.NewOrderEntryClient(w.Exchange)
	o, err := entry.Submit(t.Context(), buy(1))
	if err != nil {
		t.Fatal(err)
	}
	for i := range 1000 {
		got, err := entry.Amend(t.Context(), &pb.AmendRequest{Instrument: "IF2501", Account: 1, OrderId: o.OrderId, Price: fmt.Sprint(3800 + i%2), Volume: 1})
		if err != nil || got.RejectReason != "" {
			t.Fatal(got, err)
		}
	}
	w.Drain(t)
	hub := watch.New(watch.Config{Exchange: w.Exchange, Storage: w.Storage, Tapes: w.Tapes, Log: discard})
	if err := hub.Check(t.Context(), "IF2501"); err != nil {
		t.Fatal(err)
	}
	life, err := hub.Life(t.Context(), "IF2501", o.OrderId)
	if err != nil {
		t.Fatal(err)
	}
	if account, own := watch.ForOwner(life); account != 1 || !strings.Contains(own[len(own)-1].More, "only the first 1000") {
		t.Errorf("account %d, and the last step is %+v", account, own[len(own)-1])
	}
}
