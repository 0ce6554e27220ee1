package server

import (
	"context"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

// secured starts a server with certificates for f's exchange, and returns a way to connect as somebody.
func secured(t *testing.T, f *fixture) (*Server, func(role identity.Role, participant string) *grpc.ClientConn) {
	t.Helper()
	return securedWith(t, f, Options{})
}

func securedWith(t *testing.T, f *fixture, o Options) (*Server, func(role identity.Role, participant string) *grpc.ClientConn) {
	t.Helper()
	ca, self := identitytest.Authority(t, "test"), identity.Identity{Cluster: "test", Role: identity.Exchange}
	o.TLS = identitytest.Source(t, ca, self)
	s, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go s.Serve(l)
	t.Cleanup(func() { s.Stop(0) })
	if err := s.Start(f.x); err != nil {
		t.Fatal(err)
	}
	return s, func(role identity.Role, participant string) *grpc.ClientConn {
		id := identity.Identity{Cluster: "test", Role: role, Participant: participant}
		conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(identitytest.Source(t, ca, id).Client(self)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
}

// An account that was opened shortly before a takeover may be lost in it, and be reopened for another participant. The
// first participant must lose access.
func TestAnAccountAfterATakeover(t *testing.T) {
	f, g := start(t, Options{}), start(t, Options{})
	s, as := secured(t, f)
	const account = 11
	for participant, on := range map[string]*fixture{"acme": f, "beta": g} {
		if _, err := on.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account, Participant: participant}); err != nil {
			t.Fatal(err)
		}
	}
	acme, beta := pb.NewAccountsClient(as(identity.Trader, "acme")), pb.NewAccountsClient(as(identity.Trader, "beta"))
	if _, err := acme.Account(t.Context(), &pb.AccountRequest{Account: account}); err != nil {
		t.Error(err)
	}
	if err := s.Start(g.x); err != nil {
		t.Fatal(err)
	}
	if _, err := acme.Account(t.Context(), &pb.AccountRequest{Account: account}); status.Code(err) != codes.PermissionDenied {
		t.Errorf("the former owner: %v", err)
	}
	if _, err := beta.Account(t.Context(), &pb.AccountRequest{Account: account}); err != nil {
		t.Errorf("the owner: %v", err)
	}
}

// A session that named an account before it was opened for another participant does not cancel that account's orders
// when it ends.
func TestLeavingCancelsNoOrdersOfOthers(t *testing.T) {
	f := start(t, Options{})
	_, as := secured(t, f)
	session, err := pb.NewOrderEntryClient(as(identity.Trader, "acme")).Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	const account = 12
	order := buy()
	order.Account = account
	if err := session.Send(&pb.SessionRequest{CancelOnDisconnect: true, Request: &pb.SessionRequest_Submit{Submit: order}}); err != nil {
		t.Fatal(err)
	}
	if out, err := session.Recv(); err != nil || out.Response.RejectReason != "unknown-account" {
		t.Fatal(out, err)
	}
	if _, err := f.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account, Participant: "beta"}); err != nil {
		t.Fatal(err)
	}
	if _, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: account, Amount: funds}); err != nil {
		t.Fatal(err)
	}
	f.submit(t, order)
	if err := session.CloseSend(); err != nil {
		t.Fatal(err)
	}
	for err == nil {
		_, err = session.Recv() // the stream ends after the orders are cancelled
	}
	time.Sleep(20 * time.Millisecond)
	live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: account})
	if err != nil || len(live.Orders) != 1 {
		t.Errorf("%v, %v", live, err)
	}
}

// fund opens an account for a participant.
func (f *fixture) fund(t *testing.T, account uint64, participant string) {
	t.Helper()
	if _, err := f.money.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account, Participant: participant}); err != nil {
		t.Fatal(err)
	}
	if _, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: account, Amount: funds}); err != nil {
		t.Fatal(err)
	}
}

// deadPartner is an exchange that cannot be reached. It calls tried at each attempt.
type deadPartner struct {
	grpc.ClientConnInterface
	tried func()
}

func (p deadPartner) Invoke(context.Context, string, any, any, ...grpc.CallOption) error {
	p.tried()
	return status.Error(codes.Unavailable, "connection refused")
}

