package web

import (
	"net/http"
	"strings"
	"testing"

	"github.com/countinghouse/countinghouse/exchange/connect"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/gateways/fapi/listenkey"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// Streams of market data come without a key, so the bots of a classroom are one client.
func TestManySocketsFromOneAddress(t *testing.T) {
	long.Scenario(t)
	b, _ := startFutures(t)
	for range 300 {
		b.listen("/ws/if2501@bookTicker")
	}
	until(t, b.listen("/ws/if2501@markPrice"), "markPriceUpdate")
}

func TestConnectionsFitTheLimitOfFiles(t *testing.T) {
	for files, want := range map[uint64][2]int{1 << 63: {65536, 16384}, 20_000: {19_488, 14_616}, 256: {128, 96}} {
		var l Limits
		if err := l.complete(); err != nil {
			t.Fatal(err)
		}
		if l.fitFiles(files); [2]int{l.ConnectionsMax, l.AddressConnectionsMax} != want {
			t.Errorf("%d files: %+v, want %v", files, l, want)
		}
	}
}

// Account 1 belongs to no participant, so alice's gateway must not follow it, whatever its keys say.
func TestAGatewayFollowsOnlyTheAccountsOfItsCertificate(t *testing.T) {
	s := &secured{t: t, ca: identitytest.Authority(t, "test")}
	s.exchange = gatewaytest.Start(t, 1).Serve(t, server.Options{TLS: identitytest.Source(t, s.ca, exchangeID)})
	b, _ := s.bot(alice, "trader/alice", false)
	if _, err := b.dial("/ws/" + listenkey.Of(b.key, b.secret)); err == nil || !strings.Contains(err.Error(), "got 400") {
		t.Errorf("its stream: %v", err)
	}
	b.wants("GET", "v1/allOrders", "symbol=IF2501", "not-your-account")
}

func TestAnUnknownStreamIsRefusedForGood(t *testing.T) {
	b, _ := startFutures(t)
	for stream, want := range map[string]string{
		"if2501@dance": "is unknown", "none@depth": "not listed", "if2501@kline_7m": "Invalid interval", "if2501@" + strings.Repeat("界", 50): "stream",
	} {
		if got := closeReason(t, b.listen("/ws/"+stream)); !strings.Contains(got, "StatusPolicyViolation") || !strings.Contains(got, want) {
			t.Errorf("%s: %s", stream, got)
		}
	}
}

func TestWhatPythonClientsAskFirst(t *testing.T) {
	b, _ := startFutures(t)
	for path, want := range map[string]string{
		"/api/v3/ping": "{}", "/api/v3/time": `"serverTime"`, "/api/v3/exchangeInfo": `"symbols":[]`, "/dapi/v1/exchangeInfo": `"symbols":[]`,
	} {
		if code, text := b.call("GET", path, ""); code != http.StatusOK || !strings.Contains(text, want) {
			t.Errorf("%s: %d %s", path, code, text)
		}
	}
	for path, want := range map[string]string{"/sapi/v1/margin/isolated/allPairs": "[]", "/api/v3/account": "-5000"} {
		if _, text := b.ask("GET", path, ""); !strings.Contains(text, want) {
			t.Errorf("%s: %s", path, text)
		}
	}
}

// Commands and the Go client dial with package connect.
func TestOurClientsWorkAtAGateway(t *testing.T) {
	conn, err := connect.Dial(t.Context(), []string{start(t, Limits{}).address}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	o, err := pb.NewOrderEntryClient(conn).Submit(t.Context(), buy(1))
	if err != nil || o.RejectReason != "" {
		t.Error(o, err)
	}
}
