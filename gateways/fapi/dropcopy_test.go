package fapi

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
)

// subscribed is an exchange that counts its execution streams.
type subscribed struct {
	pb.MarketDataClient
	streams atomic.Int64
}

func (x *subscribed) Executions(ctx context.Context, r *pb.ExecutionsRequest, o ...grpc.CallOption) (pb.MarketData_ExecutionsClient, error) {
	x.streams.Add(1)
	return x.MarketDataClient.Executions(ctx, r, o...)
}

// There are more accounts than an exchange has streams.
func TestAllAccountsShareOneStream(t *testing.T) {
	long.Scenario(t)
	f := start(t)
	s := f.server()
	x := &subscribed{MarketDataClient: s.market}
	s.market, s.finalWait = x, time.Minute
	var bots sync.WaitGroup
	for account := uint64(10); account < 310; account++ {
		_, err := s.accounts.OpenAccount(t.Context(), &pb.OpenAccountRequest{Account: account})
		if err == nil {
			_, err = s.accounts.Deposit(t.Context(), &pb.CashRequest{Account: account, Money: "1000000"})
		}
		if err != nil {
			t.Fatal(err)
		}
		bots.Go(func() {
			r := limitOrder(t, nil)
			r.holder = everybody{}.Holder(strconv.FormatUint(account, 10))
			if out, err := s.submit(r); err != nil || !strings.Contains(string(encode(out)), `"status":"NEW"`) {
				t.Errorf("account %d: %v, %v", account, out, err)
			}
		})
	}
	bots.Wait()
	for account, bot := range s.traders.known {
		if bot.mu.Lock(); len(bot.orders) != 1 {
			t.Errorf("account %d has %d orders", account, len(bot.orders))
		}
		bot.mu.Unlock()
	}
	if n := x.streams.Load(); n != 1 {
		t.Errorf("%d streams", n)
	}
	if each := s.traders.doneEach.Load(); each != allDoneMax/300 {
		t.Errorf("each account may keep %d finished orders", each)
	}
	if s.traders.sweep(time.Now().Add(time.Hour)) {
		t.Error("idle accounts are still followed")
	}
	if out, err := s.submit(limitOrder(t, nil)); err != nil {
		t.Errorf("after all were dropped: %v, %v", out, err)
	}
}

func TestASlowAccountHoldsUpNoOther(t *testing.T) {
	d := newDropCopy()
	d.begin()
	slow, _ := d.open(t.Context(), 1)
	quick, _ := d.open(t.Context(), 2)
	trade := &pb.Execution{Kind: pb.ExecutionKind_EXECUTION_KIND_TRADE, MakerAccount: 1, TakerAccount: 2}
	for range queuedEventsMax + 1 {
		d.deliver(&pb.Execution{Kind: pb.ExecutionKind_EXECUTION_KIND_ACCEPTED, Order: &pb.OrderEvent{Account: 3}})
		d.deliver(trade)
		if e, err := quick.next(t.Context()); e != trade {
			t.Fatal(e, err)
		}
	}
	if e, err := slow.next(t.Context()); !errors.Is(err, errMissed) || d.queued != 0 {
		t.Errorf("the slow account gets %v, %v; %d events are queued", e, err, d.queued)
	}
	d.deliver(trade)
	d.deliver(&pb.Execution{Missed: 1})
	before, _ := quick.next(t.Context())
	if _, err := quick.next(t.Context()); before != trade || !errors.Is(err, errMissed) {
		t.Errorf("around a gap of the exchange: %v, %v", before, err)
	}
}

// busy is an exchange that does not answer the first call for an account, nor a crowd of them.
type busy struct {
	pb.AccountsClient
	calls, open atomic.Int64
}

func (x *busy) Account(ctx context.Context, r *pb.AccountRequest, o ...grpc.CallOption) (*pb.AccountResponse, error) {
	defer x.open.Add(-1)
	if x.open.Add(1) > loadsMax {
		return nil, errors.New("too many calls at once")
	}
	if x.calls.Add(1) == 1 {
		return nil, status.Error(codes.Unavailable, "no answer came")
	}
	return x.AccountsClient.Account(ctx, r, o...)
}

func TestAllAccountsGetAnUpdateAtOnce(t *testing.T) {
	s := start(t).server()
	s.accounts, s.finalWait = &busy{AccountsClient: s.accounts}, time.Minute
	var bots sync.WaitGroup
	for range 4 * loadsMax {
		bots.Go(func() {
			if err := (&trader{Server: s, account: 1}).publishNotices(t.Context(), []notice{{reason: adjustment}}); err != nil {
				t.Error(err)
			}
		})
	}
	bots.Wait()
}
