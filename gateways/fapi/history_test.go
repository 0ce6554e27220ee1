package fapi

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/params"
	"github.com/countinghouse/countinghouse/gateways/fapi/signature"
	"github.com/countinghouse/countinghouse/gateways/fapi/span"
	"github.com/countinghouse/countinghouse/gateways/internal/orders"
	"github.com/countinghouse/countinghouse/gateways/names"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/record/clientid"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

// everybody may do everything, and the API key is the account's number.
type everybody struct{}

func (everybody) Market(*http.Request) error { return nil }

func (everybody) Holder(key string) *Holder {
	account, _ := strconv.ParseUint(key, 10, 64)
	return &Holder{Account: account, May: func(string) error { return nil }}
}

// fixture is a server before a real exchange with a real shard.
type fixture struct {
	t       *testing.T
	options Options
	entry   pb.OrderEntryClient
}

func start(t *testing.T) *fixture {
	t.Helper()
	return fixtureOf(t, gatewaytest.Start(t, 1))
}

func fixtureOf(t *testing.T, w *gatewaytest.World) *fixture {
	return &fixture{t, Options{
		Exchange: w.Exchange, Storage: w.Storage, Tapes: w.Tapes, Access: everybody{}, CallMax: 10 * time.Second, ReadMax: time.Second,
		Log: slog.New(slog.DiscardHandler),
	}, pb.NewOrderEntryClient(w.Exchange)}
}

// submit sends an order over gRPC, and returns its id.
func (f *fixture) submit(account uint64, side pb.Side, price string, volume int64, text string) string {
	f.t.Helper()
	o, err := f.entry.Submit(f.t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: account, Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: volume, ClientOrderText: text, Durable: true,
	})
	if err != nil || o.RejectReason != "" {
		f.t.Fatal(o, err)
	}
	return strconv.FormatUint(o.OrderId, 10)
}

// server starts a server with no cached state.
func (f *fixture) server() *Server {
	s := New(f.options)
	f.t.Cleanup(s.Stop)
	return s
}

// get carries out a call for account 1 without a signature, and returns its answer as JSON.
func get(t *testing.T, s *Server, do func(*Server, *request) (any, error), query string) string {
	t.Helper()
	r := httptest.NewRequest(http.MethodGet, "/?"+query, nil)
	values, _, err := signature.Read(r)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	out, err := do(s, &request{Context: ctx, Values: values, holder: everybody{}.Holder("1")})
	if err != nil {
		return err.Error()
	}
	text, err := json.Marshal(out)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// A freshly started server reports earlier trades.
func TestHistoryIsReadFromTheShards(t *testing.T) {
	f := start(t)
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 2, "a")
	f.submit(2, pb.Side_SIDE_SELL, "3921.8", 2, "b")
	filled := f.submit(1, pb.Side_SIDE_BUY, "3921.8", 3, "my order")
	f.submit(2, pb.Side_SIDE_BUY, "3900", 1, "c")
	s := f.server()
	for _, c := range []struct {
		what  string
		do    func(*Server, *request) (any, error)
		query string
		want  []string
	}{
		{"an order by its id", (*Server).order, "orderId=" + filled, []string{`"status":"FILLED"`, `"executedQty":"3"`, `"avgPrice":"3921.53333"`, `"side":"BUY"`}},
		{"an order by its sender's text", (*Server).order, "origClientOrderId=my%20order", []string{`"orderId":` + filled}},
		{"another account's order", (*Server).order, "origClientOrderId=c", []string{"-2013"}},
		{"trades", (*Server).aggTrades, "", []string{`"p":"3921.4","q":"2"`, `"p":"3921.8","q":"1"`, `"m":false`}},
		{"the last trade", (*Server).trades, "limit=1", []string{`"price":"3921.8"`, `"qty":"1"`, `"quoteQty":"1176540.00"`}},
		{"own trades", (*Server).userTrades, "", []string{`"orderId":` + filled, `"maker":false`, `"commission":"54.12"`, `"side":"BUY"`}},
		{"bars", (*Server).klines, "interval=1m", []string{`"3921.4","3921.8","3921.4","3921.8","3"`}},
		{"bars of a day", (*Server).klines, "interval=1d&startTime=1", []string{`"3921.4","3921.8","3921.4","3921.8","3"`}},
		{"trades from tomorrow on", (*Server).aggTrades, "startTime=" + strconv.FormatInt(time.Now().Add(24*time.Hour).UnixMilli(), 10), []string{"[]"}},
	} {
		got := get(t, s, c.do, "symbol=IF2501&"+c.query)
		for _, want := range c.want {
			if !strings.Contains(got, want) {
				t.Errorf("%s: %s has no %s", c.what, got, want)
			}
		}
	}
	// Trades that have dropped off the tape are read from the shard.
	r := &request{Context: t.Context(), Values: map[string]string{}, holder: everybody{}.Holder("1")}
	p, err := span.Of(r.Values, 1)
	if err != nil {
		t.Fatal(err)
	}
	in, err := s.instrument(t.Context(), "IF2501")
	if err != nil {
		t.Fatal(err)
	}
	if err := s.fromShard(r, in, p); err != nil || len(p.Cut()) != 2 {
		t.Errorf("trades among the account's records: %d, %v", len(p.Cut()), err)
	}
}

