package web

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/coder/websocket"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// futuresBot is a client that signs its requests.
type futuresBot struct {
	*gateway
	key, secret string
	late        time.Duration // how far its clock is behind
}

func startFutures(t *testing.T) (*futuresBot, pb.OrderEntryClient) {
	t.Helper()
	return startFuturesWith(t, Options{Exchange: gatewaytest.Start(t, 1).Exchange})
}

func startFuturesWith(t *testing.T, o Options) (*futuresBot, pb.OrderEntryClient) {
	t.Helper()
	key, secret, line, err := NewSigningKey("bot", "trader", 1)
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "keys")
	write(t, file, line)
	keys, err := OpenKeys(file, "local", discard)
	if err != nil {
		t.Fatal(err)
	}
	conn := o.Exchange
	o.Access = Access{Keys: keys}
	return &futuresBot{gateway: startWith(t, o), key: key, secret: secret}, pb.NewOrderEntryClient(conn)
}

// sign adds a timestamp and a signature to parameters such as "symbol=IF2501".
func (b *futuresBot) sign(params string) string {
	if params != "" {
		params += "&"
	}
	params += fmt.Sprintf("timestamp=%d", time.Now().Add(-b.late).UnixMilli())
	mac := hmac.New(sha256.New, []byte(b.secret))
	mac.Write([]byte(params))
	return params + "&signature=" + hex.EncodeToString(mac.Sum(nil))
}

// ask sends a signed request and returns the answer.
func (b *futuresBot) ask(verb, path, params string) (answer map[string]any, text string) {
	b.t.Helper()
	if verb == "GET" || verb == "DELETE" {
		_, text = b.call(verb, path+"?"+b.sign(params), "", "X-MBX-APIKEY: "+b.key)
	} else {
		_, text = b.call(verb, path, b.sign(params), "X-MBX-APIKEY: "+b.key, "Content-Type: application/x-www-form-urlencoded")
	}
	_ = json.Unmarshal([]byte(text), &answer) // stays nil for a list
	return answer, text
}

// order sends an order in one-way position mode, and returns its status.
func (b *futuresBot) order(params string) map[string]any {
	b.t.Helper()
	answer, _ := b.ask("POST", "/fapi/v1/order", "symbol=IF2501&"+params)
	return answer
}

func (b *futuresBot) position() string {
	b.t.Helper()
	_, text := b.ask("GET", "/fapi/v3/positionRisk", "symbol=IF2501")
	var all []struct{ PositionAmt, EntryPrice string }
	if err := json.Unmarshal([]byte(text), &all); err != nil {
		b.t.Fatal(text, err)
	}
	if len(all) == 0 {
		return "none"
	}
	return all[0].PositionAmt + " at " + all[0].EntryPrice
}

func rests(t *testing.T, entry pb.OrderEntryClient, side pb.Side, volume int64) {
	t.Helper()
	o, err := entry.Submit(t.Context(), &pb.SubmitRequest{Instrument: "IF2501", Account: 2, Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: "3921.4", Volume: volume})
	if err != nil || o.State != pb.OrderState_ORDER_STATE_RESTING {
		t.Fatal(o, err)
	}
}

