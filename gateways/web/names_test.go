package web

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/gateways/fapi/listenkey"
	"github.com/countinghouse/countinghouse/gateways/gatewaytest"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/gateways/web/watch"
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
	eventually(t, "the gateway follows the journal, and knows the name", func() bool { return feed.Live() && hub.Knows(name) })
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
