package server

import (
	"context"
	"errors"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/recorder/lease"
)

// slow is a peer exchange that answers orders slowly.
type slow struct {
	grpc.ClientConnInterface
	takes time.Duration
}

func (s slow) Invoke(ctx context.Context, _ string, _, out any, options ...grpc.CallOption) error {
	for _, o := range options {
		if reached, is := o.(grpc.PeerCallOption); is {
			*reached.PeerAddr = peer.Peer{Addr: address("there")}
		}
	}
	select {
	case <-time.After(s.takes):
	case <-ctx.Done():
		return errors.New("given up")
	}
	out.(*pb.OrderResponse).State = pb.OrderState_ORDER_STATE_RESTING
	return nil
}

func (slow) NewStream(context.Context, *grpc.StreamDesc, string, ...grpc.CallOption) (grpc.ClientStream, error) {
	return nil, errNoRelays
}

// errNoRelays is how earlier releases refuse a relay.
var errNoRelays = invalid("request", "missing")

type address string

func (a address) Network() string { return "test" }
func (a address) String() string  { return string(a) }

// An exchange that has handed over waits for the other one's answer, for example to a durable order. It gives up once
// it is active again itself.
func TestAnswersFromThePartnerAreWaitedFor(t *testing.T) {
	lease := new(lease.Lease)
	f := startEmpty(t, Options{Partner: slow{takes: 3 * answerMax}}, func(c *exchange.Config) { c.Lease = lease })
	if out := f.submit(t, buy()); out.State != pb.OrderState_ORDER_STATE_RESTING {
		t.Errorf("%v", out)
	}
	f = startEmpty(t, Options{Partner: slow{takes: time.Hour}}, func(c *exchange.Config) { c.Lease = lease })
	time.AfterFunc(answerMax, func() { lease.Extend(time.Now().Add(time.Hour)) })
	if out := f.submit(t, buy()); out.RejectReason != "uncertain" && out.RejectReason != "unknown-account" {
		t.Errorf("%v", out)
	}
}

// dying is a peer exchange that dies during the first call. The next call reaches its successor.
type dying struct {
	grpc.ClientConnInterface
	lost bool
}

func (d *dying) Invoke(_ context.Context, _ string, _, _ any, options ...grpc.CallOption) error {
	for _, o := range options {
		if reached, is := o.(grpc.PeerCallOption); is {
			*reached.PeerAddr = peer.Peer{Addr: address("there")}
		}
	}
	if d.lost {
		return nil
	}
	d.lost = true
	return status.Error(codes.Unavailable, "error reading from server: EOF")
}

// A query whose answer is lost with an exchange is asked again. Money must not be moved twice.
func TestQueriesAreRepeatedOnThePartner(t *testing.T) {
	other := new(dying)
	f := startEmpty(t, Options{Partner: other}, func(c *exchange.Config) { c.Lease = new(lease.Lease) })
	for what, call := range map[string]func() error{
		"account": func() error {
			_, err := f.money.Account(t.Context(), &pb.AccountRequest{Account: 1, Current: true})
			return err
		},
		"live orders": func() error {
			_, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1, Current: true})
			return err
		},
		"instruments": func() error {
			_, err := pb.NewMarketDataClient(f.conn).Instruments(t.Context(), &pb.InstrumentsRequest{Current: true})
			return err
		},
		"order status": func() error {
			_, err := f.entry.OrderStatus(t.Context(), &pb.OrderStatusRequest{Account: 1, ClientOrderId: 1})
			return err
		},
	} {
		other.lost = false
		if err := call(); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	other.lost = false
	if _, err := f.money.Deposit(t.Context(), &pb.CashRequest{Account: 1, Amount: 1}); status.Code(err) != codes.Unknown {
		t.Errorf("a deposit that may have been carried out: %v", err)
	}
}

// A forwarded subscription that is rejected has no header, so a client that waits for the header learns of the failure
// at once.
func TestRefusedStreamsFromThePartnerHaveNoHeader(t *testing.T) {
	active := start(t, Options{})
	standby := startEmpty(t, Options{Partner: active.conn}, nil)
	if err := standby.server.StandBy(standby.x); err != nil {
		t.Fatal(err)
	}
	none, err := standby.data.Executions(t.Context(), &pb.ExecutionsRequest{Account: 77777})
	if err != nil {
		t.Fatal(err)
	}
	if header, err := none.Header(); err != nil || header != nil {
		t.Errorf("a refused stream has the header %v, %v", header, err)
	}
	if _, err := none.Recv(); status.Code(err) != codes.NotFound {
		t.Errorf("the account is unknown, and the error is %v", err)
	}
	good, err := standby.data.Executions(t.Context(), &pb.ExecutionsRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if header, err := good.Header(); err != nil || header == nil {
		t.Errorf("a stream has the header %v, %v", header, err)
	}
}

func TestAStartingExchangeDoesNotClaimTheOthersRole(t *testing.T) {
	starting, err := New(Options{Partner: startEmpty(t, Options{}, nil).conn})
	if err != nil {
		t.Fatal(err)
	}
	info := &grpc.UnaryServerInfo{FullMethod: pb.Control_Role_FullMethodName}
	role, err := starting.forwardUnary(t.Context(), &pb.RoleRequest{}, info, func(context.Context, any) (any, error) { return nil, starting.admit(info.FullMethod) })
	if !isUnavailable(err) {
		t.Errorf("%v, %v", role, err)
	}
}