func TestFuturesOrders(t *testing.T) {
	b, entry := startFutures(t)
	o := b.order("side=BUY&type=LIMIT&timeInForce=GTC&quantity=2&price=3900.2&newClientOrderId=my-first")
	id := fmt.Sprintf("%.0f", o["orderId"])
	if o["status"] != "NEW" || o["clientOrderId"] != "my-first" || o["price"] != "3900.2" {
		t.Fatalf("a limit order: %v", o)
	}
	if again := b.order("side=BUY&type=LIMIT&timeInForce=GTC&quantity=2&price=3900.2&newClientOrderId=my-first"); again["code"] != -4116.0 || strings.Contains(fmt.Sprint(again["msg"]), "resend") {
		t.Errorf("the same id again: %v", again)
	}
	for _, by := range []string{"orderId=" + id, "origClientOrderId=my-first"} {
		if got, text := b.ask("GET", "/fapi/v1/order", "symbol=if2501&"+by); got["origQty"] != "2" || got["status"] != "NEW" || got["side"] != "BUY" {
			t.Errorf("by %s: %s", by, text)
		}
	}
	if got, text := b.ask("PUT", "/fapi/v1/order", "symbol=IF2501&side=BUY&quantity=3&price=3900.4&orderId="+id); got["origQty"] != "3" {
		t.Errorf("amended: %s", text)
	}
	if _, text := b.ask("GET", "/fapi/v1/openOrders", ""); !strings.Contains(text, `"price":"3900.4"`) || !strings.Contains(text, `"clientOrderId":"my-first"`) {
		t.Errorf("open orders: %s", text)
	}
	if got, text := b.ask("DELETE", "/fapi/v1/order", "symbol=IF2501&orderId="+id); got["status"] != "CANCELED" || got["origQty"] != "3" {
		t.Errorf("cancelled: %s", text)
	}
	if got, text := b.ask("DELETE", "/fapi/v1/order", "symbol=IF2501&orderId="+id); got["code"] != -2011.0 {
		t.Errorf("cancelled again: %s", text)
	}
	if got, text := b.ask("GET", "/fapi/v1/order", "symbol=IF2501&origClientOrderId=my-first"); got["status"] != "CANCELED" {
		t.Errorf("after its end: %s", text)
	}
	b.order("side=BUY&type=LIMIT&quantity=2&price=3900&newClientOrderId=my-second")
	if _, text := b.ask("DELETE", "/fapi/v1/batchOrders", "symbol=IF2501&origClientOrderIdList="+url.QueryEscape(`["my-second"]`)); !strings.Contains(text, `"status":"CANCELED"`) {
		t.Errorf("cancelled in a batch: %s", text)
	}
	b.order("side=BUY&type=LIMIT&quantity=2&price=3900")
	if got, text := b.ask("DELETE", "/fapi/v1/allOpenOrders", "symbol=IF2501"); got["code"] != 200.0 {
		t.Errorf("all cancelled: %s", text)
	}
	if _, text := b.ask("GET", "/fapi/v1/openOrders", "symbol=IF2501"); strings.TrimSpace(text) != "[]" {
		t.Errorf("open orders after all were cancelled: %s", text)
	}

	// An amended order may trade at once, in part or in full.
	rests(t, entry, pb.Side_SIDE_SELL, 3)
	for _, want := range []string{"FILLED", "PARTIALLY_FILLED"} {
		id = fmt.Sprintf("%.0f", b.order("side=BUY&type=LIMIT&quantity=2&price=3900")["orderId"])
		if got, text := b.ask("PUT", "/fapi/v1/order", "symbol=IF2501&side=BUY&quantity=2&price=3921.4&orderId="+id); got["status"] != want {
			t.Errorf("amended to a price at which others stand: %s, want %s", text, want)
		}
	}
}

// A bot's rate limit is per key. Neither other clients at its address nor its own streams use it up.
func TestABotIsCountedByItsKey(t *testing.T) {
	long.Scenario(t)
	b, _ := startFutures(t)
	for range b.options.Limits.ClientCallsMax {
		_, leave := b.events("/v1/executions")
		defer leave()
	}
	if code, text := b.call("GET", "/v1/executions", ""); code != http.StatusTooManyRequests {
		t.Fatalf("streams have no bound: %d %s", code, text)
	}
	if o := b.order("side=BUY&type=LIMIT&quantity=1&price=3900"); o["status"] != "NEW" {
		t.Errorf("beside streams of others: %v", o)
	}
	_, text := b.call("POST", "/fapi/v1/listenKey", "", "X-MBX-APIKEY: "+b.key)
	var got struct{ ListenKey string }
	if err := json.Unmarshal([]byte(text), &got); err != nil {
		t.Fatal(text, err)
	}
	b.listen("/ws/" + got.ListenKey)
}

