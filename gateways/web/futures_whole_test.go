package web

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
)

// wants sends a signed request, and checks that the answer has all of some texts.
func (b *futuresBot) wants(verb, path, params string, texts ...string) {
	b.t.Helper()
	_, got := b.ask(verb, "/fapi/"+path, params)
	for _, want := range texts {
		if !strings.Contains(got, want) {
			b.t.Errorf("%s %s %s: no %s in %s", verb, path, params, want, got)
		}
	}
}

// A bot's day, with the values that it must see. One lot gains 300 when the price rises by 1.
func TestFuturesTellTrueValues(t *testing.T) {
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
	c := b.listen("/stream")
	say(t, c, fmt.Sprintf(`{"method": "SUBSCRIBE", "params": ["if2501@dance", %q], "id": 1}`, key["listenKey"]))
	until(t, c, `"error"`, "left out: if2501@dance")
	b.wants("GET", "v2/positionRisk", "symbol=IF2501", `"positionAmt":"0"`, `"leverage":"8"`, `"markPrice":"3921.4"`)

	other(pb.Side_SIDE_SELL, "3900", 4)
	b.order("side=BUY&type=LIMIT&quantity=4&price=3900")
	until(t, c, `"x":"NEW"`, `"t":0`, `"b":"4680000.00"`)
	until(t, c, `"x":"TRADE"`, `"rp":"0.00"`, `"b":"0.00"`)
	other(pb.Side_SIDE_BUY, "3910", 1)
	other(pb.Side_SIDE_BUY, "3895", 1)
	b.order("side=SELL&type=MARKET&quantity=2&reduceOnly=true")
	until(t, c, `"L":"3910.0"`, `"rp":"3000.00"`, `"R":true`)
	until(t, c, `"L":"3895.0"`, `"rp":"-1500.00"`)
	b.wants("GET", "v1/userTrades", "symbol=IF2501", `"realizedPnl":"3000.00"`, `"realizedPnl":"-1500.00"`)
	b.wants("GET", "v1/ticker/24hr", "symbol=IF2501", `"openPrice":"3900.0"`, `"highPrice":"3910.0"`, `"lowPrice":"3895.0"`, `"count":3`, `"priceChange":"-5.0"`)
	b.wants("GET", "v1/klines", "symbol=IF2501&interval=1d", `"4","4680000.00","0"]`)

	accounts := pb.NewAccountsClient(w.Exchange)
	check(accounts.Deposit(t.Context(), &pb.CashRequest{Account: 1, Money: "12.5"}))
	until(t, c, `"m":"DEPOSIT"`, `"bc":"12.50"`)
	check(accounts.Withdraw(t.Context(), &pb.CashRequest{Account: 1, Money: "2"}))
	until(t, c, `"m":"WITHDRAW"`, `"bc":"-2.00"`)
	check(pb.NewControlClient(w.Exchange).Settle(t.Context(), &pb.SettleRequest{Day: 20250102, Prices: map[string]string{"IF2501": "3920", "IC2501": "5800", "IH2501": "2600"}}))
	until(t, c, `"m":"ADJUSTMENT"`, `"cr":"13500.00"`, `"ep":"3920.0"`)
	eventually(t, "the new day opens at the last price", func() bool {
		day, _ := b.ask("GET", "/fapi/v1/ticker/24hr", "symbol=IF2501")
		return day["volume"] == "0" && day["openPrice"] == day["lastPrice"]
	})
	b.wants("GET", "v1/income", "", `"TRANSFER","income":"-2.00"`, `"COMMISSION","income":"-107.64"`, `"REALIZED_PNL","income":"12000.00"`)
	b.wants("GET", "v1/income", "incomeType=REALIZED_PNL&startTime=1&limit=1&page=2", `[{"symbol":"IF2501","incomeType":"REALIZED_PNL","income":"-1500.00"`)

	const stop = "symbol=IF2501&algoType=CONDITIONAL&side=SELL&type=STOP_MARKET&triggerPrice=3890&closePosition=true&clientAlgoId="
	b.wants("POST", "v1/algoOrder", stop+"first", `"closePosition":true`, `"quantity":"0"`)
	b.wants("DELETE", "v1/algoOrder", "clientAlgoId=first", "success")
	b.wants("POST", "v1/algoOrder", stop+"second", `"algoStatus":"NEW"`)
	other(pb.Side_SIDE_BUY, "3890", 5)
	b.order("side=SELL&type=MARKET&quantity=1")
	until(t, c, `"caid":"second"`, `"X":"TRIGGERED"`)
	until(t, c, `"caid":"second"`, `"X":"FINISHED"`, `"aq":"1"`)
	until(t, c, `"c":"second"`, `"cp":true`, `"rp":"-9000.00"`)
	b.wants("GET", "v3/positionRisk", "", "[]")

	b.order("side=BUY&type=LIMIT&quantity=1&price=3800&newClientOrderId=left")
	b.wants("POST", "v1/countdownCancelAll", "symbol=IF2501&countdownTime=1", `"countdownTime":"1"`)
	until(t, c, `"c":"left"`, `"X":"CANCELED"`)
}

