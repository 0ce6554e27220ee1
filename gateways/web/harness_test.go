package web

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/access"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/server"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

func TestMain(m *testing.M) { gatewaytest.Main(m) }

var discard = slog.New(slog.DiscardHandler)

// startExchange starts an exchange without storage and returns its address. source may be nil.
func startExchange(t *testing.T, source *identity.Source) string {
	t.Helper()
	set, err := order.DefaultSet()
	if err != nil {
		t.Fatal(err)
	}
	x, err := exchange.Open(t.Context(), exchange.Config{
		Config: recorder.Config{
			Shards: &client.Map{Cluster: "test", Shards: []client.Shard{{
				Name: "s1", Instruments: []string{"IF2501", "IC2501", "IH2501", record.AccountStream},
				Members: []client.Member{{ID: "a", Address: "127.0.0.1:1"}},
			}}}, OutboxDir: filepath.Join(t.TempDir(), "outbox"), SegmentRecords: 8192, QuotaBytes: 16 << 20,
			Init: true, OfflineAfter: 20 * time.Millisecond, CloseWait: time.Millisecond,
		},
		Instruments: set,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { x.Close() })
	for id := uint64(1); id <= 2; id++ {
		x.Router().OpenAccount(id)
		x.Router().Deposit(id, 1_000_000_000_00, id)
	}
	s, err := server.New(server.Options{TLS: source})
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Start(unstored{x}); err != nil {
		t.Fatal(err)
	}
	l := listen(t)
	go s.Serve(l)
	t.Cleanup(func() { s.Stop(100 * time.Millisecond) })
	return l.Addr().String()
}

// unstored is an exchange without storage, which confirms the calls that move money at once.
type unstored struct{ *exchange.Exchange }

func (unstored) WaitDurable(context.Context, uint64) error { return nil }

func listen(t *testing.T) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	return l
}

func dial(t *testing.T, address string, as credentials.TransportCredentials) *grpc.ClientConn {
	t.Helper()
	if as == nil {
		as = insecure.NewCredentials()
	}
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(as))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// gateway is a gateway in front of a real exchange.
type gateway struct {
	*Server
	t       *testing.T
	address string
	url     string
	client  *http.Client
}

func start(t *testing.T, limits Limits) *gateway {
	t.Helper()
	return startWith(t, Options{Exchange: dial(t, startExchange(t, nil), nil), Limits: limits})
}

func startWith(t *testing.T, o Options) *gateway {
	t.Helper()
	o.Access.Methods, o.Log = access.Methods, discard
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	l := listen(t)
	served := make(chan error, 1)
	go func() { served <- s.Serve(l) }()
	t.Cleanup(func() {
		s.Stop(time.Second)
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	return &gateway{Server: s, t: t, address: l.Addr().String(), url: "http://" + l.Addr().String(), client: &http.Client{Transport: &http.Transport{}}}
}

// call sends a request with headers such as "Origin: x", and returns code and body.
func (g *gateway) call(verb, path, body string, headers ...string) (int, string) {
	g.t.Helper()
	r, err := http.NewRequestWithContext(g.t.Context(), verb, g.url+path, strings.NewReader(body))
	if err != nil {
		g.t.Fatal(err)
	}
	if body != "" {
		r.Header.Set("Content-Type", "application/json")
	}
	for _, h := range headers {
		name, value, is := strings.Cut(h, ": ")
		if !is {
			continue
		}
		r.Header.Set(name, value)
		if name == "Host" {
			r.Host = value
		}
	}
	answer, err := g.client.Do(r)
	if err != nil {
		g.t.Fatal(err)
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if err != nil {
		g.t.Fatal(err)
	}
	return answer.StatusCode, string(text)
}

func buy(volume int64) *pb.SubmitRequest {
	return &pb.SubmitRequest{Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3921.4", Volume: volume}
}

const order1 = `{"instrument":"IF2501","account":1,"side":"SIDE_BUY","offset":"OFFSET_OPEN","price":"3921.4","volume":1}`

var eventually = wait.Limit(2 * time.Minute).Until