// Conditional orders have their own endpoints until they are triggered.
func TestFuturesConditionalOrders(t *testing.T) {
	b, entry := startFutures(t)
	ask := func(verb, path, params string) string {
		t.Helper()
		_, text := b.ask(verb, "/fapi/v1/"+path, "symbol=IF2501&"+params)
		return text
	}
	rests(t, entry, pb.Side_SIDE_SELL, 4)
	b.order("side=BUY&type=MARKET&quantity=3")
	for _, c := range []struct{ params, want string }{
		{"type=STOP_MARKET&triggerPrice=3900&clientAlgoId=loss", `"algoStatus":"NEW"`},
		{"type=TAKE_PROFIT&triggerPrice=3930&price=3929.8&clientAlgoId=profit", `"triggerPrice":"3930.0"`},
		{"type=STOP_MARKET&triggerPrice=3921.4", "-2021"},
		{"type=STOP_MARKET", "-1102"},
		{"type=LIMIT&triggerPrice=3900&price=3900", "-1116"},
		{"type=STOP_MARKET&triggerPrice=3900&workingType=INDEX_PRICE", "-1130"},
	} {
		if got := ask("POST", "algoOrder", "algoType=CONDITIONAL&side=SELL&quantity=2&reduceOnly=true&"+c.params); !strings.Contains(got, c.want) {
			t.Errorf("%s: %s, want %s", c.params, got, c.want)
		}
	}
	if got := ask("GET", "openAlgoOrders", ""); strings.Count(got, "algoId") != 2 || strings.Count(got, `"reduceOnly":true`) != 2 || !strings.Contains(got, `"orderType":"TAKE_PROFIT"`) {
		t.Errorf("open conditional orders: %s", got)
	}
	b.order("side=BUY&type=LIMIT&quantity=1&price=3800")
	ask("DELETE", "allOpenOrders", "")
	if got := ask("GET", "openOrders", ""); strings.TrimSpace(got) != "[]" {
		t.Errorf("open orders: %s", got)
	}
	if got := ask("DELETE", "algoOrder", "clientAlgoId=profit"); !strings.Contains(got, `"msg":"success"`) {
		t.Errorf("cancelled: %s", got)
	}
	if got := ask("GET", "algoOrder", "clientAlgoId=profit"); !strings.Contains(got, `"algoStatus":"CANCELED"`) {
		t.Errorf("after the cancel: %s", got)
	}
	// A trade at 3900 triggers the other order. It sells the two lots that are left, even though a take-profit order rests for them.
	if o := b.order("side=SELL&type=LIMIT&quantity=2&price=3950&reduceOnly=true&newClientOrderId=rests"); o["status"] != "NEW" {
		t.Errorf("the order that takes a profit: %v", o)
	}
	if o, err := entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: 2}); err != nil || o.Canceled != 1 {
		t.Fatal(o, err)
	}
	bid := &pb.SubmitRequest{Instrument: "IF2501", Account: 2, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 3}
	if got, err := entry.Submit(t.Context(), bid); err != nil || got.State != pb.OrderState_ORDER_STATE_RESTING {
		t.Fatal(got, err)
	}
	b.order("side=SELL&type=LIMIT&quantity=1&price=3900")
	for want, path := range map[string]string{`"algoStatus":"FINISHED"`: "algoOrder?clientAlgoId=loss", `"status":"FILLED"`: "order?origClientOrderId=loss", `"status":"EXPIRED"`: "order?origClientOrderId=rests"} {
		call, params, _ := strings.Cut(path, "?")
		eventually(t, want, func() bool { return strings.Contains(ask("GET", call, params), want) })
	}
	if got := b.position(); got != "none" {
		t.Errorf("the position is %s", got)
	}
}