func TestAReplayedOrderCountsOnce(t *testing.T) {
	b, _ := startFutures(t)
	const one = `{"symbol":"IF2501","side":"BUY","type":"LIMIT","quantity":1,"price":3900}`
	for path, params := range map[string]string{"order": "symbol=IF2501&side=BUY&type=LIMIT&quantity=1&price=3900", "batchOrders": "batchOrders=[" + one + "," + one + "]"} {
		signed := b.sign(params + "&recvWindow=60000")
		head, mac, _ := strings.Cut(signed, "&signature=")
		for i, body := range []string{signed, signed, "signature=" + strings.ToUpper(mac) + "&" + head} {
			if _, text := b.call("POST", "/fapi/v1/"+path, body, "X-MBX-APIKEY: "+b.key); strings.Contains(text, "-4116") != (i > 0) {
				t.Errorf("%s, attempt %d: %s", path, i, text)
			}
		}
	}
	if _, text := b.ask("GET", "/fapi/v1/openOrders", ""); strings.Count(text, `"orderId"`) != 3 {
		t.Errorf("want 3 orders: %s", text)
	}
}

func TestFuturesReportUnusualOrders(t *testing.T) {
	b, entry := startFutures(t)
	key, _ := b.ask("POST", "/fapi/v1/listenKey", "")
	c := b.listen("/stream")
	say(t, c, fmt.Sprintf(`{"method": "SUBSCRIBE", "params": [%q], "id": 1}`, key["listenKey"]))
	until(t, c, `"result"`)
	o, err := entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_NET, Price: "3700", Volume: 1})
	if err != nil {
		t.Fatal(err)
	}
	name := fmt.Sprint("countinghouse-order-", o.OrderId)
	until(t, c, name, `"f":"GTD"`)
	b.wants("DELETE", "v1/order", "symbol=IF2501&origClientOrderId="+name, name, "CANCELED")

	const limit = "symbol=IF2501&side=BUY&type=LIMIT&quantity=1&price="
	b.wants("POST", "v1/order/test", limit+"3900", "{}")
	b.wants("POST", "v1/order/test", limit+"3900.1", "-4014")
	b.wants("POST", "v1/order", limit+"-1", "-4001")
	b.wants("POST", "v1/order", limit+"3900&selfTradePreventionMode=NONE", "-1130")
	b.wants("GET", "v1/openOrders", "", "[]")
	b.wants("GET", "v1/klines", "symbol=IF2501&interval=1m&startTime=5&endTime=1", "-1023")

	rests(t, entry, pb.Side_SIDE_SELL, 1)
	b.order("side=BUY&type=MARKET&quantity=1&positionSide=LONG")
	const stop = "symbol=IF2501&algoType=CONDITIONAL&side=SELL&type=STOP_MARKET&quantity=1&triggerPrice=3800&"
	b.wants("POST", "v1/algoOrder", stop+"timeInForce=GTE_GTC", "-1115")
	b.wants("POST", "v1/algoOrder", stop+"reduceOnly=true&clientAlgoId=flat", "NEW")
	b.wants("POST", "v1/algoOrder", stop+"workingType=MARK_PRICE&clientAlgoId=dry", "NEW")
	if _, err := entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: 2, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3800", Volume: 1}); err != nil {
		t.Fatal(err)
	}
	b.order("side=SELL&type=MARKET&quantity=1&positionSide=SHORT")
	until(t, c, `"caid":"flat"`, `"rm":"reduce-only"`)
	until(t, c, `"caid":"dry"`, `"X":"EXPIRED"`)
	b.wants("GET", "v3/positionRisk", "", `"positionAmt":"0"`, `"longAmt":"1"`, `"shortAmt":"1"`, `"shortEntryPrice":"3800.0"`)
}
