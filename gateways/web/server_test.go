package web

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/reflection/grpc_reflection_v1"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// One port takes orders in all protocols.
func TestAnOrderInEachProtocol(t *testing.T) {
	g := start(t, Limits{})
	conn := dial(t, g.address, nil)
	send := map[string]func() (*pb.OrderResponse, error){
		"gRPC": func() (*pb.OrderResponse, error) { return pb.NewOrderEntryClient(conn).Submit(t.Context(), buy(1)) },
		"REST": func() (*pb.OrderResponse, error) {
			code, text := g.call("POST", "/v1/orders", order1)
			out := struct{ OrderID, State string }{}
			err := json.Unmarshal([]byte(text), &out)
			if code != http.StatusOK {
				err = fmt.Errorf("%d %s", code, text)
			}
			return &pb.OrderResponse{State: pb.OrderState(pb.OrderState_value[out.State])}, err
		},
	}
	for name, options := range map[string][]connect.ClientOption{
		"Connect": nil, "Connect with JSON": {connect.WithProtoJSON()}, "gRPC-Web": {connect.WithGRPCWeb()}, "compressed": {connect.WithSendGzip()},
	} {
		c := connect.NewClient[pb.SubmitRequest, pb.OrderResponse](g.client, g.url+pb.OrderEntry_Submit_FullMethodName, options...)
		send[name] = func() (*pb.OrderResponse, error) {
			answer, err := c.CallUnary(t.Context(), connect.NewRequest(buy(1)))
			if err != nil {
				return nil, err
			}
			return answer.Msg, nil
		}
	}
	for name, submit := range send {
		if out, err := submit(); err != nil || out.State != pb.OrderState_ORDER_STATE_RESTING {
			t.Errorf("%s: %v, %v", name, out, err)
		}
	}
	book, err := pb.NewMarketDataClient(conn).Book(t.Context(), &pb.BookRequest{Instrument: "IF2501"})
	if err != nil || len(book.Bids) != 1 || int(book.Bids[0].Orders) != len(send) {
		t.Errorf("the book has %v, %v; %d orders were sent", book, err, len(send))
	}
}

// A day over REST.
func TestEveryPathWorks(t *testing.T) {
	g := start(t, Limits{})
	id := regexp.MustCompile(`"orderId":"(\d+)"`)
	order := ""
	for _, c := range []struct{ verb, path, body, says string }{
		{"POST", "/v1/accounts", `{"account":3}`, `"balance":"0"`},
		{"POST", "/v1/accounts/3/deposits", `{"amount":"100000000","reference":"1"}`, `"balance":"100000000"`},
		{"POST", "/v1/accounts/3/withdrawals", `{"amount":1}`, `"balance":"99999999"`},
		{"GET", "/v1/accounts/3", "", `"available":"99999999"`},
		{"POST", "/v1/orders", strings.Replace(order1, `"account":1,`, `"account":3,"clientOrderId":5,`, 1), `ORDER_STATE_RESTING`},
		{"PATCH", "/v1/orders/ID", `{"instrument":"IF2501","account":3,"price":"3921.2","volume":2}`, `"remaining":"2"`},
		{"GET", "/v1/accounts/3/orders", "", `"price":"19606"`},
		{"GET", "/v1/accounts/3/orders/5", "", `"live":{`},
		{"GET", "/v1/instruments/IF2501/book?depth=1", "", `"volume":"2"`},
		{"DELETE", "/v1/orders/ID?instrument=IF2501&account=3", "", `ORDER_STATE_CANCELED`},
		{"DELETE", "/v1/accounts/3/orders?instrument=IF2501", "", `"canceled":"0"`},
		{"POST", "/v1/instruments/IF2501/halt", `{"halt":true}`, `{"notDurable":true}`},
		{"GET", "/v1/instruments", "", `"halted":true`},
		{"POST", "/v1/settlements", `{"day":20250117,"prices":{"IF2501":"3921.4","IC2501":"5800","IH2501":"2662.6"}}`, `"closeOut":[]`},
		{"GET", "/v1/close-outs?limit=5", "", `"accounts":[]`},
		{"GET", "/v1/role", "", `"active":true`},
		{"GET", "/v1/state", "", `"orders":"`},
		{"GET", "/openapi.yaml", "", "openapi"},
		{"GET", "/FIX44.xml", "", "ExecutionReport"},
	} {
		code, text := g.call(c.verb, strings.Replace(c.path, "ID", order, 1), c.body)
		if text = strings.ReplaceAll(text, " ", ""); code != http.StatusOK || !strings.Contains(text, c.says) {
			t.Errorf("%s %s: %d %s, want %s", c.verb, c.path, code, text, c.says)
		}
		if found := id.FindStringSubmatch(text); found != nil {
			order = found[1]
		}
	}
}