// A client sees one position, whatever lots the account holds.
func TestFuturesPositions(t *testing.T) {
	b, entry := startFutures(t)
	for _, step := range []struct {
		other  pb.Side
		volume int64
		params string
		want   string
	}{
		{pb.Side_SIDE_SELL, 3, "side=BUY&type=MARKET&quantity=3", "3 at 3921.4"},
		{pb.Side_SIDE_BUY, 1, "side=SELL&type=LIMIT&timeInForce=IOC&price=3921.4&quantity=1", "2 at 3921.4"}, // closes
		{pb.Side_SIDE_BUY, 5, "side=SELL&type=MARKET&quantity=5", "-3 at 3921.4"},                            // more than there is to close
		{pb.Side_SIDE_SELL, 3, "side=BUY&type=MARKET&quantity=3&reduceOnly=true", "none"},
		{pb.Side_SIDE_SELL, 2, "side=BUY&type=MARKET&quantity=2&positionSide=LONG", "2 at 3921.4"},
		{pb.Side_SIDE_BUY, 3, "side=SELL&type=MARKET&quantity=3&positionSide=SHORT", "-1 at 3921.4"}, // now both sides are held
		{pb.Side_SIDE_BUY, 2, "side=SELL&type=MARKET&quantity=2&positionSide=LONG", "-3 at 3921.4"},
		{pb.Side_SIDE_SELL, 5, "side=BUY&type=MARKET&quantity=5", "2 at 3921.4"}, // flips the position
		{pb.Side_SIDE_BUY, 2, "side=SELL&type=MARKET&quantity=2&reduceOnly=true", "none"},
	} {
		rests(t, entry, step.other, step.volume)
		if o := b.order(step.params); o["status"] != "FILLED" || o["avgPrice"] != "3921.4" {
			t.Fatalf("%s: %v", step.params, o)
		}
		if got := b.position(); got != step.want {
			t.Errorf("after %s the position is %s, want %s", step.params, got, step.want)
		}
	}
	if o := b.order("side=BUY&type=MARKET&quantity=1&reduceOnly=true"); o["code"] != -2022.0 {
		t.Errorf("reduced nothing: %v", o)
	}
	money, text := b.ask("GET", "/fapi/v3/account", "")
	if assets, _ := money["assets"].([]any); len(assets) != 1 || !strings.Contains(text, `"asset":"CNY"`) || money["totalInitialMargin"] != "0" {
		t.Errorf("account: %s", text)
	}
	if _, text := b.ask("POST", "/fapi/v1/leverage", "symbol=IF2501&leverage=2"); !strings.Contains(text, `"leverage":8,`) {
		t.Errorf("leverage: %s", text)
	}
	for path, want := range map[string]string{
		"commissionRate":  `{"makerCommissionRate":"0.000023","symbol":"IF2501","takerCommissionRate":"0.000023"}`,
		"leverageBracket": `{"brackets":[{"bracket":1,"cum":0,"initialLeverage":8,"maintMarginRatio":0.12,"notionalCap":1152921504606846976,"notionalFloor":0}],"symbol":"IF2501"}`,
	} {
		if _, text := b.ask("GET", "/fapi/v1/"+path, "symbol=IF2501"); strings.TrimSpace(text) != want {
			t.Errorf("%s: %s", path, text)
		}
	}
}

