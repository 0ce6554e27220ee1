package server

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/recorder/lease"
)

// cable is a connection to the partner. It holds each relayed request until the test delivers it.
type cable struct {
	grpc.ClientConnInterface
	held           chan func()
	called         chan struct{}                      // closed by the first single call
	cut            atomic.Pointer[context.CancelFunc] // breaks the newest relay
	calls, streams atomic.Int64
}

func (w *cable) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	if w.calls.Add(1) == 1 {
		close(w.called)
	}
	return w.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

func (w *cable) NewStream(ctx context.Context, d *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	w.streams.Add(1)
	ctx, cancel := context.WithCancel(ctx)
	w.cut.Store(&cancel)
	stream, err := w.ClientConnInterface.NewStream(ctx, d, method, options...)
	return heldStream{stream, w}, err
}

type heldStream struct {
	grpc.ClientStream
	w *cable
}

func (s heldStream) SendMsg(m any) error {
	sent := new(pb.SessionBatch)
	if err := proto.Unmarshal(m.(proto.Message).ProtoReflect().GetUnknown(), sent); err != nil || sent.Requests[0].Request == nil {
		return errors.Join(err, s.ClientStream.SendMsg(m))
	}
	for _, r := range sent.Requests {
		s.w.held <- func() { s.ClientStream.SendMsg(&pb.SessionBatch{Requests: []*pb.SessionRequest{r}}) }
	}
	return nil
}

func sessionRequest(id uint64, r *pb.SubmitRequest) *pb.SessionRequest {
	return &pb.SessionRequest{RequestId: id, Request: &pb.SessionRequest_Submit{Submit: r}}
}

// hold waits until n requests are on the wire.
func (w *cable) hold(n int) (deliver func()) {
	var all []func()
	for range n {
		all = append(all, <-w.held)
	}
	return func() {
		for _, send := range all {
			send()
		}
	}
}

// relayed is two exchanges with the same accounts. Only far has a lease.
type relayed struct {
	cable
	near, far           *fixture
	nearLease, farLease lease.Lease
}

func grant(l *lease.Lease) { l.Extend(time.Now().Add(time.Hour)) }

func startRelayed(t *testing.T, near Options) *relayed {
	p := &relayed{cable: cable{called: make(chan struct{})}}
	grant(&p.nearLease)
	grant(&p.farLease)
	p.far = startWith(t, Options{}, func(c *exchange.Config) { c.Lease = &p.farLease })
	p.ClientConnInterface, p.held, near.Partner = p.far.conn, make(chan func(), 64), &p.cable
	p.near = startWith(t, near, func(c *exchange.Config) { c.Lease = &p.nearLease })
	p.nearLease.End()
	return p
}

func (p *relayed) session(t *testing.T, keys ...string) pb.OrderEntry_SessionClient {
	s, err := p.near.entry.Session(metadata.AppendToOutgoingContext(t.Context(), keys...))
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// sendBuys sends the requests from..to. They have no client order id, so a repeated one would rest twice.
func sendBuys(s pb.OrderEntry_SessionClient, from, to uint64, durable bool) {
	for id := from; id <= to; id++ {
		r := buy()
		r.Durable = durable
		s.Send(sessionRequest(id, r))
	}
}

// expectRun receives the answers from..to, and checks that one exchange has executed the requests in that order.
func expectRun(t *testing.T, s pb.OrderEntry_SessionClient, from, to uint64) {
	t.Helper()
	for id, last := from, uint64(0); id <= to; id++ {
		got := expect(t, s, id, resting)
		if got.GlobalSeq <= last {
			t.Fatalf("request %d has overtaken another", id)
		}
		last = got.GlobalSeq
	}
}

func (p *relayed) expectResting(t *testing.T, near, far int) {
	t.Helper()
	for f, want := range map[*fixture]int{p.near: near, p.far: far} {
		if got, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1}); err != nil || len(got.Orders) != want {
			t.Errorf("%d orders rest, want %d: %v", len(got.GetOrders()), want, err)
		}
	}
}