// Tools can discover what the server offers through the standard services.
func TestToolsCanAsk(t *testing.T) {
	g := start(t, Limits{})
	if code, text := g.call("POST", pb.MarketData_Instruments_FullMethodName, "{}"); code != http.StatusOK { // as with curl
		t.Errorf("Connect: %d %s", code, text)
	}
	conn := dial(t, g.address, nil)
	health, err := grpc_health_v1.NewHealthClient(conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{})
	if err != nil || health.Status != grpc_health_v1.HealthCheckResponse_SERVING {
		t.Errorf("health: %v, %v", health, err)
	}
	s, err := grpc_reflection_v1.NewServerReflectionClient(conn).ServerReflectionInfo(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	ask := &grpc_reflection_v1.ServerReflectionRequest{MessageRequest: &grpc_reflection_v1.ServerReflectionRequest_ListServices{}}
	if err := s.Send(ask); err != nil {
		t.Fatal(err)
	}
	if answer, err := s.Recv(); err != nil || len(answer.GetListServicesResponse().GetService()) < 4 {
		t.Errorf("reflection: %v, %v", answer, err)
	}
}

func TestBadRequestsAreRefusedClearly(t *testing.T) {
	g := start(t, Limits{BodyBytesMax: 1000})
	for _, c := range []struct {
		name, verb, path, body, header string
		code                           int
		says                           string
	}{
		{"no JSON", "POST", "/v1/orders", `{"instrument":`, "", 400, "unexpected"},
		{"a field that is not there", "POST", "/v1/orders", `{"instrumnt":"IF2501"}`, "", 400, "instrumnt"},
		{"a number that is none", "POST", "/v1/orders", `{"account":"me"}`, "", 400, "account"},
		{"a text that is not UTF-8", "POST", "/v1/orders", "{\"instrument\":\"IF\xff\"}", "", 400, "not UTF-8"},
		{"no body", "POST", "/v1/orders", "", "", 400, "JSON object"},
		{"a word that is none", "POST", "/v1/orders", `{"side":"BUY"}`, "", 400, `use SIDE_BUY, SIDE_SELL`},
		{"a price without quotation marks", "POST", "/v1/orders", `{"price":3921.4}`, "", 400, "price: 3921.4: put it in quotation marks"},
		{"a volume above the limit", "POST", "/v1/orders", strings.Replace(order1, `"volume":1`, `"volume":21`, 1), "", 200, "1 to 20"},
		{"another content type", "POST", "/v1/orders", "a=b", "Content-Type: application/x-www-form-urlencoded", 415, "application/json"},
		{"a large body", "POST", "/v1/orders", strings.Repeat(" ", 1001), "", 413, "at most 1000 bytes"},
		{"a filter with a wrong name", "DELETE", "/v1/accounts/1/orders?instrumnt=IF2501", "", "", 400, "instrumnt"},
		{"a filter in a body", "DELETE", "/v1/accounts/1/orders", `{"instrument":"IF2501"}`, "", 400, "no body"},
		{"another account than the path's", "DELETE", "/v1/accounts/1/orders?account=2", "", "", 400, "stands in the path"},
		{"a filter that is given twice", "DELETE", "/v1/accounts/1/orders?instrument=IF2501&instrument=IC2501", "", "", 400, "2 times"},
		{"a filter without a value", "DELETE", "/v1/accounts/1/orders?instrument=", "", "", 400, "instrument: is empty"},
		{"a wrong verb", "GET", "/v1/orders", "", "", 405, "takes POST, not GET"},
		{"a path with a wrong number", "GET", "/v1/accounts/me", "", "", 400, "account"},
		{"an unknown instrument", "GET", "/v1/instruments/XX/book", "", "", 404, "not listed"},
		{"an unknown instrument's stream", "GET", "/v1/instruments/XX/book/updates", "", "", 404, "not listed"},
		{"a path that is not there", "GET", "/v1/nothing", "", "", 404, "/openapi.yaml"},
		{"a foreign name for this machine", "GET", "/v1/instruments", "", "Host: example.com", 403, "localhost"},
		{"a page of another site", "POST", "/v1/instruments/IF2501/halt", `{"halt":true}`, "Origin: http://example.com", 403, "other sites"},
		{"a picture in another site", "GET", "/v1/executions", "", "Sec-Fetch-Site: cross-site", 403, "other sites"},
		{"exchanges' own calls", "POST", "/countinghouse.exchange.v1.Pair/Handover", "{}", "", 404, ""},
	} {
		headers := []string{}
		if c.header != "" {
			headers = append(headers, c.header)
		}
		if code, text := g.call(c.verb, c.path, c.body, headers...); code != c.code || !strings.Contains(text, c.says) {
			t.Errorf("%s: got %d %s, want %d with %q", c.name, code, text, c.code, c.says)
		}
	}
	if _, text := g.call("GET", "/v1/instruments", ""); strings.Contains(text, `"halted":true`) {
		t.Error("an instrument was halted")
	}
}

// A few compressed bytes can expand to a huge body.
func TestCompressedBodiesAreBounded(t *testing.T) {
	g := start(t, Limits{})
	var b bytes.Buffer
	z := gzip.NewWriter(&b)
	if _, err := io.CopyN(z, zeroes{}, 16<<20); err != nil {
		t.Fatal(err)
	}
	z.Close()
	code, text := g.call("POST", pb.OrderEntry_Submit_FullMethodName, b.String(), "Content-Encoding: gzip", "Connect-Protocol-Version: 1")
	if code != http.StatusBadRequest || !strings.Contains(text, "too large once it is decompressed") {
		t.Errorf("%d bytes that stand for 16 MiB: %d %s", b.Len(), code, text)
	}
}

type zeroes struct{}

func (zeroes) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// events opens a stream of events and returns its lines.
func (g *gateway) events(path string) (*bufio.Scanner, func()) {
	g.t.Helper()
	ctx, cancel := context.WithCancel(g.t.Context())
	r, err := http.NewRequestWithContext(ctx, "GET", g.url+path, nil)
	if err != nil {
		g.t.Fatal(err)
	}
	answer, err := g.client.Do(r) //nolint:bodyclose // the caller closes it
	if err != nil {
		g.t.Fatal(err)
	}
	if kind := answer.Header.Get("Content-Type"); answer.StatusCode != http.StatusOK || kind != "text/event-stream" {
		g.t.Fatalf("%s: %d %s", path, answer.StatusCode, kind)
	}
	return bufio.NewScanner(answer.Body), func() {
		cancel()
		answer.Body.Close()
	}
}

func next(t *testing.T, s *bufio.Scanner, has string) {
	t.Helper()
	for s.Scan() {
		if strings.HasPrefix(s.Text(), "data: ") && strings.Contains(s.Text(), has) {
			return
		}
	}
	t.Fatalf("the stream ends without %s: %v", has, s.Err())
}

func TestStreamsAreEvents(t *testing.T) {
	g := start(t, Limits{})
	book, leave := g.events("/v1/instruments/IF2501/book/updates?depth=1")
	defer leave()
	next(t, book, `"bids":[]`)
	own, leave := g.events("/v1/executions?account=1")
	defer leave()
	if code, text := g.call("POST", "/v1/orders", order1); code != http.StatusOK {
		t.Fatal(text)
	}
	next(t, book, `"volume":"1"`)
	next(t, own, `EXECUTION_KIND_ACCEPTED`)
}

// A client that floods the gateway is refused, and another one is served meanwhile.
func TestAFloodHitsOnlyItsSender(t *testing.T) {
	g := start(t, Limits{ClientRate: 10, ClientCallsMax: 3})
	// How many requests pass depends on how long they take: a burst of 20, and 10 for each second.
	for began, passed, refused := time.Now(), 0, 0; refused < 10; {
		if code, text := g.call("GET", "/v1/role", ""); code == http.StatusTooManyRequests && strings.Contains(text, "10 requests a second") {
			refused++
		} else if passed++; float64(passed) > 20+10*time.Since(began).Seconds() {
			t.Fatalf("%d requests passed in %v at 10 a second", passed, time.Since(began))
		}
	}
	other := *g
	other.client = &http.Client{Transport: &http.Transport{DialContext: (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 2)}}).DialContext}}
	if code, text := other.call("GET", "/v1/role", ""); code != http.StatusOK {
		t.Errorf("somebody else gets %d %s", code, text)
	}
	for range 3 {
		_, leave := other.events("/v1/executions")
		defer leave()
	}
	if code, text := other.call("GET", "/v1/executions", ""); code != http.StatusTooManyRequests || !strings.Contains(text, "3 streams") {
		t.Errorf("a fourth stream: %d %s", code, text)
	}
	if code, text := other.call("DELETE", "/v1/accounts/1/orders", ""); code != http.StatusOK {
		t.Errorf("a cancel of all beside 3 open streams: %d %s", code, text)
	}
}