func TestFuturesRefuse(t *testing.T) {
	b, _ := startFutures(t)
	const limit = "symbol=IF2501&side=BUY&type=LIMIT&quantity=1&price=3900&"
	for _, c := range []struct {
		verb, path, params string
		code               float64
		says               string
	}{
		{"POST", "order", limit + "stopPrice=3", -1103, "stopPrice"},
		{"POST", "order", limit + "quantity=2", -1101, "quantity"},
		{"POST", "order", limit + "timeInForce=GTD", -1115, "GTX"},
		{"POST", "order", limit + "positionSide=UP", -4060, "LONG"},
		{"POST", "order", limit + "reduceOnly=yes", -1130, "true or false"},
		{"POST", "order", limit + "newClientOrderId=" + strings.Repeat("x", 57), -4015, "56"},
		{"POST", "order", "symbol=IF2501&side=BUY&type=LIMIT&quantity=1&price=3900.1", -4014, "off-tick"},
		{"POST", "order", "symbol=IF2501&side=BUY&type=LIMIT&quantity=1&price=9999", -4016, "limits"},
		{"POST", "order", "symbol=IF2501&side=BUY&type=LIMIT&quantity=1", -1102, "price"},
		{"POST", "order", "symbol=IF2501&side=BUY&type=LIMIT&quantity=0.5&price=3900", -1111, "whole lots"},
		{"POST", "order", "symbol=IF2501&side=BUY&type=LIMIT&quantity=-1&price=3900", -4003, "quantity"},
		{"POST", "order", "symbol=IF2501&side=UP&type=LIMIT&quantity=1&price=3900", -1117, "BUY or SELL"},
		{"POST", "order", "symbol=IF2501&side=BUY&type=STOP_MARKET&quantity=1", -4120, "algoOrder"},
		{"POST", "order", "symbol=IF2501&side=BUY&type=BEST&quantity=1", -1116, "MARKET"},
		{"POST", "order", "symbol=IF2501&side=BUY&type=LIMIT&quantity=1&price=1", -4024, "limits"},
		{"POST", "order", limit + "closePosition=true", -4136, "STOP_MARKET"},
		{"POST", "order", limit + "priceMatch=QUEUE", -1130, "NONE"},
		{"POST", "order", limit + "selfTradePreventionMode=EXPIRE_BOTH", -1130, "EXPIRE_TAKER"},
		{"POST", "algoOrder", "symbol=IF2501&algoType=CONDITIONAL&side=SELL&type=STOP_MARKET&triggerPrice=3800&closePosition=true&quantity=1", -4137, "zero"},
		{"DELETE", "algoOrder", "algoId=77", -2011, "Unknown"},
		{"POST", "leverage", "symbol=IF2501&leverage=9", -4028, "at 8"},
		{"POST", "countdownCancelAll", "symbol=IF2501", -1102, "countdownTime"},
		{"POST", "order", "symbol=NONE&side=BUY&type=MARKET&quantity=1", -1121, "NONE"},
		{"GET", "order", "symbol=IF2501&orderId=77", -2013, "not exist"},
		{"GET", "order", "symbol=IF2501&origClientOrderId=never", -2013, "not exist"},
		{"GET", "order", "symbol=IF2501", -1102, "orderId"},
		{"DELETE", "order", "symbol=IF2501&orderId=77", -2011, "Unknown"},
		{"DELETE", "allOpenOrders", "", -1102, "symbol"},
		{"POST", "multiAssetsMargin", "multiAssetsMargin=true", -1020, "currency"},
		{"POST", "positionSide/dual", "dualSidePosition=true", -1020, "reported net"},
		{"GET", "userTrades", "symbol=IF2501", -1020, "--shards"},
		{"GET", "allOrders", "symbol=IF2501", -1020, "--shards"},
		{"GET", "positionMargin", "", -5000, "docs/reference/futures-api.md"},
		{"GET", "order", "symbol=%zz", -1130, "encoded"},
	} {
		if got, text := b.ask(c.verb, "/fapi/v1/"+c.path, c.params); got["code"] != c.code || !strings.Contains(text, c.says) {
			t.Errorf("%s %s %s: %s; want %.0f with %q", c.verb, c.path, c.params, text, c.code, c.says)
		}
	}
	if code, text := b.call("POST", "/fapi/v1/order", strings.Repeat("x", 300<<10)); code != http.StatusRequestEntityTooLarge {
		t.Errorf("a huge body: %d %s", code, text)
	}
	if code, text := b.call("GET", "/fapi/v1/klines?symbol=IF2501&interval=7m", ""); code != http.StatusBadRequest || !strings.Contains(text, "-1120") {
		t.Errorf("a bad interval: %d %s", code, text)
	}
	if _, text := b.ask("GET", "/fapi/v1/openOrders", ""); strings.TrimSpace(text) != "[]" {
		t.Errorf("a bad request made an order: %s", text)
	}
}