func TestASessionIsForwardedWithoutWaitingForAnswers(t *testing.T) {
	p := startRelayed(t, Options{})
	s := p.session(t)
	sendBuys(s, 1, 20, true)
	sendBuys(s, 21, 22, false)
	s.CloseSend()
	p.hold(22)()
	expectRun(t, s, 21, 22)
	p.far.x.release(nil)
	expectRun(t, s, 1, 20)
	if _, err := s.Recv(); !errors.Is(err, io.EOF) || p.calls.Load() != 0 || p.near.server.durableWaits.Load() != 0 {
		t.Errorf("%v after %d single calls, with %d waits left", err, p.calls.Load(), p.near.server.durableWaits.Load())
	}
}

func TestForwardedRequestsKeepTheirOrderAcrossAHandover(t *testing.T) {
	for name, resign := range map[string]func(*relayed){
		"the partner rejects them":     func(p *relayed) { p.farLease.End() },
		"the partner ends the session": func(p *relayed) { p.farLease.End(); p.far.server.StandBy(p.far.x) },
	} {
		t.Run(name, func(t *testing.T) {
			p := startRelayed(t, Options{})
			s := p.session(t)
			sendBuys(s, 1, 1, true)
			sendBuys(s, 2, 10, false)
			p.hold(3)()
			expectRun(t, s, 2, 3)
			deliver := p.hold(7)
			resign(p)
			deliver()
			p.far.x.release(nil)
			if got := expect(t, s, 1, resting); !got.Durable {
				t.Error(got)
			}
			<-p.called // the first returned request waits for either exchange
			sendBuys(s, 11, 15, false)
			grant(&p.nearLease)
			expectRun(t, s, 4, 15)
			p.expectResting(t, 12, 3)
		})
	}
}

func TestForwardingResumesInOrderWhenThePartnerRegainsItsLease(t *testing.T) {
	p := startRelayed(t, Options{})
	s := p.session(t, pb.InOrderKey, "1")
	p.farLease.End()
	sendBuys(s, 1, 5, false)
	p.hold(5)()
	<-p.called
	sendBuys(s, 6, 8, false)
	grant(&p.farLease)
	p.hold(7)()
	expectRun(t, s, 1, 8)
	p.expectResting(t, 0, 8)
}

func TestRequestsThatThePartnerMayHaveExecutedAreNotRepeated(t *testing.T) {
	long.Scenario(t)
	for name, fail := range map[string]func(*relayed){
		"the connection breaks": func(p *relayed) { (*p.cut.Load())() },
		"the partner hangs":     func(p *relayed) { grant(&p.nearLease); p.near.server.Start(p.near.x) },
	} {
		for _, keys := range [][]string{nil, {pb.InOrderKey, "1"}} {
			t.Run(name, func(t *testing.T) {
				p := startRelayed(t, Options{})
				s := p.session(t, keys...)
				sendBuys(s, 1, 3, true)
				p.hold(1)()
				p.hold(2)
				<-p.far.x.arrived
				fail(p)
				for id := uint64(1); id <= 3 && keys == nil; id++ {
					if got := expect(t, s, id, rejected); got.RejectReason != "uncertain" {
						t.Error(got)
					}
				}
				if keys != nil { // it must not be told that later requests had no effect
					if got, err := s.Recv(); status.Code(err) != codes.Unavailable || isUnavailable(err) {
						t.Error(got, err)
					}
				}
				p.expectResting(t, 0, 1)
			})
		}
	}
}

func TestCancelOnDisconnectDoesNotOvertakeForwardedOrders(t *testing.T) {
	p := startRelayed(t, Options{})
	s := p.session(t)
	first := sessionRequest(1, buy())
	first.CancelOnDisconnect = true
	s.Send(first)
	sendBuys(s, 2, 9, false)
	s.CloseSend()
	for id := uint64(1); id <= 9; id++ {
		p.hold(1)()
		expectRun(t, s, id, id)
	}
	if _, err := s.Recv(); !errors.Is(err, io.EOF) {
		t.Fatal(err)
	}
	p.expectResting(t, 0, 0)
}

