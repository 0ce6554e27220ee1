package server

import (
	"context"
	"sync"
	"testing"

	"google.golang.org/protobuf/proto"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// rest places resting orders for an account in two instruments, and returns their number.
func (f *fixture) rest(t *testing.T, account uint64) uint64 {
	t.Helper()
	for i := range uint64(3) {
		r := buy()
		r.Account, r.Volume, r.PriceTicks, r.Price = account, 1, 19000+int64(i), ""
		if i == 2 {
			r.Instrument, r.PriceTicks = "IC2501", 29000
		}
		if out := f.submit(t, r); out.State != pb.OrderState_ORDER_STATE_RESTING {
			t.Fatal(out)
		}
	}
	return 3
}

func (f *fixture) live(t *testing.T, account uint64) int {
	t.Helper()
	out, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: account})
	if err != nil {
		t.Fatal(err)
	}
	return len(out.Orders)
}

func TestCancelAll(t *testing.T) {
	f := start(t, Options{})
	f.rest(t, 1)
	f.rest(t, 2)
	for _, c := range []struct {
		instrument string
		canceled   uint64
	}{{"IF2501", 2}, {"IF2501", 0}, {"", 1}, {"", 0}} {
		out, err := f.entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: 1, Instrument: c.instrument})
		if err != nil || out.Canceled != c.canceled {
			t.Errorf("%q: %v, %v", c.instrument, out, err)
		}
	}
	if f.live(t, 1) != 0 || f.live(t, 2) != 3 {
		t.Errorf("%d and %d orders are left", f.live(t, 1), f.live(t, 2))
	}
	for name, r := range map[string]*pb.CancelAllRequest{"account": {Account: 99}, "instrument": {Account: 1, Instrument: "none"}} {
		if _, err := f.entry.CancelAll(t.Context(), r); err == nil {
			t.Errorf("an unknown %s is taken", name)
		}
	}
}

// With cancel_on_disconnect, an account's orders are cancelled however its session ends, unless the exchange itself ends it.
func TestCancelOnDisconnect(t *testing.T) {
	f := start(t, Options{})
	for name, end := range map[string]func(pb.OrderEntry_SessionClient, context.CancelFunc) error{
		"closed":  func(s pb.OrderEntry_SessionClient, _ context.CancelFunc) error { return s.CloseSend() },
		"aborted": func(_ pb.OrderEntry_SessionClient, abort context.CancelFunc) error { abort(); return nil },
	} {
		for _, protect := range []bool{true, false} {
			f.rest(t, 1)
			f.rest(t, 2)
			ctx, abort := context.WithCancel(t.Context())
			defer abort()
			s, err := f.entry.Session(ctx)
			if err != nil {
				t.Fatal(err)
			}
			r := buy()
			r.Volume, r.Price = 1, "3800.0"
			if err := s.Send(&pb.SessionRequest{Request: &pb.SessionRequest_Submit{Submit: r}, CancelOnDisconnect: protect}); err != nil {
				t.Fatal(err)
			}
			if _, err := s.Recv(); err != nil {
				t.Fatal(err)
			}
			if err := end(s, abort); err != nil {
				t.Fatal(err)
			}
			for _, err = s.Recv(); err == nil; _, err = s.Recv() {
			}
			for ctx := bounded(t); protect && f.live(t, 1) > 0 && ctx.Err() == nil; time.Sleep(time.Millisecond) { // an aborted session ends later
			}
			if left := f.live(t, 1); protect && left != 0 || !protect && left != 4 || f.live(t, 2) != 3 {
				t.Errorf("%s, protected %t: %d and %d orders are left", name, protect, f.live(t, 1), f.live(t, 2))
			}
			for _, account := range []uint64{1, 2} {
				if _, err := f.entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: account}); err != nil {
					t.Fatal(err)
				}
			}
		}
	}

	s, err := f.entry.Session(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if err := s.Send(&pb.SessionRequest{Request: &pb.SessionRequest_Submit{Submit: buy()}, CancelOnDisconnect: true}); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Recv(); err != nil {
		t.Fatal(err)
	}
	if err := f.server.Start(f.x); err != nil { // a new backend ends all sessions
		t.Fatal(err)
	}
	if _, err := s.Recv(); err == nil {
		t.Fatal("the session goes on")
	}
	if n := f.live(t, 1); n != 1 {
		t.Errorf("%d orders have outlived the exchange's end of the session", n)
	}
}

// backgroundStream is a stub stream for tests that call the session's take directly.
type backgroundStream struct{ pb.OrderEntry_SessionServer }

func (backgroundStream) Context() context.Context { return context.Background() }

// A client cannot make its session remember ever more accounts by naming ids that are not open. Open accounts are
// still remembered beyond that bound, even if their requests are rejected.
func TestSessionBoundsUnknownAccounts(t *testing.T) {
	f := start(t, Options{SessionAnswersMax: 4 * unknownAccountsMax})
	s := &session{e: &orderEntry{Server: f.server}, stream: backgroundStream{}}
	s.changed = sync.NewCond(&s.mu)
	for account := uint64(2 * unknownAccountsMax); account > 0; account-- { // only 1 and 2 are open
		r := buy()
		r.Account, r.Volume = account, 0
		encoded, _ := proto.Marshal(&pb.SessionRequest{Request: &pb.SessionRequest_Submit{Submit: r}, CancelOnDisconnect: true})
		if err := s.takeAll([][]byte{encoded}); err != nil {
			t.Fatal(err)
		}
	}
	if len(s.accounts) != unknownAccountsMax+2 || !s.accounts[1] || !s.accounts[2] {
		t.Errorf("the session remembers %d accounts; of the open ones: %t, %t", len(s.accounts), s.accounts[1], s.accounts[2])
	}
}