// queried is an exchange that records whether a query set current.
type queried struct {
	pb.UnimplementedOrderEntryServer
	current bool
}

func (q *queried) LiveOrders(_ context.Context, r *pb.LiveOrdersRequest) (*pb.LiveOrdersResponse, error) {
	q.current = r.Current
	return &pb.LiveOrdersResponse{}, nil
}

// Queries set current by default, so a client sees its own writes unless it opts out.
func TestQueriesSeeWhatWasAnswered(t *testing.T) {
	q, fake, l := &queried{}, grpc.NewServer(), listen(t)
	pb.RegisterOrderEntryServer(fake, q)
	go fake.Serve(l)
	t.Cleanup(fake.Stop)
	g := startWith(t, Options{Exchange: dial(t, l.Addr().String(), nil)})
	for query, want := range map[string]bool{"": true, "?instrument=IF2501": true, "?current=true": true, "?current=false": false} {
		if code, text := g.call("GET", "/v1/accounts/1/orders"+query, ""); code != http.StatusOK || q.current != want {
			t.Errorf("with %q: %d %s, current is %t", query, code, text, q.current)
		}
	}
}

func TestConnectionsAreBounded(t *testing.T) {
	g := start(t, Limits{ConnectionsMax: 8, AddressConnectionsMax: 2})
	var open []net.Conn
	for range 2 {
		c, err := net.Dial("tcp", g.address)
		if err != nil {
			t.Fatal(err)
		}
		open = append(open, c)
	}
	third, err := net.Dial("tcp", g.address)
	if err != nil {
		t.Fatal(err)
	}
	defer third.Close()
	if _, err := third.Read(make([]byte, 1)); err == nil {
		t.Error("a third connection of one address stays open")
	}
	for _, c := range open {
		c.Close()
	}
	eventually(t, "closed connections make room", func() bool { return g.connections.open() == 0 })
	if code, text := g.call("GET", "/v1/role", ""); code != http.StatusOK {
		t.Errorf("afterwards: %d %s", code, text)
	}
}