func TestSingleCallsShareARelayThatOutlastsAnOverdueOne(t *testing.T) {
	p := startRelayed(t, Options{})
	answers := make(chan *pb.OrderResponse)
	submit := func(durable bool) {
		r := buy()
		r.Durable = durable
		out, _ := p.near.entry.Submit(t.Context(), r)
		answers <- out
	}
	go submit(true)
	p.hold(1)()
	go submit(false)
	p.hold(1)()
	if got := <-answers; got.GetState() != resting {
		t.Fatal(got)
	}
	l := p.near.server.relayFor(caller{}, true)
	l.expire(time.Now().Add(time.Hour))
	if got := <-answers; got.GetRejectReason() != "uncertain" {
		t.Fatal(got)
	}
	p.far.x.release(nil) // this late answer belongs to nobody
	for streams := int64(1); streams <= 2; streams++ {
		go submit(false)
		p.hold(1)()
		if got := <-answers; got.GetState() != resting || got.Durable || p.streams.Load() != streams || p.calls.Load() != 0 {
			t.Errorf("%v after %d relays and %d single calls", got, p.streams.Load(), p.calls.Load())
		}
		l.closeIfIdle()
	}
}

func TestWithoutARelayRequestsAreForwardedOneByOne(t *testing.T) {
	p := startRelayed(t, Options{ConnectionStreamsMax: 1})
	p.near.submit(t, buy())
	s := p.session(t)
	sendBuys(s, 1, 5, false)
	s.CloseSend()
	expectRun(t, s, 1, 5)
	p.expectResting(t, 0, 6)
}

func TestAnExchangeWithoutALeaseIsNotActive(t *testing.T) {
	p := startRelayed(t, Options{})
	for f, want := range map[*fixture]string{p.near: "NOT_SERVING", p.far: "SERVING"} {
		got, err := grpc_health_v1.NewHealthClient(f.conn).Check(t.Context(), &grpc_health_v1.HealthCheckRequest{Service: ActiveService})
		if got.GetStatus().String() != want {
			t.Errorf("%v, %v, want %s", got, err, want)
		}
	}
}

// The standby does not know the account, so only the active exchange can refuse the stranger.
func TestARelayActsForItsCallerOnly(t *testing.T) {
	ca, self := identitytest.Authority(t, "test"), identity.Identity{Cluster: "test", Role: identity.Exchange}
	serve := func(x Backend, partner grpc.ClientConnInterface) func(identity.Identity) *grpc.ClientConn {
		s, err := New(Options{TLS: identitytest.Source(t, ca, self), Partner: partner})
		l, listenErr := net.Listen("tcp", "127.0.0.1:0")
		if err != nil || listenErr != nil || s.Start(x) != nil {
			t.Fatal(err, listenErr)
		}
		go s.Serve(l)
		t.Cleanup(func() { s.Stop(0) })
		return func(as identity.Identity) *grpc.ClientConn {
			conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(identitytest.Source(t, ca, as).Client(self)))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { conn.Close() })
			return conn
		}
	}
	active := serve(start(t, Options{}).x, nil)
	standby := serve(startEmpty(t, Options{}, func(c *exchange.Config) { c.Lease = new(lease.Lease) }).x, active(self))
	for participant, want := range map[string]string{"": "", "stranger": "not-your-account"} {
		entry := pb.NewOrderEntryClient(standby(identity.Identity{Cluster: "test", Role: identity.Trader, Participant: participant}))
		if got, err := entry.Submit(t.Context(), buy()); err != nil || got.RejectReason != want {
			t.Errorf("a call of %q: %v, %v", participant, got, err)
		}
		s, err := entry.Session(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		sendBuys(s, 1, 1, false)
		if got, err := s.Recv(); err != nil || got.Response.RejectReason != want {
			t.Errorf("a session of %q: %v, %v", participant, got, err)
		}
	}
}