// An order that traded before the server started is reported with all its trades.
func TestAnOrderThatHadTradedBefore(t *testing.T) {
	f := start(t)
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 2, "a")
	id := f.submit(1, pb.Side_SIDE_BUY, "3921.8", 3, "b")
	s := f.server()
	has := func(do func(*Server, *request) (any, error), query string, all ...string) bool {
		got := get(t, s, do, "symbol=IF2501&"+query)
		return !slices.ContainsFunc(all, func(want string) bool { return !strings.Contains(got, want) })
	}
	if !has((*Server).openOrders, "", `"status":"PARTIALLY_FILLED"`, `"avgPrice":"3921.4"`, `"time":`) {
		t.Errorf("while it rests: %s", get(t, s, (*Server).openOrders, ""))
	}
	s = f.server()
	if _, err := s.trader(t.Context(), 1); err != nil { // follows the order from here on
		t.Fatal(err)
	}
	f.submit(2, pb.Side_SIDE_SELL, "3921.8", 1, "c")
	for !has((*Server).order, "orderId="+id, `"status":"FILLED"`) {
		if !sleep.For(t.Context(), 10*time.Millisecond) {
			t.Fatal("it is never filled")
		}
	}
	if !has((*Server).order, "orderId="+id, `"avgPrice":"3921.53333"`, `"cumQuote":"3529380.00"`, `"time":`) {
		t.Errorf("once it is filled: %s", get(t, s, (*Server).order, "symbol=IF2501&orderId="+id))
	}
}

// If events are missed while a caller waits for an order, the order is found in the list of live orders.
func TestAnOrderIsFoundAfterAGap(t *testing.T) {
	f := start(t)
	id, err := strconv.ParseUint(f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "a"), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	gap := &trader{Server: f.server(), account: 1, orders: map[uint64]*state{id: {}}, entered: map[string]bool{}, byClient: map[uint64]uint64{}, fresh: make(chan struct{}), changed: make(chan struct{})}
	waits, found := make(chan struct{}, 10), make(chan *state)
	go func() {
		found <- gap.awaitEvent(t.Context(), id, awaitMax, func(o *state) bool {
			waits <- struct{}{}
			return o.Volume == 1
		})
	}()
	<-waits
	if err := gap.load(t.Context()); err != nil {
		t.Fatal(err)
	}
	if <-found == nil {
		t.Error("it was not found")
	}

	// An order that another exchange has filled before it died is in no list. The shard has it.
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1, "b")
	if id, err = strconv.ParseUint(f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1, "c"), 10, 64); err != nil {
		t.Fatal(err)
	}
	in, err := gap.instrument(t.Context(), "IF2501")
	if err != nil {
		t.Fatal(err)
	}
	if o := gap.await(t.Context(), in, id, (*state).Done); o == nil || o.status() != statusFilled {
		t.Errorf("an order that was filled: %v", o)
	}
}

