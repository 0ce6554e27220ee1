package fapi

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/fapi/listenkey"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
)

// later starts a server that finds the records so far only in the shards.
func (f *fixture) later(w *gatewaytest.World) *Server {
	f.options.Storage, f.options.Tapes = w.Later(f.t)
	return f.server()
}

// trade lets account 1 trade one lot with account 2. Both net their positions.
func (f *fixture) trade(instrument string, side pb.Side, price string) {
	f.t.Helper()
	for _, r := range []*pb.SubmitRequest{{Account: 2, Side: pb.Side(record.Side(side).Opposite())}, {Account: 1, Side: side, Durable: true}} {
		r.Instrument, r.Offset, r.Price, r.Volume = instrument, pb.Offset_OFFSET_NET, price, 1
		if o, err := f.entry.Submit(f.t.Context(), r); err != nil || o.RejectReason != "" {
			f.t.Fatal(o, err)
		}
	}
}

// has checks that an answer has some texts, and lacks those that begin with "!".
func has(t *testing.T, answer string, texts ...string) {
	t.Helper()
	for _, text := range texts {
		if bare, unwanted := strings.CutPrefix(text, "!"); strings.Contains(answer, bare) == unwanted {
			t.Errorf("want %s in %s", text, answer)
		}
	}
}

// events subscribes to the stream of account 1. next returns its next message with a text.
func events(t *testing.T, s *Server) (next func(text string) string) {
	t.Helper()
	return eventsAt(t, s, "/ws")
}

func eventsAt(t *testing.T, s *Server, path string) (next func(text string) string) {
	t.Helper()
	mux := http.NewServeMux()
	s.Streams(mux.Handle)
	web := httptest.NewServer(mux)
	t.Cleanup(web.Close)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	t.Cleanup(cancel)
	c, _, err := websocket.Dial(ctx, web.URL+path, nil) //nolint:bodyclose // Dial closes it
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.CloseNow() })
	next = func(text string) string {
		t.Helper()
		for {
			_, message, err := c.Read(ctx)
			if err != nil {
				t.Fatalf("no message has %s: %v", text, err)
			}
			if strings.Contains(string(message), text) {
				return string(message)
			}
		}
	}
	if err := c.Write(ctx, websocket.MessageText, encode(object{"method": "SUBSCRIBE", "params": []string{listenkey.Of("1", "")}, "id": 1})); err != nil {
		t.Fatal(err)
	}
	next(`"result"`)
	return next
}

// listLike lists instruments with the terms of IF2501.
func listLike(t *testing.T, w *gatewaytest.World, names ...string) {
	t.Helper()
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range names {
		terms := set.Instruments[0]
		terms.Symbol = record.MustSymbol(name)
		w.ListNew(t, terms)
	}
}

func TestEveryTickerIsWhole(t *testing.T) {
	long.Scenario(t)
	var names []string
	for i := range 70 {
		names = append(names, fmt.Sprint("X", i))
	}
	w := gatewaytest.StartWithAll(t, names)
	f := fixtureOf(t, w)
	listLike(t, w, names...)
	for _, name := range names {
		f.trade(name, pb.Side_SIDE_BUY, "3910")
		f.trade(name, pb.Side_SIDE_SELL, "3900")
	}
	got := get(t, f.later(w), (*Server).ticker, "")
	for _, want := range []string{`"openPrice":"3910.0"`, `"highPrice":"3910.0"`, `"lowPrice":"3900.0"`, `"count":2`, `"priceChange":"-10.0"`, `"lastQty":"1"`} {
		if n := strings.Count(got, want); n != len(names) {
			t.Errorf("%d of %d tickers have %s", n, len(names), want)
		}
	}
}

