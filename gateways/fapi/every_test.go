package fapi

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/record"
)

// Of the three instruments, only IF2501 has traded.
func TestEveryCallAnswers(t *testing.T) {
	f := start(t)
	f.submit(2, pb.Side_SIDE_SELL, "3900", 2, "")
	f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "")
	s := f.server()
	for _, c := range calls {
		for _, symbol := range []string{"", "IF2501", "IC2501"} {
			got := get(t, s, c.answer, "interval=1m&symbol="+symbol+"&pair="+symbol)
			if c.verb == http.MethodGet && strings.HasPrefix(got, "-") && !strings.HasPrefix(got, "-1102") {
				t.Errorf("%s of %q: %s", c.path, symbol, got)
			}
		}
	}
}

// The streams open before any trade. IH2501 never trades.
func TestEveryStreamSends(t *testing.T) {
	f := start(t)
	s, mux := f.server(), http.NewServeMux()
	s.Streams(mux.Handle)
	web := httptest.NewServer(mux)
	defer web.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	silent := strings.Fields("!ticker@arr !miniTicker@arr !markPrice@arr !markPrice@arr@1s !bookTicker if2501@depth if2501@trade if2501@aggTrade if2501@kline_1m if2501_perpetual@continuousKline_1m")
	for kind := range strings.FieldsSeq("depth5 depth10 depth20 bookTicker markPrice ticker miniTicker") {
		silent = append(silent, "if2501@"+kind, "ih2501@"+kind)
	}
	c, _, err := websocket.Dial(ctx, web.URL+"/stream?streams=ih2501@depth/ih2501@trade/ih2501@aggTrade/ih2501@kline_1m/"+strings.Join(silent, "/"), nil) //nolint:bodyclose // Dial closes it
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = c.CloseNow() }()
	for len(silent) > 0 {
		_, text, err := c.Read(ctx)
		if err != nil {
			t.Fatalf("nothing came from %v: %v", silent, err)
		}
		from := func(stream string) bool { return strings.Contains(string(text), `"`+stream+`"`) }
		if silent = slices.DeleteFunc(silent, from); from("ih2501@markPrice") {
			f.submit(2, pb.Side_SIDE_SELL, "3900", 2, "")
			f.submit(1, pb.Side_SIDE_BUY, "3900", 1, "")
		}
	}

	ended := false
	s.topics.run(ctx, &topic{end: func() { ended = true }}, func(context.Context, *topic) error { panic("a bug") })
	if _, _, err := c.Read(ctx); err != nil || !ended {
		t.Errorf("after a panic: its topic has ended: %v; other streams: %v", ended, err)
	}
}

func TestAnUpdateLeavesLaterDepositsOut(t *testing.T) {
	stream, _ := record.MakeSymbol(record.AccountStream)
	deposit := func(seq uint64) notice {
		r := &record.Record{Header: record.Header{Type: record.TypeDeposit, Instrument: stream, Seq: seq}}
		r.CashMove().Amount = 5
		return notice{cash: r}
	}
	if got := balancesAt(&pb.AccountResponse{Balance: 12, Seq: 1}, []notice{{}, deposit(1), deposit(2)}); got[0] != 7 || got[1] != 12 {
		t.Errorf("%v, want 7 and 12 first", got)
	}
}

func TestNoParameterIsIgnored(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	f.trade("IF2501", pb.Side_SIDE_BUY, "3900")
	f.trade("IF2501", pb.Side_SIDE_BUY, "3910")
	if err := w.List(record.MustSymbol("IC2501"), 20991231); err != nil {
		t.Fatal(err)
	}
	s, bars := f.later(w), byPair((*Server).klines)
	expect(t, s,
		step{(*Server).userTrades, "limit=1", `"price":"3910.0"`},
		step{(*Server).userTrades, "limit=1&fromId=0", `"price":"3900.0"`},
		step{(*Server).trades, "limit=1&fromId=0", `"price":"3900.0"`},
		step{(*Server).aggTrades, "limit=1&startTime=0", `"p":"3900.0"`},
		step{(*Server).allOrders, "limit=1&startTime=0", `"price":"3900.0"`},
		step{bars, "interval=1m&pair=IF2501&contractType=CURRENT_QUARTER", "only a PERPETUAL"},
		step{bars, "interval=1m&pair=IC2501&contractType=PERPETUAL", "only a CURRENT_QUARTER"},
		step{bars, "interval=1m&pair=IC2501&contractType=CURRENT_QUARTER", "[]"},
		step{(*Server).income, "incomeType=FUNDING_FEE", "[]"},
		step{(*Server).income, "incomeType=commission", "-1130: incomeType"},
		step{conditional((*Server).openOrders), "algoType=VP", "-1130: algoType"},
		step{conditional((*Server).openOrders), "algoId=x", "-1130: algoId"},
		step{(*Server).testOrder, "side=BUY&type=MARKET&quantity=1&newOrderRespType=NONE", "-1130: newOrderRespType"},
		step{(*Server).cancelBatch, "orderIdList=[1]&origClientOrderIdList=[2]", "-1106"})
	has(t, get(t, s, (*Server).fundingRate, "symbol=NONE"), "-1121")
	has(t, get(t, s, (*Server).setMarginType, "symbol=NONE&marginType=CROSSED"), "-1121")
	if _, _, _, err := s.source(t.Context(), "ic2501_perpetual@continuousKline_1m"); err == nil {
		t.Error("a contract that expires has the stream of a perpetual one")
	}
}

func TestAURLChoosesAnAccountsEvents(t *testing.T) {
	f := start(t)
	next := eventsAt(t, f.server(), "/private/ws?events=ALGO_UPDATE/ACCOUNT_UPDATE")
	f.trade("IF2501", pb.Side_SIDE_BUY, "3900")
	has(t, next(`"e":`), `"e":"ACCOUNT_UPDATE"`)

	names, _ := streamsOf(httptest.NewRequest(http.MethodGet, "/private/stream?listenKey=a&listenKey=b", nil))
	if !slices.Equal(names, []string{"a", "b"}) {
		t.Errorf("two listen keys give the streams %q", names)
	}
}