// All orders of an account can be listed: those from before the server began, and one that was sent just now.
func TestAllOrders(t *testing.T) {
	f := start(t)
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1, "not mine")
	filled := f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1, "a")
	s := f.server()
	r := &request{Context: t.Context(), holder: everybody{}.Holder("1"), until: time.Now().Add(time.Minute), Values: params.Values{
		"batchOrders": `[{"symbol":"IF2501","side":"BUY","type":"LIMIT","quantity":"1","price":"3900"},{"symbol":"IF2501","side":"BUY","type":"LIMIT","quantity":0,"price":"3900"}]`,
	}}
	out, err := s.submitBatch(r)
	if got := string(encode(out)); err != nil || strings.Count(got, `"status":"NEW"`) != 1 || !strings.Contains(got, `"code":-4003`) {
		t.Fatalf("a good and a bad order: %s, %v", got, err)
	}
	got := get(t, s, (*Server).allOrders, "symbol=IF2501")
	if strings.Count(got, `"orderId"`) != 2 || !strings.Contains(got, `"orderId":`+filled) || !strings.Contains(got, `"status":"NEW"`) {
		t.Errorf("all orders: %s", got)
	}
	if got := get(t, s, (*Server).allOrders, "symbol=IF2501&limit=1"); strings.Count(got, `"orderId"`) != 1 || !strings.Contains(got, `"status":"NEW"`) {
		t.Errorf("the last one: %s", got)
	}
	if got := get(t, s, (*Server).cancelBatch, "symbol=IF2501&orderidlist=%5B"+filled+"%2C77%5D"); strings.Count(got, `"code":-2011`) != 2 {
		t.Errorf("cancels of orders that are done or unknown: %s", got)
	}
}

// A bot's GTC order survives the settlement, and is reported unchanged. A day order ends there, on a date that nobody knows before.
func TestGTCOutlivesTheDay(t *testing.T) {
	f := start(t)
	s := f.server()
	r := &request{Context: t.Context(), holder: everybody{}.Holder("1"), until: time.Now().Add(time.Minute), Values: map[string]string{
		"symbol": "IF2501", "side": "BUY", "type": "LIMIT", "quantity": "1", "price": "3900", "timeInForce": "GTC",
	}}
	if _, err := s.submit(r); err != nil {
		t.Fatal(err)
	}
	f.submit(1, pb.Side_SIDE_BUY, "3899", 1, "a day's")
	before := get(t, s, (*Server).openOrders, "")
	for _, once := range []string{`"timeInForce":"GTC"`, `"timeInForce":"GTD"`, `"goodTillDate"`} {
		if strings.Count(before, once) != 1 {
			t.Errorf("before the settlement, want one %s: %s", once, before)
		}
	}
	prices := map[string]string{"IF2501": "3921.4", "IC2501": "5800.0", "IH2501": "2600.0"}
	if _, err := pb.NewControlClient(f.options.Exchange).Settle(t.Context(), &pb.SettleRequest{Day: 20250102, Prices: prices}); err != nil {
		t.Fatal(err)
	}
	if got := get(t, s, (*Server).openOrders, ""); strings.Count(got, `"orderId"`) != 1 || !strings.Contains(got, `"timeInForce":"GTC"`) {
		t.Errorf("after it: %s", got)
	}
}

// forgetful is an exchange whose first answers get lost.
type forgetful struct {
	pb.OrderEntryClient
	lost int
}

func (f *forgetful) Submit(ctx context.Context, r *pb.SubmitRequest, o ...grpc.CallOption) (*pb.OrderResponse, error) {
	got, err := f.OrderEntryClient.Submit(ctx, r, o...)
	if f.lost--; f.lost >= 0 {
		return nil, status.Error(codes.Unavailable, "the connection broke")
	}
	return got, err
}

// An order whose answer is lost is sent again, and counts once.
func TestLostAnswers(t *testing.T) {
	f := start(t)
	s := f.server()
	submit := func(lost int, window time.Duration) string {
		s.entry = &forgetful{f.entry, lost}
		r := &request{Context: t.Context(), holder: everybody{}.Holder("1"), signed: fmt.Sprint("timestamp=", lost), until: time.Now().Add(window), Values: map[string]string{
			"symbol": "IF2501", "side": "BUY", "type": "LIMIT", "quantity": "1", "price": "3900",
		}}
		out, err := s.submit(r)
		if err != nil {
			return err.Error()
		}
		return string(encode(out))
	}
	if got := submit(3, time.Minute); !strings.Contains(got, `"status":"NEW"`) {
		t.Errorf("after three lost answers: %s", got)
	}
	if got := submit(1000, 3*time.Second); !strings.Contains(got, "-1007") || !regexp.MustCompile(`origClientOrderId \d{19}`).MatchString(got) {
		t.Errorf("without an answer: %s", got)
	}
	live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
	if err != nil || len(live.Orders) != 2 {
		t.Errorf("two orders were placed, %v rest, %v", live, err)
	}
}

