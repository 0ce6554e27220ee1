package server

import (
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/identity/identitytest"
)

// secured starts a server with certificates for f's exchange, and returns a way to connect as somebody.
func secured(t *testing.T, f *fixture) (*Server, func(role identity.Role, participant string) *grpc.ClientConn) {
	t.Helper()
	ca, self := identitytest.Authority(t, "test"), identity.Identity{Cluster: "test", Role: identity.Exchange}
	s, err := New(Options{TLS: identitytest.Source(t, ca, self)})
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
