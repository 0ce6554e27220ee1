package server

import (
	"net"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

// A trader's certificate acts for the accounts of its own participant, and sees nothing of others.
func TestParticipants(t *testing.T) {
	ca, self := identitytest.Authority(t, "test"), identity.Identity{Cluster: "test", Role: identity.Exchange}
	f := start(t, Options{})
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
	as := func(role identity.Role, participant string) *grpc.ClientConn {
		id := identity.Identity{Cluster: "test", Role: role, Participant: participant}
		conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(identitytest.Source(t, ca, id).Client(self)))
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		return conn
	}
	operator := pb.NewAccountsClient(as(identity.Operator, ""))
	const acme, beta, nobody = 11, 12, 13
	for account, participant := range map[uint64]string{acme: "acme", beta: "beta", nobody: ""} {
		if _, err := operator.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account, Participant: participant}); err != nil {
			t.Fatal(err)
		}
		if out, err := operator.Deposit(t.Context(), &pb.CashRequest{Account: account, Amount: funds}); err != nil || out.Participant != participant {
			t.Fatal(out, err)
		}
	}
	for _, bad := range []string{"two words", "a/b", "seventeen-letters"} {
		if _, err := operator.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: 99, Participant: bad}); status.Code(err) != codes.InvalidArgument || !strings.Contains(err.Error(), "participant") {
			t.Errorf("%q: %v", bad, err)
		}
	}

	order := func(account uint64, side pb.Side) *pb.SubmitRequest {
		return &pb.SubmitRequest{Instrument: "IF2501", Account: account, ClientOrderId: account, Side: side, Offset: pb.Offset_OFFSET_OPEN, Price: middle, Volume: 1}
	}
	conns := map[uint64]*grpc.ClientConn{acme: as(identity.Trader, "acme"), beta: as(identity.Trader, "beta"), nobody: as(identity.Trader, "")}
	copies, err := pb.NewMarketDataClient(conns[acme]).Executions(t.Context(), &pb.ExecutionsRequest{})
	if err == nil {
		_, err = copies.Header()
	}
	if err != nil {
		t.Fatal(err)
	}
	const allowed = ""
	for own, conn := range conns {
		entry, accounts := pb.NewOrderEntryClient(conn), pb.NewAccountsClient(conn)
		for account := range conns {
			want := allowed
			if own != account {
				want = "not-your-account"
			}
			ctx := t.Context()
			for name, call := range map[string]func() error{
				"Account":    func() error { _, err := accounts.Account(ctx, &pb.AccountRequest{Account: account}); return err },
				"LiveOrders": func() error { _, err := entry.LiveOrders(ctx, &pb.LiveOrdersRequest{Account: account}); return err },
				"OrderStatus": func() error {
					_, err := entry.OrderStatus(ctx, &pb.OrderStatusRequest{Account: account, ClientOrderId: 1})
					return err
				},
			} {
				if err := call(); strings.Contains(status.Convert(err).Message(), "not-your-account") != (want != allowed) {
					t.Errorf("%s of %d by the trader of %d: %v", name, account, own, err)
				}
			}
			if want == allowed {
				continue
			}
			events, err := pb.NewMarketDataClient(conn).Executions(ctx, &pb.ExecutionsRequest{Account: account})
			if err != nil {
				t.Fatal(err)
			}
			if begun, _ := events.Header(); begun != nil {
				t.Errorf("Executions of %d by the trader of %d begin", account, own)
			} else if _, err := events.Recv(); status.Code(err) != codes.PermissionDenied {
				t.Errorf("Executions of %d by the trader of %d: %v", account, own, err)
			}
			for name, call := range map[string]func() (*pb.OrderResponse, error){
				"Submit": func() (*pb.OrderResponse, error) { return entry.Submit(ctx, order(account, pb.Side_SIDE_BUY)) },
				"Cancel": func() (*pb.OrderResponse, error) {
					return entry.Cancel(ctx, &pb.CancelRequest{Instrument: "IF2501", Account: account, OrderId: 1})
				},
				"Amend": func() (*pb.OrderResponse, error) {
					return entry.Amend(ctx, &pb.AmendRequest{Instrument: "IF2501", Account: account, OrderId: 1, Volume: 2})
				},
				"Session": func() (*pb.OrderResponse, error) {
					session, err := entry.Session(ctx)
					if err != nil {
						return nil, err
					}
					defer session.CloseSend()
					if err := session.Send(&pb.SessionRequest{Request: &pb.SessionRequest_Submit{Submit: order(account, pb.Side_SIDE_BUY)}}); err != nil {
						return nil, err
					}
					out, err := session.Recv()
					return out.GetResponse(), err
				},
			} {
				if out, err := call(); err != nil || out.RejectReason != want {
					t.Errorf("%s for %d by the trader of %d: %v, %v", name, account, own, out, err)
				}
			}
		}
	}

	// The other exchange passes calls on, with the participant's name.
	forward := metadata.AppendToOutgoingContext(t.Context(), forwardedKey, "1", participantKey, "acme")
	exchange := pb.NewOrderEntryClient(as(identity.Exchange, ""))
	if out, err := exchange.Submit(forward, order(beta, pb.Side_SIDE_BUY)); err != nil || out.RejectReason != "not-your-account" {
		t.Errorf("passed on for another participant: %v, %v", out, err)
	}
	if out, err := exchange.Submit(forward, order(acme, pb.Side_SIDE_BUY)); err != nil || out.State != pb.OrderState_ORDER_STATE_RESTING {
		t.Fatalf("passed on: %v, %v", out, err)
	}
	// A trader can not name another participant that way.
	lie := metadata.AppendToOutgoingContext(t.Context(), forwardedKey, "1", participantKey, "acme")
	if out, err := pb.NewOrderEntryClient(conns[beta]).Submit(lie, order(acme, pb.Side_SIDE_BUY)); err != nil || out.RejectReason != "not-your-account" {
		t.Errorf("with a false name: %v, %v", out, err)
	}
	if out, err := pb.NewOrderEntryClient(conns[beta]).Submit(t.Context(), order(beta, pb.Side_SIDE_SELL)); err != nil || out.State != pb.OrderState_ORDER_STATE_FILLED {
		t.Fatalf("%v, %v", out, err)
	}

	// The drop copy has only the trader's own events, and nothing about its counterparties.
	for {
		e, err := copies.Recv()
		if err != nil {
			t.Fatal(err)
		}
		if e.Order != nil {
			if e.Order.Account != acme {
				t.Errorf("an event of account %d", e.Order.Account)
			}
			continue
		}
		if e.MakerAccount != acme || e.TakerAccount != 0 || e.TakerOrderId != 0 || e.TakerClientOrderId != 0 || e.TakerFee != 0 || e.MakerFee == 0 || e.TakerFeeDecimal != "" || e.MakerFeeDecimal != "27.06" || e.Volume != 1 {
			t.Errorf("%v", e)
		}
		break
	}
}