// A ticker and bars that were read once follow trades, busts and settlements.
func TestTheDayIsKeptUpToDate(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.trade("IF2501", pb.Side_SIDE_BUY, "3950")
	f.trade("IF2501", pb.Side_SIDE_BUY, "3900")
	s := f.later(w)
	day := func(texts ...string) {
		t.Helper()
		if _, err := s.listed.Current(t.Context()); err != nil {
			t.Fatal(err)
		}
		has(t, get(t, s, (*Server).ticker, "symbol=IF2501")+get(t, s, (*Server).klines, "symbol=IF2501&interval=1d"), texts...)
	}
	day(`"highPrice":"3950.0"`, `"count":2`, `"3950.0",`)
	f.trade("IF2501", pb.Side_SIDE_BUY, "3890")
	day(`"openPrice":"3950.0"`, `"lowPrice":"3890.0"`, `"count":3`)
	w.Bust(t, 0)
	day(`"openPrice":"3900.0"`, `"highPrice":"3900.0"`, `"count":2`, "!3950.0")
	prices := map[string]string{"IF2501": "3920", "IC2501": "5800.0", "IH2501": "2600.0"}
	if _, err := pb.NewControlClient(w.Exchange).Settle(t.Context(), &pb.SettleRequest{Day: 20250102, Prices: prices}); err != nil {
		t.Fatal(err)
	}
	f.trade("IF2501", pb.Side_SIDE_BUY, "3930")
	day(`"openPrice":"3930.0"`, `"lowPrice":"3930.0"`, `"count":1`, `"priceChange":"10.0"`)
}

var earliest = regexp.MustCompile(`^-1130: startTime: give (\d+) or later`)

func TestTrimmedRecordsAreNotMadeUp(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.trade("IF2501", pb.Side_SIDE_BUY, "3950")
	f.submit(2, pb.Side_SIDE_SELL, "3900", 2, "")
	done := f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "")
	partly := f.submit(1, pb.Side_SIDE_BUY, "3900", 3, "")
	untouched := f.submit(1, pb.Side_SIDE_SELL, "3990", 2, "")
	w.Trim(t)
	s := f.later(w)
	ask := func(do func(*Server, *request) (any, error), query string) string {
		return get(t, s, do, "symbol=IF2501&"+query)
	}
	has(t, ask((*Server).ticker, ""), `"lastPrice":"3900.0"`, `"volume":"3"`, "!openPrice", "!highPrice", "!count", "!priceChange", "!lastQty")
	has(t, ask((*Server).openOrders, ""), partly, untouched, `!"time"`, "!updateTime")
	has(t, ask((*Server).order, "orderId="+partly), `"executedQty":"1"`, "!avgPrice", "!cumQuote")
	has(t, ask((*Server).order, "orderId="+done), "-1130", "lake")
	has(t, ask((*Server).cancel, "orderId="+done), "-2011")
	has(t, ask((*Server).klines, "interval=1m&startTime=1"), "-1130")
	has(t, ask((*Server).klines, "interval=1m"), "[", "!-1")
	has(t, ask((*Server).aggTrades, "endTime=1000"), "-1130")
	has(t, ask((*Server).trades, ""), "[]")
	lists := []func(*Server, *request) (any, error){(*Server).allOrders, (*Server).userTrades, (*Server).income}
	for _, list := range lists {
		for _, query := range []string{"", "startTime=1", "endTime=1000"} {
			refusal := earliest.FindStringSubmatch(ask(list, query))
			if refusal == nil {
				t.Fatalf("%q: %s", query, ask(list, query))
			}
			has(t, ask(list, "startTime="+refusal[1]), "[]")
		}
	}
	s.defaultSpan = 0 // as if the trimmed records were a week old
	for _, list := range lists {
		has(t, ask(list, ""), "[]")
	}
	s.defaultSpan = defaultSpan
	has(t, ask((*Server).userTrades, "orderId="+partly), "-1130")
	has(t, ask((*Server).allOrders, "orderId="+done), "-1130")

	// The first sale closes a lot whose cost was trimmed. The second has the totals of the first.
	next := events(t, s)
	f.trade("IF2501", pb.Side_SIDE_SELL, "3920")
	f.trade("IF2501", pb.Side_SIDE_SELL, "3920")
	has(t, ask((*Server).userTrades, "limit=1"), "realizedPnl")
	var rows []object
	if err := json.Unmarshal([]byte(get(t, f.later(w), (*Server).income, "incomeType=REALIZED_PNL&limit=2")), &rows); err != nil || len(rows) != 2 {
		t.Fatal(rows, err)
	}
	if rows[0]["income"] != nil || rows[1]["income"] == nil {
		t.Errorf("profits: %v", rows)
	}
	newer := f.submit(1, pb.Side_SIDE_BUY, "3800", 1, "")
	has(t, ask((*Server).allOrders, "limit=1"), `"orderId":`+newer)
	has(t, ask((*Server).allOrders, "orderId="+newer), `"orderId":`+newer)

	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "")
	has(t, next(`"i":`+partly), `"z":"2"`, `"L":"3900.0"`, `!"ap"`, `!"Z"`)
	f.submit(2, pb.Side_SIDE_BUY, "3990", 1, "")
	has(t, get(t, f.later(w), (*Server).order, "symbol=IF2501&orderId="+untouched), `"avgPrice":"3990.0"`, "updateTime", `!"time"`)
	has(t, ask((*Server).cancel, "orderId="+partly), statusCanceled, "!avgPrice")
}