// A client that does not read is disconnected, and does not slow others.
func TestSlowReadersAreLetGo(t *testing.T) {
	long.Scenario(t)
	g := start(t, Limits{ReadMax: 100 * time.Millisecond})
	c, err := net.Dial("tcp", g.address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.(*net.TCPConn).SetReadBuffer(2048); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(c, "GET /v1/executions HTTP/1.1\r\nHost: localhost\r\n\r\n")
	if _, err := c.Read(make([]byte, 10)); err != nil {
		t.Fatal(err)
	}
	conn := dial(t, g.address, nil)
	s, err := pb.NewOrderEntryClient(conn).Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			if _, err := s.Recv(); err != nil {
				return
			}
		}
	}()
	eventually(t, "the reader is gone", func() bool {
		for range 200 {
			if err := s.Send(&pb.SessionRequest{Request: &pb.SessionRequest_Cancel{Cancel: &pb.CancelRequest{Instrument: "IF2501", Account: 1, OrderId: 77}}}); err != nil {
				t.Fatal(err)
			}
		}
		return g.connections.open() == 1 // the session's
	})
}

// Without storage no order becomes durable. Its sender is told after a while.
func TestACallEndsInTime(t *testing.T) {
	g := start(t, Limits{CallMax: 200 * time.Millisecond})
	if code, text := g.call("POST", "/v1/orders", strings.Replace(order1, "{", `{"durable":true,`, 1)); code != http.StatusGatewayTimeout || !strings.Contains(text, `"code":4`) {
		t.Errorf("got %d %s", code, text)
	}
	c, err := net.Dial("tcp", g.address)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	fmt.Fprintf(c, "POST /v1/orders HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: 100\r\n\r\n{")
	answer, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusRequestTimeout {
		t.Errorf("a body that never ends: %d", answer.StatusCode)
	}
}