func TestFuturesSignature(t *testing.T) {
	b, _ := startFutures(t)
	good := *b
	for _, c := range []struct {
		what  string
		spoil func()
		code  float64
	}{
		{"another secret", func() { b.secret = "guessed" }, -1022},
		{"another key", func() { b.key = "guessed" }, -2015},
		{"no key", func() { b.key = "" }, -2015},
		{"old", func() { b.late = 6 * time.Second }, -1021},
		{"early", func() { b.late = -time.Minute }, -1021},
		{"good", func() {}, 0},
	} {
		*b = good
		c.spoil()
		got, text := b.ask("GET", "/fapi/v3/account", "")
		if code, _ := got["code"].(float64); code != c.code {
			t.Errorf("%s: %s, want %.0f", c.what, text, c.code)
		}
	}
	*b = good
	b.late = 6 * time.Second
	if got, text := b.ask("GET", "/fapi/v3/account", "recvWindow=10000"); got["assets"] == nil {
		t.Errorf("old, with a longer window: %s", text)
	}
	if got, text := b.ask("GET", "/fapi/v3/account", "recvWindow=100000"); got["code"] != -1131.0 {
		t.Errorf("a window that is too long: %s", text)
	}
	b.late = 0
	changed := strings.Replace(b.sign("symbol=IF2501&side=BUY&type=LIMIT&quantity=1&price=3900"), "quantity=1", "quantity=9", 1)
	if _, text := b.call("POST", "/fapi/v1/order", changed, "X-MBX-APIKEY: "+b.key); !strings.Contains(text, "-1022") {
		t.Errorf("an order that was changed on its way: %s", text)
	}
}

// bot starts a gateway with certificates. It returns a bot with a key for the role, and the key file.
func (s *secured) bot(own identity.Identity, role string, public bool) (b *futuresBot, file string) {
	s.t.Helper()
	key, secret, line, err := NewSigningKey("bot", role, 1)
	if err != nil {
		s.t.Fatal(err)
	}
	file = filepath.Join(s.t.TempDir(), "keys")
	write(s.t, file, line)
	keys, err := OpenKeys(file, "test", discard)
	if err != nil {
		s.t.Fatal(err)
	}
	source := identitytest.Source(s.t, s.ca, own)
	g := startWith(s.t, Options{Exchange: dial(s.t, s.exchange, source.Client(exchangeID)), Access: Access{TLS: source, Keys: keys, PublicMarket: public}})
	g.url, g.client = "https://"+g.address, &http.Client{Transport: &http.Transport{TLSClientConfig: withoutCertificate()}}
	return &futuresBot{gateway: g, key: key, secret: secret}, file
}

// A bot without a certificate trades and listens over TLS, as long as its key is in the file.
func TestFuturesOverTLS(t *testing.T) {
	s := &secured{t: t, ca: identitytest.Authority(t, "test")}
	s.exchange = gatewaytest.Start(t, 1).Serve(t, server.Options{TLS: identitytest.Source(t, s.ca, exchangeID)})
	b, file := s.bot(nobody, "trader", false)
	_, text := b.call("POST", "/fapi/v1/listenKey", "", "X-MBX-APIKEY: "+b.key)
	var got struct{ ListenKey string }
	if err := json.Unmarshal([]byte(text), &got); err != nil {
		t.Fatal(text, err)
	}
	c := b.listen("/ws/" + got.ListenKey)
	if o := b.order("side=BUY&type=LIMIT&quantity=1&price=3900"); o["status"] != "NEW" {
		t.Errorf("%v", o)
	}
	until(t, c, "ORDER_TRADE_UPDATE", `"x":"NEW"`)
	write(t, file, "")
	if got := closeReason(t, c); !strings.Contains(got, "not valid any more") {
		t.Errorf("without its key the stream ends with %s", got)
	}
	if got, text := b.ask("GET", "/fapi/v1/openOrders", ""); got["code"] != -2015.0 {
		t.Errorf("without its key: %s", text)
	}
}

// With certificates, market data needs a key unless it is public. A signing key does not work as a bearer token.
func TestFuturesWithCertificates(t *testing.T) {
	s := secure(t)
	for _, open := range []bool{false, true} {
		b, _ := s.bot(reader, "trader/alice", open)
		g, key := b.gateway, b.key
		if code, text := g.call("GET", "/fapi/v1/depth?symbol=IF2501", ""); (code == http.StatusOK) != open {
			t.Errorf("a book without a key, public: %v: %d %s", open, code, text)
		}
		if code, text := g.call("GET", "/v1/instruments", "", "Authorization: Bearer "+key); code != http.StatusUnauthorized {
			t.Errorf("a key that must sign is good for REST: %d %s", code, text)
		}
		if got, text := b.ask("GET", "/fapi/v3/account", ""); got["code"] != -2015.0 || !strings.Contains(text, "use a gateway with the same identity") {
			t.Errorf("another participant's gateway: %s", text)
		}
	}
}