// A triggered order keeps its trigger time across a settlement.
func TestWhenAnOrderWasTriggered(t *testing.T) {
	f := start(t)
	o, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", TriggerPrice: "3921.4", Volume: 1, TimeInForce: pb.TimeInForce_TIME_IN_FORCE_GTC,
	})
	if err != nil || o.RejectReason != "" {
		t.Fatal(o, err)
	}
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1, "a")
	f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1, "b")
	f.submit(2, pb.Side_SIDE_BUY, "3800", 1, "c") // durable, so all earlier ones are too
	s := f.server()
	query := "symbol=IF2501&algoId=" + strconv.FormatUint(o.OrderId, 10)
	before := get(t, s, conditional((*Server).conditionalOrder), query)
	if !strings.Contains(before, `"algoStatus":"TRIGGERED"`) {
		t.Fatal(before)
	}
	prices := map[string]string{"IF2501": "3921.4", "IC2501": "5800.0", "IH2501": "2600.0"}
	if _, err := pb.NewControlClient(f.options.Exchange).Settle(t.Context(), &pb.SettleRequest{Day: 20250102, Prices: prices}); err != nil {
		t.Fatal(err)
	}
	f.submit(2, pb.Side_SIDE_BUY, "3800", 1, "d")
	triggered := regexp.MustCompile(`"triggerTime":\d+`)
	if after := get(t, s, conditional((*Server).conditionalOrder), query); triggered.FindString(after) != triggered.FindString(before) {
		t.Errorf("before the settlement %s, after it %s", before, after)
	}
}

// overloaded is an exchange that takes no cancels.
type overloaded struct{ pb.OrderEntryClient }

func (overloaded) Cancel(context.Context, *pb.CancelRequest, ...grpc.CallOption) (*pb.OrderResponse, error) {
	return &pb.OrderResponse{RejectReason: "backlog-full", Message: "the outbox is full"}, nil
}

// Cancelling all orders, or all conditional orders, reports an error if some of them remain.
func TestCancelsOfAllThatAreRefused(t *testing.T) {
	f := start(t)
	f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "rests")
	o, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Kind: pb.Kind_KIND_MARKET, TriggerPrice: "3930", Volume: 1,
	})
	if err != nil || o.RejectReason != "" {
		t.Fatal(o, err)
	}
	s := f.server()
	s.entry = overloaded{f.entry}
	for _, all := range []func(*Server, *request) (any, error){(*Server).cancelAll, conditional((*Server).cancelAll)} {
		if got := get(t, s, all, "symbol=IF2501"); !strings.Contains(got, "outbox is full") {
			t.Errorf("answered with %s", got)
		}
	}
	s.entry = f.entry
	get(t, s, conditional((*Server).cancelAll), "symbol=IF2501")
	live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
	if err != nil || len(live.Orders) != 1 || live.Orders[0].Trigger != 0 {
		t.Errorf("%v, %v", live, err)
	}
}

// A key for an account that is not open gets a clear answer, and works once it is.
func TestAnAccountThatIsNotOpen(t *testing.T) {
	s := start(t).server()
	r := &request{Context: t.Context(), holder: everybody{}.Holder("77"), Values: map[string]string{}}
	if _, err := s.openOrders(r); err == nil || errcode.Of(err).Code != errcode.NoKey {
		t.Errorf("open orders: %v", err)
	}
	if _, err := s.trader(t.Context(), 77); err == nil || errcode.Of(err).Code != errcode.NoKey {
		t.Errorf("its trader: %v", err)
	}
	if _, err := s.accounts.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: 77}); err != nil {
		t.Fatal(err)
	}
	for _, err := s.trader(t.Context(), 77); err != nil; _, err = s.trader(t.Context(), 77) {
		if !sleep.For(t.Context(), 10*time.Millisecond) {
			t.Fatal(err)
		}
	}
}