func TestQueriesFailWhileRecordsCannotBeRead(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	f.trade("IF2501", pb.Side_SIDE_BUY, "3950")
	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "")
	partly := f.submit(1, pb.Side_SIDE_BUY, "3900", 3, "")
	s := f.later(w)
	has(t, get(t, s, (*Server).trades, "symbol=IF2501"), "3950") // the tape has them from now on
	w.Kill(t, "s2-0")
	f.trade("IF2501", pb.Side_SIDE_SELL, "3920")
	wait.Limit(time.Minute).Until(t, "the gateway has the last trade", func() bool {
		recent, _ := s.feed().Recent(record.MustSymbol("IF2501"))
		return len(recent) > 0 && recent[len(recent)-1].Type == record.TypeAccountUpdate
	})
	s.finalWait = 100 * time.Millisecond
	expect(t, s,
		step{(*Server).ticker, "", "-1001"},
		step{(*Server).klines, "interval=1m", "-1001"},
		step{(*Server).userTrades, "", "-1001"},
		step{(*Server).openOrders, "", "-1001"},
		step{(*Server).order, "orderId=" + partly, "-1001"})
	s.finalWait = finalMax
	has(t, get(t, s, (*Server).cancel, "symbol=IF2501&orderId="+partly), statusCanceled, "updateTime", "!avgPrice", `!"time"`)
}

// The first event of an order from before the gateway's start has the average of all its fills.
func TestAnEventHasEarlierFills(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "")
	id := f.submit(1, pb.Side_SIDE_BUY, "3910", 3, "")
	next := events(t, f.later(w))
	f.submit(2, pb.Side_SIDE_SELL, "3910", 1, "")
	has(t, next(`"i":`+id), `"ap":"3905.0"`, `"rp":"0.00"`)
}

func TestAGatewayWithoutShardsLeavesOutWhatTheyKnow(t *testing.T) {
	f := start(t)
	f.trade("IF2501", pb.Side_SIDE_BUY, "3900")
	f.submit(1, pb.Side_SIDE_BUY, "3800", 1, "")
	f.options.Storage, f.options.Tapes = nil, nil
	s := f.server()
	has(t, get(t, s, (*Server).ticker, "symbol=IF2501"), `"lastPrice":"3900.0"`, "!openPrice", "!count")
	has(t, get(t, s, (*Server).openOrders, ""), `"avgPrice":"0"`, `!"time"`)
	next := events(t, s)
	f.trade("IF2501", pb.Side_SIDE_SELL, "3910")
	has(t, next(`"x":"TRADE"`), `!"rp"`)
}