// A call's deadline does not apply to a later stream on the same connection.
func TestAStreamOutlivesTheCallBefore(t *testing.T) {
	g := start(t, Limits{CallMax: 150 * time.Millisecond, ReadMax: 50 * time.Millisecond})
	// The exchange may take longer than CallMax. So this call does not need it, and the orders use another gateway.
	patient := startWith(t, Options{Exchange: g.options.Exchange})
	if code, text := g.call("GET", "/openapi.yaml", ""); code != http.StatusOK {
		t.Fatal(text)
	}
	c := connect.NewClient[pb.BookRequest, pb.BookUpdate](g.client, g.url+pb.MarketData_Books_FullMethodName)
	s, err := c.CallServerStream(t.Context(), connect.NewRequest(&pb.BookRequest{Instrument: "IF2501"}))
	if err != nil {
		t.Fatal(err)
	}
	defer s.Close()
	conn := dial(t, patient.address, nil)
	for began := time.Now(); time.Since(began) < 400*time.Millisecond; {
		if !s.Receive() {
			t.Fatalf("the stream ends after %v: %v", time.Since(began), s.Err())
		}
		if _, err := pb.NewOrderEntryClient(conn).Submit(t.Context(), buy(1)); err != nil {
			t.Fatal(err)
		}
	}
}

// A session's orders are cancelled when its client disconnects, as at the exchange itself.
func TestASessionEndsWithItsClient(t *testing.T) {
	g := start(t, Limits{})
	conn := dial(t, g.address, nil)
	s, err := pb.NewOrderEntryClient(conn).Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Send(&pb.SessionRequest{CancelOnDisconnect: true, Request: &pb.SessionRequest_Submit{Submit: buy(1)}}); err != nil {
		t.Fatal(err)
	}
	if out, err := s.Recv(); err != nil || out.Response.State != pb.OrderState_ORDER_STATE_RESTING {
		t.Fatal(out, err)
	}
	conn.Close()
	eventually(t, "the order is cancelled", func() bool {
		_, text := g.call("GET", "/v1/accounts/1/orders", "")
		return strings.Contains(text, `"orders":[]`)
	})
}

// When a gateway stops, its clients are told that they can reconnect.
func TestStreamsEndWithTheGateway(t *testing.T) {
	g := start(t, Limits{})
	s, err := pb.NewMarketDataClient(dial(t, g.address, nil)).Books(t.Context(), &pb.BookRequest{Instrument: "IF2501"})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Recv(); err != nil {
		t.Fatal(err)
	}
	events, leave := g.events("/v1/executions")
	defer leave()
	g.Stop(10 * time.Second)
	if _, err := s.Recv(); status.Code(err) != codes.Unavailable {
		t.Errorf("a stream ends with %v", err)
	}
	for events.Scan() {
	}
}