// owner is an exchange whose accounts also hold half a bitcoin.
type owner struct{ pb.AccountsClient }

func (o owner) Account(ctx context.Context, r *pb.AccountRequest, options ...grpc.CallOption) (*pb.AccountResponse, error) {
	a, err := o.AccountsClient.Account(ctx, r, options...)
	if err == nil {
		a.Assets = []*pb.AssetBalance{{Asset: "BTC", Balance: "0.50000000", Locked: "0.10000000", Free: "0.40000000"}}
	}
	return a, err
}

func TestAssetsStandBesideMoney(t *testing.T) {
	s := start(t).server()
	s.accounts = owner{s.accounts}
	for name, do := range map[string]func(*Server, *request) (any, error){"balance": (*Server).balance, "account": (*Server).account} {
		got := get(t, s, do, "")
		for _, want := range []string{`"asset":"CNY"`, `"asset":"BTC"`, `"walletBalance":"0.50000000"`, `"availableBalance":"0.40000000"`} {
			if !strings.Contains(got, want) {
				t.Errorf("%s lacks %s: %s", name, want, got)
			}
		}
	}
}

func limitOrder(t *testing.T, more map[string]string) *request {
	values := map[string]string{"symbol": "IF2501", "side": "BUY", "type": "LIMIT", "quantity": "1", "price": "3900"}
	maps.Copy(values, more)
	return &request{Context: t.Context(), holder: everybody{}.Holder("1"), until: time.Now().Add(time.Minute), Values: values}
}

// The rate limit applies before the exchange looks for the first attempt.
func TestARetryOverTheRateIsNoRejection(t *testing.T) {
	f := start(t)
	f.options.Exchange = &gatewaytest.Crowded{ClientConnInterface: f.options.Exchange}
	if out, err := f.server().submit(limitOrder(t, nil)); err != nil || !strings.Contains(string(encode(out)), `"status":"NEW"`) {
		t.Error(out, err)
	}
}

// A bot that hears "does not exist" places the order again.
func TestAnOrderThatOnlyTheExchangeKnows(t *testing.T) {
	f := start(t)
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1, "b")
	id := f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1, "c")
	f.options.Storage = nil
	if got := get(t, f.server(), (*Server).order, "symbol=IF2501&origClientOrderId=c"); !strings.Contains(got, "-1007") || !strings.Contains(got, "orderId "+id) {
		t.Error(got)
	}
	if got := get(t, f.server(), (*Server).order, "symbol=IC2501&origClientOrderId=c"); !strings.Contains(got, "-2013") {
		t.Errorf("in another instrument: %s", got)
	}
}

// A failover can undo a fill or a cancel that was not stored yet.
func TestFinishedOrdersAreForgottenInAGap(t *testing.T) {
	gap := &trader{
		Server: start(t).server(), account: 1, orders: map[uint64]*state{7: {Order: orders.Order{ID: 7, Status: orders.Filled}}},
		byClient: map[uint64]uint64{}, fresh: make(chan struct{}), changed: make(chan struct{}),
	}
	gap.lose(status.Error(codes.Unavailable, "another exchange has taken over"))
	if o, _ := gap.find(7, 0); o != nil {
		t.Errorf("still known: %+v", o)
	}
}

// amnesic is an exchange that has forgotten all client order ids.
type amnesic struct{ pb.OrderEntryClient }

func (amnesic) OrderStatus(context.Context, *pb.OrderStatusRequest, ...grpc.CallOption) (*pb.OrderStatusResponse, error) {
	return nil, status.Error(codes.NotFound, "no such request")
}

func TestClientOrderIDsOutlastAGap(t *testing.T) {
	f := start(t)
	s := f.server()
	s.entry = amnesic{s.entry}
	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "b")
	if _, err := s.submit(limitOrder(t, map[string]string{"newClientOrderId": "c"})); err != nil {
		t.Fatal(err)
	}
	f.submit(2, pb.Side_SIDE_BUY, "3800", 1, "d") // durable, so all earlier ones are too
	bot, err := s.trader(t.Context(), 1)
	if err == nil {
		bot.lose(errMissed)
		err = bot.load(t.Context())
	}
	if got := get(t, s, (*Server).order, "symbol=IF2501&origClientOrderId=c"); err != nil || !strings.Contains(got, `"status":"FILLED"`) {
		t.Error(got, err)
	}
}

