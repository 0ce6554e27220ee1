package web

import (
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/fapi/listenkey"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/gateways/web/watch"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// Bots, the page and the drop copy take and show a long name, never the symbol that its records have.
func TestLongNames(t *testing.T) {
	name := "BTC-27DEC24-" + strings.Repeat("9", 50) + "-C"
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	terms, w := set.Instruments[0], gatewaytest.StartWith(t, name)
	if err := terms.SetName(name); err != nil {
		t.Fatal(err)
	}
	w.ListNew(t, terms)
	hub := watch.New(watch.Config{Exchange: w.Exchange, Storage: w.Storage, Tapes: w.Tapes, Log: discard})
	go hub.Run(t.Context())
	b, entry := startFuturesWith(t, Options{Exchange: w.Exchange, Storage: w.Storage, Tapes: w.Tapes, Watch: hub})
	feed := final.Open(w.Storage, discard)
	defer feed.Close()
	eventually(t, "the gateway follows the journal", feed.Live)
	copied, err := pb.NewMarketDataClient(w.Exchange).Executions(t.Context(), &pb.ExecutionsRequest{Instrument: name})
	if err == nil {
		_, err = copied.Header()
	}
	if err != nil {
		t.Fatal(err)
	}
	own, bars := b.listen("/ws/"+listenkey.Of(b.key, b.secret)), b.listen("/ws/"+strings.ToLower(name)+"@kline_1d")
	symbol, shown := "symbol="+name, `"`+name+`"`
	for _, trade := range []struct {
		other       pb.Side
		side, price string
	}{{pb.Side_SIDE_SELL, "BUY", "3900"}, {pb.Side_SIDE_BUY, "SELL", "3910"}} {
		o, err := entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: name, Account: 2, Side: trade.other, Offset: pb.Offset_OFFSET_NET, Price: trade.price, Volume: 1})
		if err != nil || o.RejectReason != "" {
			t.Fatal(o, err)
		}
		b.wants("POST", "v1/order", symbol+"&type=MARKET&quantity=1&side="+trade.side+"&newClientOrderId="+trade.side, shown, "FILLED")
	}
	if e, err := copied.Recv(); e.GetInstrument() != name {
		t.Errorf("the drop copy: %v, %v", e, err)
	}
	until(t, own, "ACCOUNT_UPDATE", shown)
	until(t, bars, shown, `"c":"3910.0"`)
	b.wants("GET", "v1/userTrades", symbol, shown, `"realizedPnl":"3000.00"`)
	b.wants("GET", "v1/aggTrades", symbol, `"p":"3910.0"`)
	for _, path := range []string{"v1/allOrders", "v1/income", "v2/positionRisk", "v1/ticker/24hr"} {
		b.wants("GET", path, symbol, shown)
	}
	found, _ := b.ask("GET", "/fapi/v1/order", symbol+"&origClientOrderId=SELL")
	for path, want := range map[string]string{
		fmt.Sprintf("/watch/orders/%s/%.0f", name, found["orderId"]): "traded", "/watch/orders/" + name + "?account=1&clientOrderId=SELL": shown, "/v1/instruments/" + name + "/book": shown,
	} {
		if _, text := b.call("GET", path, ""); !strings.Contains(text, want) || strings.Contains(text, "~") {
			t.Errorf("%s: %s", path, text)
		}
	}
	if news := b.newsUntil(shown); strings.Contains(news, "~") {
		t.Errorf("the page: %s", news)
	}

	// The profit of a trade in the stream comes from the journal, where the instrument has its symbol.
	for _, o := range []*pb.SubmitRequest{
		{Account: 2, Side: pb.Side_SIDE_SELL, Price: "3900"}, {Account: 1, Side: pb.Side_SIDE_BUY, Price: "3900"},
		{Account: 2, Side: pb.Side_SIDE_BUY, Price: "3920"}, {Account: 1, Side: pb.Side_SIDE_SELL, Price: "3920"},
	} {
		o.Instrument, o.Offset, o.Volume = name, pb.Offset_OFFSET_NET, 1
		if _, err := entry.Submit(t.Context(), o); err != nil {
			t.Fatal(err)
		}
	}
	until(t, own, shown, `"rp":"6000.00"`)
}

// A name reaches its own instrument on each route, or is refused.
func TestOddNamesReachNoOtherInstrument(t *testing.T) {
	long.Scenario(t)
	names := []string{"ETH/USD", "USD", "ag2712", "AG2712", "a//b", "x/", "a.b-c_d", "book", "A/halt", "/ES", "ES"}
	for rng := rand.New(rand.NewPCG(1, 2)); len(names) < 18; {
		name := "n"
		for range 1 + rng.IntN(24) {
			name += string("aB3.-_/"[rng.IntN(7)])
		}
		names = append(names, name)
	}
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	w := gatewaytest.StartWithAll(t, names)
	for _, name := range names {
		terms := set.Instruments[0]
		if err := terms.SetName(name); err != nil {
			t.Fatal(err)
		}
		w.ListNew(t, terms)
	}
	b, _ := startFuturesWith(t, Options{Exchange: w.Exchange, Storage: w.Storage, Tapes: w.Tapes})
	if code, text := b.call("GET", "/v1/instruments/book/../USD/book", ""); code != 400 {
		t.Errorf("a path with dots: %d %s", code, text)
	}
	for _, twin := range []string{"ag2712", "AG2712"} {
		if _, text := b.call("POST", "/v1/orders", `{"instrument": "`+twin+`", "account": 1, "side": "SIDE_BUY", "offset": "OFFSET_OPEN", "price": "3899", "volume": 1}`); !strings.Contains(text, "orderId") {
			t.Errorf("an order in %s: %s", twin, text)
		}
	}
	for _, name := range names {
		shown, path := `"`+name+`"`, "/v1/instruments/"+url.PathEscape(name)
		if _, text := b.call("GET", path+"/book", ""); !strings.Contains(text, shown) {
			t.Errorf("the book of %s: %s", name, text)
		}
		_, text := b.ask("POST", "/fapi/v1/order", "symbol="+url.QueryEscape(name)+"&side=BUY&type=LIMIT&timeInForce=GTC&quantity=1&price=3900")
		if !strings.Contains(text, shown) {
			t.Errorf("an order for %s: %s", name, text)
		}
		stream := strings.ToLower(name)
		if name == "AG2712" { // in lower case it names the one that was listed first
			stream = name
		}
		until(t, b.listen("/stream?streams="+stream+"@depth5"), shown)
		until(t, b.listen("/ws/"+url.PathEscape(stream)+"@depth10"), shown)
		b.wants("DELETE", "v1/allOpenOrders", "symbol="+url.QueryEscape(name), `"code":200`)
	}
	until(t, b.listen("/ws/eth/usd@depth20"), `"ETH/USD"`)
	until(t, b.listen("/stream?streams=/usd@depth20//"), `"stream":"usd@depth20"`)
}