// Gateways are stateless. If one dies before it answers an order, the order can be resent through another.
func TestAnOrderCountsOnceThroughTwoGateways(t *testing.T) {
	exchange := startExchange(t, nil)
	order, ids := strings.Replace(order1, "{", `{"clientOrderId":9,"resend":true,`, 1), map[string]bool{}
	for range 2 {
		g := startWith(t, Options{Exchange: dial(t, exchange, nil)})
		_, text := g.call("POST", "/v1/orders", order)
		ids[regexp.MustCompile(`"orderId":\s*"\d+"`).FindString(text)] = true
		g.Stop(time.Second)
	}
	if len(ids) != 1 || ids[""] {
		t.Errorf("the answers name the orders %v", ids)
	}
}

// The exchange trusts some metadata about the caller. A client must not be able to set it.
func TestNoMetadataIsPassedOn(t *testing.T) {
	got := make(chan metadata.MD, 1)
	fake := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		md, _ := metadata.FromIncomingContext(s.Context())
		got <- md
		return nil
	}))
	l := listen(t)
	go fake.Serve(l)
	t.Cleanup(fake.Stop)
	g := startWith(t, Options{Exchange: dial(t, l.Addr().String(), nil)})
	g.call("GET", "/v1/instruments", "", "Countinghouse-Participant: alice", "Countinghouse-Forwarded: 1")
	for name := range <-got {
		if strings.HasPrefix(name, "countinghouse") {
			t.Errorf("%s is passed on", name)
		}
	}
}

func TestWithoutCertificatesOnlyLoopback(t *testing.T) {
	s, err := New(Options{Exchange: dial(t, "127.0.0.1:1", nil), Log: discard})
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "0.0.0.0:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if err := s.Serve(l); err == nil || !strings.Contains(err.Error(), "certificates") {
		t.Errorf("it serves all the world: %v", err)
	}
}

// The error for a broken connection to the exchange says what to do. The exchange's own errors pass unchanged.
func TestABrokenConnectionIsExplained(t *testing.T) {
	if got := status.Convert(withRemedy(status.Error(codes.Unavailable, "EOF"))); got.Code() != codes.Unavailable || !strings.Contains(got.Message(), "resend") {
		t.Errorf("%v", got)
	}
	refused, err := status.New(codes.Unavailable, "stands by").WithDetails(&pb.ErrorDetail{Reason: "unavailable"})
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range []error{nil, refused.Err(), status.Error(codes.NotFound, "no such order")} {
		if got := withRemedy(err); !errors.Is(got, err) {
			t.Errorf("%v became %v", err, got)
		}
	}
}

// A settlement names every instrument, so it may be larger than other requests.
func TestALargeSettlementReachesTheExchange(t *testing.T) {
	g := start(t, Limits{BodyBytesMax: 16})
	for _, path := range []string{"/v1/settlements", pb.Control_Settle_FullMethodName} {
		if _, text := g.call("POST", path, `{"day": 20250102, "prices": {"NONE": "1"}}`); !strings.Contains(text, "is not listed") {
			t.Errorf("%s: %s", path, text)
		}
	}
}

// While storage is down, durable orders take all of a client's calls, and durable cancels all of its cancels.
func TestWaitingCallsHoldNoCancelUp(t *testing.T) {
	g := start(t, Limits{ClientCallsMax: 1})
	g.clients.enter("127.0.0.1", calls)
	if code, text := g.call("GET", "/v1/role", ""); code != http.StatusTooManyRequests {
		t.Fatalf("a second call: %d %s", code, text)
	}
	for range cancelsFactor - 1 {
		g.clients.enter("127.0.0.1", cancels)
	}
	if code, text := g.call("DELETE", "/v1/orders/1", strings.Repeat(" ", cancelBodyBytesMax+1)); code != http.StatusRequestEntityTooLarge {
		t.Errorf("a large cancel: %d %s", code, text)
	}
	if _, text := g.call("DELETE", "/v1/orders/1?account=1&instrument=IF2501", ""); !strings.Contains(text, "unknown-order") {
		t.Errorf("a cancel: %s", text)
	}
	g.clients.enter("127.0.0.1", cancels)
	if code, text := g.call("DELETE", "/v1/accounts/1/orders", ""); code != http.StatusOK {
		t.Errorf("a cancel of all: %d %s", code, text)
	}
}