// A stop that triggers after the account was loaded stays triggered when its earlier history is read.
func TestAListedStopStaysTriggered(t *testing.T) {
	f := start(t)
	o, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", TriggerPrice: "3921.4", Volume: 1, Durable: true,
	})
	if err != nil || o.RejectReason != "" {
		t.Fatal(o, err)
	}
	s := f.server()
	account, err := s.trader(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	f.submit(2, pb.Side_SIDE_SELL, "3921.4", 1, "a")
	f.submit(1, pb.Side_SIDE_BUY, "3921.4", 1, "b")
	for now, changed := account.find(o.OrderId, 0); now.waits(); now, changed = account.find(o.OrderId, 0) {
		<-changed
	}
	if got := get(t, s, conditional((*Server).conditionalOrder), fmt.Sprint("symbol=IF2501&algoId=", o.OrderId)); !strings.Contains(got, `"algoStatus":"TRIGGERED"`) {
		t.Error(got)
	}
}

// Other clients of the account may give an order a new id with every amend. Only the first and the latest are kept.
func TestAmendsLeaveNoIDsBehind(t *testing.T) {
	f := start(t)
	account, err := f.server().trader(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	id, _ := strconv.ParseUint(f.submit(1, pb.Side_SIDE_BUY, "3900", 20, "first"), 10, 64)
	for n := range int64(10) {
		if o, err := f.entry.Amend(t.Context(), &pb.AmendRequest{Instrument: "IF2501", Account: 1, OrderId: id, ClientOrderId: uint64(1 + n), Price: "3900", Volume: 10 - n}); err != nil || o.RejectReason != "" {
			t.Fatal(o, err)
		}
	}
	for now, changed := account.find(id, 0); now == nil || now.Volume > 1; now, changed = account.find(id, 0) {
		<-changed
	}
	first, _ := clientid.Of("first")
	if account.idOf(first) != id || account.idOf(10) != id || account.idOf(9) != 0 {
		t.Errorf("orders by the first, the latest and an earlier id: %d, %d, %d", account.idOf(first), account.idOf(10), account.idOf(9))
	}
}

// Only a stop that fails when it triggers is rejected. An order that has rested is cancelled.
func TestAnOrderThatCannotReturnIsCanceled(t *testing.T) {
	for trigger, want := range map[pb.Trigger]string{0: statusCanceled, 1: statusRejected} {
		o := &state{trigger: trigger, Order: orders.Order{Status: orders.New}}
		e := &pb.Execution{Kind: pb.ExecutionKind_EXECUTION_KIND_CANCELED, Order: &pb.OrderEvent{CancelReason: pb.CancelReason_CANCEL_REASON_FUNDS}}
		if o.apply(recordOf(e), names.Name{}); o.status() != want {
			t.Errorf("trigger %d: %s, want %s", trigger, o.status(), want)
		}
	}
}

// A settlement changes the prices of a contract that has not traded.
func TestTickersFollowASettlement(t *testing.T) {
	f := start(t)
	s := f.server()
	for day, follow := range []func(context.Context, func(any)) error{
		func(ctx context.Context, publish func(any)) error {
			return s.followTicker(ctx, "IF2501", "24hrTicker", publish)
		},
		func(ctx context.Context, publish func(any)) error { return s.tickers(ctx, "24hrTicker", publish) },
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
		price := fmt.Sprint(3950+day, ".0")
		settle := sync.OnceFunc(func() {
			prices := map[string]string{"IF2501": price, "IC2501": "5800.0", "IH2501": "2600.0"}
			if _, err := pb.NewControlClient(f.options.Exchange).Settle(ctx, &pb.SettleRequest{Day: uint32(20250102 + day), Prices: prices}); err != nil {
				t.Error(err)
			}
		})
		err := follow(ctx, func(message any) {
			if settle(); strings.Contains(string(encode(message)), `"x":"`+price) {
				cancel()
			}
		})
		if cancel(); !errors.Is(err, context.Canceled) {
			t.Errorf("stream %d has no new settlement price: %v", day, err)
		}
	}
}