func TestAReaderIsToldNothingOfOrders(t *testing.T) {
	f := start(t)
	f.trade("IF2501", pb.Side_SIDE_BUY, "3900")
	f.submit(1, pb.Side_SIDE_BUY, "3800", 1, "")
	reader := &Holder{Account: 1, May: func(string) error { return status.Error(codes.PermissionDenied, "a reader") }}
	out, err := f.server().positionRisk(&request{Context: t.Context(), holder: reader})
	if err != nil {
		t.Fatal(err)
	}
	has(t, string(encode(out)), `"positionAmt":"1"`, "!bidNotional", "!openOrderInitialMargin")
}

func TestAnInstrumentThatDiffersOnlyInCaseIsTheAccountsToo(t *testing.T) {
	w := gatewaytest.StartWith(t, "if2501")
	f := fixtureOf(t, w)
	listLike(t, w, "if2501")
	s := f.server()
	next := events(t, s)
	f.trade("if2501", pb.Side_SIDE_BUY, "3900")
	const twin = `"symbol":"if2501"`
	if _, err := s.submit(limitOrder(t, map[string]string{"symbol": "if2501"})); err != nil {
		t.Fatal(err)
	}
	for _, list := range []func(*Server, *request) (any, error){(*Server).openOrders, (*Server).positionRisk, (*Server).income} {
		has(t, get(t, s, list, ""), twin, "!IF2501")
	}
	has(t, next("ORDER_TRADE_UPDATE"), `"s":"if2501"`)
	has(t, get(t, s, (*Server).exchangeInfo, ""), "IF2501", "!if2501")
	has(t, get(t, s, (*Server).ticker, "symbol=If2501"), "IF2501")
}

// overflowed is an exchange that has had too many requests to remember any client order id.
type overflowed struct{ pb.OrderEntryClient }

func (overflowed) OrderStatus(context.Context, *pb.OrderStatusRequest, ...grpc.CallOption) (*pb.OrderStatusResponse, error) {
	st, err := status.New(codes.NotFound, "forgotten").WithDetails(&pb.ErrorDetail{Reason: "too-old"})
	if err != nil {
		return nil, err
	}
	return nil, st.Err()
}

func TestAForgottenClientOrderIDIsFoundInTheShard(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	stop, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Kind: pb.Kind_KIND_MARKET, TriggerPrice: "3900", Volume: 1, ClientOrderText: "stop",
	})
	if err != nil || stop.RejectReason != "" {
		t.Fatal(stop, err)
	}
	f.submit(2, pb.Side_SIDE_SELL, "3900", 2, "")
	f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "long ago")
	s := f.later(w)
	s.entry = overflowed{s.entry}
	has(t, get(t, s, (*Server).order, "symbol=IF2501&origClientOrderId=long+ago"), statusFilled)
	has(t, get(t, s, conditional((*Server).conditionalOrder), "clientAlgoId=stop"), "FINISHED")
	has(t, get(t, s, (*Server).order, "symbol=IF2501&origClientOrderId=never"), "-2013")
}

// The oldest records that are kept are those of an order and its trade.
func TestTheEarliestTimeFindsAllKeptRows(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.submit(1, pb.Side_SIDE_BUY, "3800", 1, "")
	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "")
	w.Trim(t)
	gatewaytest.NextMillisecond(t)
	f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "")
	s := f.later(w)
	for _, list := range []func(*Server, *request) (any, error){(*Server).allOrders, (*Server).userTrades, (*Server).income} {
		has(t, get(t, s, list, "symbol=IF2501&startTime="+earliestOf(t, get(t, s, list, "symbol=IF2501"))), `"symbol":"IF2501"`)
	}
}

// earliestOf returns the startTime that a refusal names.
func earliestOf(t *testing.T, refusal string) string {
	t.Helper()
	found := earliest.FindStringSubmatch(refusal)
	if found == nil {
		t.Fatalf("no startTime in %s", refusal)
	}
	return found[1]
}