func (b *futuresBot) dial(path string) (*websocket.Conn, error) {
	c, answer, err := websocket.Dial(b.t.Context(), b.url+path, &websocket.DialOptions{HTTPClient: b.client})
	if err != nil && answer != nil {
		_ = answer.Body.Close()
	}
	return c, err
}

// listen opens a WebSocket connection.
func (b *futuresBot) listen(path string) *websocket.Conn {
	b.t.Helper()
	c, err := b.dial(path)
	if err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(func() { c.CloseNow() })
	c.SetReadLimit(1 << 20)
	return c
}

// until reads messages until one holds all of some texts.
func until(t *testing.T, c *websocket.Conn, texts ...string) map[string]any {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for {
		_, text, err := c.Read(ctx)
		if err != nil {
			t.Fatalf("before %q: %v", texts, err)
		}
		missing := false
		for _, one := range texts {
			missing = missing || !strings.Contains(string(text), one)
		}
		if !missing {
			var message map[string]any
			if err := json.Unmarshal(text, &message); err != nil {
				t.Fatal(string(text), err)
			}
			return message
		}
	}
}

func say(t *testing.T, c *websocket.Conn, text string) {
	t.Helper()
	if err := c.Write(t.Context(), websocket.MessageText, []byte(text)); err != nil {
		t.Fatal(err)
	}
}

// A snapshot and the messages that follow make up the book.
func TestFuturesBook(t *testing.T) {
	b, entry := startFutures(t)
	rests(t, entry, pb.Side_SIDE_BUY, 1)
	c := b.listen("/public/ws/0")
	say(t, c, `{"method": "SUBSCRIBE", "params": ["if2501@depth@100ms"], "id": 7}`)
	if got := until(t, c, `"id":7`); got["error"] != nil {
		t.Fatal(got)
	}
	_, text := b.call("GET", "/fapi/v1/depth?symbol=IF2501&limit=1000", "")
	var snapshot struct {
		LastUpdateID uint64
		Bids         [][2]string
	}
	if err := json.Unmarshal([]byte(text), &snapshot); err != nil || len(snapshot.Bids) != 1 || snapshot.Bids[0] != [2]string{"3921.4", "1"} {
		t.Fatal(text, err)
	}
	rests(t, entry, pb.Side_SIDE_BUY, 4)
	got := until(t, c, "depthUpdate")
	if uint64(got["pu"].(float64)) != snapshot.LastUpdateID || uint64(got["U"].(float64)) > snapshot.LastUpdateID || fmt.Sprint(got["b"]) != "[[3921.4 5]]" {
		t.Errorf("after %s comes %v", text, got)
	}
	if _, err := entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: 2}); err != nil {
		t.Fatal(err)
	}
	if next := until(t, c, "depthUpdate"); next["pu"] != got["u"] || fmt.Sprint(next["b"]) != "[[3921.4 0]]" {
		t.Errorf("after %v comes %v", got, next)
	}
	say(t, c, `{"method": "UNSUBSCRIBE", "params": ["if2501@depth@100ms"], "id": 8}`)
	say(t, c, `{"method": "LIST_SUBSCRIPTIONS", "id": 9}`)
	if left := until(t, c, `"id":9`); fmt.Sprint(left["result"]) != "[]" {
		t.Errorf("streams that are left: %v", left)
	}
	combined := b.listen("/stream?streams=if2501@bookTicker/if2501@miniTicker")
	until(t, combined, `"stream":"if2501@bookTicker"`, `"data":{`)
}

