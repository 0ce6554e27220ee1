package web

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
)

func TestABotSeesWhatAnOperatorDoes(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	b, entry := startFuturesWith(t, Options{Exchange: w.Exchange, Storage: w.Storage, Tapes: w.Tapes})
	feed := final.Open(w.Storage, discard)
	defer feed.Close()
	eventually(t, "the gateway follows the journal", feed.Live)
	check := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	other := func(side pb.Side, price string, lots int64) {
		check(entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: 2, Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: lots}))
	}
	key, _ := b.ask("POST", "/fapi/v1/listenKey", "")
	c := b.listen(fmt.Sprint("/ws/", key["listenKey"]))
	other(pb.Side_SIDE_SELL, "3900", 4)
	b.order("side=BUY&type=LIMIT&quantity=4&price=3900")
	other(pb.Side_SIDE_BUY, "4100", 1)
	b.order("side=SELL&type=MARKET&quantity=1&newClientOrderId=lucky")
	until(t, c, `"rp":"60000.00"`)

	trade := w.Bust(t, 1)
	until(t, c, `"m":"ADJUSTMENT"`, `"pa":"4"`, `"cr":"0.00"`)
	for _, path := range []string{"userTrades?", "trades?", "klines?&interval=1d"} {
		path, more, _ := strings.Cut(path, "?")
		if _, got := b.ask("GET", "/fapi/v1/"+path, "symbol=IF2501"+more); strings.Contains(got, `"4100.0"`) || !strings.Contains(got, `"3900.0"`) {
			t.Errorf("%s: %s", path, got)
		}
	}
	b.wants("GET", "v1/order", "symbol=IF2501&origClientOrderId=lucky", `"status":"CANCELED"`, `"executedQty":"0"`, `"avgPrice":"0"`)
	b.wants("GET", "v1/income", "", `"income":"60000.00"`, `"REALIZED_PNL","income":"-60000.00","asset":"CNY","info":"BUST"`)
	other(pb.Side_SIDE_BUY, "3910", 1)
	b.order("side=SELL&type=MARKET&quantity=1")
	until(t, c, `"rp":"3000.00"`)

	check(pb.NewOperationsClient(w.Exchange).AdjustCash(t.Context(), &pb.AdjustCashRequest{Account: 2, Counterparty: 1, Money: "12.5", TradeId: trade}))
	until(t, c, `"m":"ADJUSTMENT"`, `"bc":"-12.50"`)
	b.wants("GET", "v1/income", "incomeType=ADJUSTMENT", `[{"symbol":"","incomeType":"ADJUSTMENT","income":"-12.50"`, fmt.Sprintf(`"tradeId":"%d"}]`, trade))

	name := fmt.Sprint("autoclose-countinghouse-order-", w.ForceClose(t))
	until(t, c, `"x":"NEW"`, name)
	stop, _ := b.ask("POST", "/fapi/v1/algoOrder", "symbol=IF2501&algoType=CONDITIONAL&side=BUY&type=STOP_MARKET&triggerPrice=4200&quantity=1")
	b.wants("DELETE", "v1/order", "symbol=IF2501&origClientOrderId="+name, "-2010", "forced-close")
	b.wants("DELETE", "v1/allOpenOrders", "symbol=IF2501", `"code":200`)
	b.wants("GET", "v1/openOrders", "symbol=IF2501", name)
	check(entry.Cancel(t.Context(), &pb.CancelRequest{Instrument: "IF2501", Account: 1, OrderId: uint64(stop["algoId"].(float64)), Forced: true}))
	until(t, c, `"ALGO_UPDATE"`, `"X":"CANCELED"`)
}

func TestABotIsToldThatItsOnlyTradeIsBusted(t *testing.T) {
	w := gatewaytest.Start(t, 1)
	b, entry := startFuturesWith(t, Options{Exchange: w.Exchange, Storage: w.Storage, Tapes: w.Tapes})
	key, _ := b.ask("POST", "/fapi/v1/listenKey", "")
	c := b.listen(fmt.Sprint("/ws/", key["listenKey"]))
	if _, err := entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: 2, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 4}); err != nil {
		t.Fatal(err)
	}
	b.order("side=BUY&type=LIMIT&quantity=4&price=3900")
	until(t, c, "ACCOUNT_UPDATE", `"pa":"4"`)
	w.Bust(t, 0)
	until(t, c, `"m":"ADJUSTMENT"`, `"s":"IF2501"`, `"pa":"0"`)
	for _, query := range []string{"", "symbol=IF2501"} {
		b.wants("GET", "v1/income", query, `"info":"TRADE"`, `"info":"BUST"`)
	}
}
