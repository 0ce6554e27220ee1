package server

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/recorder/lease"
	"github.com/countinghouse/countinghouse/recorder/subscriber"
)

// counting counts the calls that a connection carries.
type counting struct {
	grpc.ClientConnInterface
	calls atomic.Int64
}

func (c *counting) Invoke(ctx context.Context, method string, in, out any, o ...grpc.CallOption) error {
	c.calls.Add(1)
	return c.ClientConnInterface.Invoke(ctx, method, in, out, o...)
}

// serveStandby serves x as a standby, and connects to it.
func serveStandby(t *testing.T, partner grpc.ClientConnInterface, x Backend) *grpc.ClientConn {
	t.Helper()
	standby, err := New(Options{Partner: partner})
	if err != nil {
		t.Fatal(err)
	}
	if err := standby.StandBy(x); err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	go standby.Serve(l)
	t.Cleanup(func() { standby.Stop(0) })
	conn, err := grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return conn
}

// An exchange that may have been replaced answers queries from its own state, unless the query sets current.
func TestTheActiveExchangeAnswersWhatMustBeCurrent(t *testing.T) {
	f := start(t, Options{})
	other := &counting{ClientConnInterface: f.conn}
	conn := serveStandby(t, other, f.x)

	var lease lease.Lease
	lease.Extend(time.Now().Add(time.Hour))
	cutOff := startWith(t, Options{Partner: other}, func(c *exchange.Config) { c.Lease = &lease })
	lease.End()

	order := &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, ClientOrderId: 7, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: middle, Volume: 1,
	}
	if o, err := f.entry.Submit(t.Context(), order); err != nil || o.RejectReason != "" {
		t.Fatal(o, err)
	}
	for name, conn := range map[string]*grpc.ClientConn{"standby": conn, "cut off": cutOff.conn} {
		entry, accounts := pb.NewOrderEntryClient(conn), pb.NewAccountsClient(conn)
		for _, current := range []bool{false, true} {
			before := other.calls.Load()
			if a, err := accounts.Account(t.Context(), &pb.AccountRequest{Account: 1, Current: current}); err != nil || a.Balance != funds {
				t.Errorf("%s, current %v: %v, %v", name, current, a, err)
			}
			if _, err := entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1, Current: current}); err != nil {
				t.Errorf("%s, current %v: %v", name, current, err)
			}
			if passed := other.calls.Load() - before; (passed == 2) != current {
				t.Errorf("%s, current %v: %d calls were passed on", name, current, passed)
			}
		}
		if s, err := entry.OrderStatus(t.Context(), &pb.OrderStatusRequest{Account: 1, ClientOrderId: 7}); err != nil || s.Live == nil {
			t.Errorf("%s: status %v, %v", name, s, err)
		}
	}
}

// outOfTouch is a standby that has not heard from the shards for a minute.
type outOfTouch struct{ Backend }

func (outOfTouch) Silence() time.Duration { return time.Minute }

// An outage of the journal's shard stops a standby's replay, while the active exchange trades on.
func TestAStandbyWithoutTheShardsForwardsQueries(t *testing.T) {
	f := start(t, Options{})
	other := &counting{ClientConnInterface: f.conn}
	conn := serveStandby(t, other, outOfTouch{f.x})
	market := pb.NewMarketDataClient(conn)
	_, bookErr := market.Book(t.Context(), &pb.BookRequest{Instrument: "IF2501"})
	_, listErr := market.Instruments(t.Context(), &pb.InstrumentsRequest{})
	_, accountErr := pb.NewAccountsClient(conn).Account(t.Context(), &pb.AccountRequest{Account: 1})
	if err := errors.Join(bookErr, listErr, accountErr); err != nil || other.calls.Load() != 3 {
		t.Errorf("%d of 3 queries were forwarded: %v", other.calls.Load(), err)
	}
}

// A call that was forwarded before this exchange was ready is not cancelled, however long the other exchange takes.
func TestCallsArePassedOnBeforeTheFirstTenure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, err := New(Options{})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), 3*answerMax)
		defer cancel()
		s.cancelOnTakeover(ctx, func() { t.Error("the call was given up") })
	})
}

// lagging is a standby that hears from storage, but is a minute behind.
type lagging struct{ Backend }

func (lagging) Age() time.Duration { return time.Minute }

func TestAStaleReplicaRefusesQueries(t *testing.T) {
	f := start(t, Options{})
	for _, x := range []Backend{outOfTouch{f.x}, lagging{f.x}} {
		conn := serveStandby(t, nil, x)
		_, err := pb.NewAccountsClient(conn).Account(t.Context(), &pb.AccountRequest{Account: 1})
		if !isUnavailable(err) || !strings.Contains(err.Error(), "not been up to date") {
			t.Errorf("%T: %v", x, err)
		}
		if r, err := pb.NewControlClient(conn).Role(t.Context(), &pb.RoleRequest{}); !r.GetStale() {
			t.Errorf("%T: %v, %v", x, r, err)
		}
	}
}

// unanswered is a connection whose calls arrive, but end with a code instead of their answer.
type unanswered struct {
	grpc.ClientConnInterface
	code codes.Code
}

func (u unanswered) Invoke(ctx context.Context, method string, _, out any, o ...grpc.CallOption) error {
	_ = u.ClientConnInterface.Invoke(ctx, method, &pb.CashRequest{}, out, o...)
	return status.Error(u.code, "no answer")
}

// undelivering is an exchange whose waits for durability fail.
type undelivering struct {
	Backend
	err error
}

func (u undelivering) WaitDurable(context.Context, uint64) error { return u.err }

func TestUncertainNamesItsCause(t *testing.T) {
	f := start(t, Options{})
	deposit := &pb.CashRequest{Account: 1, Amount: 1}
	check := func(err error, want string) {
		t.Helper()
		if status.Code(err) != codes.Unknown || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "may have taken over") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	for want, conn := range map[string]*grpc.ClientConn{
		"journal's shard does not answer": serveStandby(t, unanswered{f.conn, codes.DeadlineExceeded}, outOfTouch{f.x}),
		"as durable in time":              serveStandby(t, unanswered{f.conn, codes.DeadlineExceeded}, f.x),
		"broke during the request":        serveStandby(t, unanswered{f.conn, codes.Unavailable}, f.x),
	} {
		_, err := pb.NewAccountsClient(conn).Deposit(t.Context(), deposit)
		check(err, want)
	}
	for want, cause := range map[string]error{
		"has taken over": subscriber.ErrFenced, "stay in its outbox": subscriber.ErrStopped, "another history": subscriber.ErrDiverged,
	} {
		s, err := New(Options{})
		if err == nil {
			err = s.Start(undelivering{f.x, cause})
		}
		if err == nil {
			_, err = (&accounts{Server: s}).Deposit(t.Context(), deposit)
		}
		check(err, want)
	}
}