// An account's stream reports its orders, including those sent through another API.
func TestFuturesUserStream(t *testing.T) {
	b, entry := startFutures(t)
	_, text := b.call("POST", "/fapi/v1/listenKey", "", "X-MBX-APIKEY: "+b.key)
	var got struct{ ListenKey string }
	if err := json.Unmarshal([]byte(text), &got); err != nil || got.ListenKey == "" {
		t.Fatal(text, err)
	}
	for _, path := range []string{"/private/ws?listenKey=" + url.QueryEscape(got.ListenKey), "/ws/" + got.ListenKey} {
		c := b.listen(path)
		rests(t, entry, pb.Side_SIDE_SELL, 2)
		o := b.order("side=BUY&type=LIMIT&quantity=3&price=3921.4&newClientOrderId=" + url.QueryEscape(path[:5]+"x"))
		until(t, c, "ORDER_TRADE_UPDATE", `"x":"NEW"`, fmt.Sprintf(`"i":%.0f`, o["orderId"]), `"c":"`+path[:5]+`x"`)
		until(t, c, "ORDER_TRADE_UPDATE", `"x":"TRADE"`, `"X":"PARTIALLY_FILLED"`, `"l":"2"`, `"N":"CNY"`)
		until(t, c, "ACCOUNT_UPDATE", `"pa":"`, `"a":"CNY"`)
		if _, err := entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: 1}); err != nil {
			t.Fatal(err)
		}
		until(t, c, "ORDER_TRADE_UPDATE", `"x":"CANCELED"`, `"z":"2"`)
	}
	if _, err := b.dial("/ws/" + got.ListenKey + "0"); err == nil {
		t.Error("a listen key that was changed is good")
	}
}

// What clients send can not harm the gateway.
func TestFuturesSocketsAreBounded(t *testing.T) {
	b, _ := startFutures(t)
	c := b.listen("/ws")
	for _, m := range []struct{ text, want string }{
		{`{`, "not JSON"},
		{`{"method": "DANCE", "id": 1}`, "SUBSCRIBE"},
		{`{"method": "SUBSCRIBE", "params": "if2501@depth", "id": 1}`, "list"},
		{`{"method": "SUBSCRIBE", "params": ["if2501@dance"], "id": 1}`, "bookTicker"},
		{`{"method": "SUBSCRIBE", "params": ["none@depth"], "id": 1}`, "not listed"},
		{`{"method": "order.place", "params": {"symbol": "IF2501"}, "id": "1"}`, "not over WebSocket"},
		{`{"method": "SUBSCRIBE", "params": ["if2501@trade"], "id": 1}`, "--shards"},
		{`{"method": "SUBSCRIBE", "params": [` + strings.Repeat(`"x",`, 200) + `"x"], "id": 1}`, "200"},
	} {
		say(t, c, m.text)
		until(t, c, `"error"`, m.want)
	}
	for range 100 {
		if c.Write(t.Context(), websocket.MessageText, []byte(`{"method": "LIST_SUBSCRIPTIONS", "id": 1}`)) != nil {
			break
		}
	}
	if got := closeReason(t, c); !strings.Contains(got, "messages a second") {
		t.Errorf("a flood ends with %s", got)
	}
	c = b.listen("/ws")
	say(t, c, strings.Repeat(" ", 33<<10))
	if got := closeReason(t, c); !strings.Contains(got, "StatusMessageTooBig") {
		t.Errorf("a huge message ends with %s", got)
	}
	eventually(t, "all connections have gone", func() bool { return b.futures.Sockets() == 0 })
}

// closeReason returns with what a connection ends.
func closeReason(t *testing.T, c *websocket.Conn) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
	defer cancel()
	for {
		if _, _, err := c.Read(ctx); err != nil {
			return err.Error()
		}
	}
}

// Public market data needs no key file, and gives access to nothing else.
func TestPublicMarketDataWithoutKeys(t *testing.T) {
	s := secure(t)
	source := identitytest.Source(t, s.ca, reader)
	g := startWith(t, Options{Exchange: dial(t, s.exchange, source.Client(exchangeID)), Access: Access{TLS: source, PublicMarket: true}})
	g.url, g.client = "https://"+g.address, &http.Client{Transport: &http.Transport{TLSClientConfig: withoutCertificate()}}
	for path, want := range map[string]int{
		"/fapi/v1/depth?symbol=IF2501": http.StatusOK, "/v1/instruments": http.StatusUnauthorized, "/FIX44.xml": http.StatusUnauthorized,
	} {
		if code, text := g.call("GET", path, ""); code != want {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
}