// An order that waits for a takeover is checked against the accounts of the exchange that takes it.
func TestAnOrderForAStrangerDuringATakeover(t *testing.T) {
	f, g := start(t, Options{}), start(t, Options{})
	order := buy()
	order.Account = 12
	g.fund(t, order.Account, "beta")
	var s *Server
	s, as := securedWith(t, f, Options{Partner: deadPartner{tried: sync.OnceFunc(func() {
		if err := s.Start(g.x); err != nil {
			t.Error(err)
		}
	})}})
	f.x.Close()
	if out, err := pb.NewOrderEntryClient(as(identity.Trader, "acme")).Submit(t.Context(), order); err != nil || out.RejectReason != "not-your-account" {
		t.Error(out, err)
	}
}

// Whatever a stranger sends for an account, it learns nothing, and the owner's drop copy stays silent.
func TestRefusalsOfStrangersStayPrivate(t *testing.T) {
	for reason, waits := range map[string]int64{"not-your-account": 0, "overloaded": 1} {
		f := start(t, Options{})
		s, as := securedWith(t, f, Options{DurableWaitsMax: 1})
		s.durableWaits.Store(waits)
		order := buy()
		order.Account, order.ClientOrderId = 12, 77
		f.fund(t, order.Account, "beta")
		id := f.submit(t, order).OrderId
		copies, err := pb.NewMarketDataClient(as(identity.Trader, "beta")).Executions(t.Context(), &pb.ExecutionsRequest{})
		if err == nil {
			_, err = copies.Header()
		}
		if err != nil {
			t.Fatal(err)
		}
		acme := pb.NewOrderEntryClient(as(identity.Trader, "acme"))
		cancel := &pb.CancelRequest{Instrument: order.Instrument, Account: order.Account, OrderId: id, Durable: true}
		if out, err := acme.Cancel(t.Context(), cancel); err != nil || out.RejectReason != "not-your-account" || out.ClientOrderId != 0 {
			t.Error(out, err)
		}
		amend := &pb.AmendRequest{Instrument: order.Instrument, Account: order.Account, OrderId: id, Volume: 2, Durable: true}
		if out, err := acme.Amend(t.Context(), amend); err != nil || out.RejectReason != reason || out.ClientOrderId != 0 {
			t.Error(out, err)
		}
		order.Durable = true
		if out, err := acme.Submit(t.Context(), order); err != nil || out.RejectReason != reason {
			t.Error(out, err)
		}
		order.ClientOrderId, order.Durable = 78, false
		f.submit(t, order)
		if e, err := copies.Recv(); err != nil || e.Order.GetClientOrderId() != 78 {
			t.Errorf("%s: the owner's next event is not its own order: %v, %v", reason, e, err)
		}
	}
}

func TestOneParticipantCannotTakeAllStreams(t *testing.T) {
	_, as := securedWith(t, start(t, Options{}), Options{SubscribersMax: 8})
	streams := func(conn *grpc.ClientConn) (n int) {
		for ; ; n++ {
			books, err := pb.NewMarketDataClient(conn).Books(t.Context(), &pb.BookRequest{Instrument: "IF2501"})
			if err == nil {
				_, err = books.Recv()
			}
			if status.Code(err) == codes.ResourceExhausted {
				return n
			} else if err != nil {
				t.Fatal(err)
			}
		}
	}
	got := []int{streams(as(identity.Trader, "acme")), streams(as(identity.Trader, "beta")), streams(as(identity.Operator, ""))}
	if !slices.Equal(got, []int{6, 1, 1}) {
		t.Errorf("acme, beta and the operator got %v streams", got)
	}
}

// A spot purchase opens, whatever its offset says.
func TestAnOperatorBuysNothing(t *testing.T) {
	f := startEmpty(t, Options{}, ofVenue(t, "bybit-spot"))
	_, as := secured(t, f)
	order := &pb.SubmitRequest{Instrument: f.x.Config().Instruments.Instruments[0].Symbol.String(), Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_CLOSE, Kind: pb.Kind_KIND_MARKET, Volume: 1}
	if out, err := pb.NewOrderEntryClient(as(identity.Operator, "")).Submit(t.Context(), order); status.Code(err) != codes.PermissionDenied {
		t.Error(out, err)
	}
}

func (deadPartner) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, status.Error(codes.Unavailable, "connection refused")
}
