package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	ch "github.com/countinghouse/countinghouse"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/testcluster"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

const patiently = wait.Limit(time.Minute)

// tradingPair is a funded pair of exchanges with a standby, and a Trader.
type tradingPair struct {
	t               *testing.T
	ctx             context.Context
	cluster         *localcluster.Cluster
	shards          string
	active, standby *member
	cutActive       func() // from storage
	trader          *ch.Trader
}

func newTradingPair(t *testing.T, external bool) *tradingPair {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	p := &tradingPair{t: t, ctx: ctx}
	p.cluster, p.shards = storage(t)
	var maps [2]string
	var cuts [2]func()
	for i := range maps {
		maps[i], cuts[i] = testcluster.Cuttable(t, p.cluster)
	}
	both := twoMembersOn(t, maps, external)
	i := slices.Index(both[:], takesOrders(t, both, nil))
	p.active, p.standby, p.cutActive = both[i], both[1-i], cuts[i]
	fund(t, p.active.p)
	awaitStandby(t, p.standby)
	var err error
	p.trader, err = ch.Dial(ch.DialOptions{Exchanges: []string{both[0].address, both[1].address}})
	p.succeed(err)
	t.Cleanup(func() { p.trader.Close() })
	_, err = p.trader.Submit(ctx, bid(true))
	p.succeed(err)
	return p
}

func (p *tradingPair) succeed(err error) {
	p.t.Helper()
	if err != nil {
		p.t.Fatalf("%v\n%s\n\n%s", err, p.active.p.log, p.standby.p.log)
	}
}

func bid(durable bool) ch.SubmitRequest {
	return ch.SubmitRequest{Instrument: "IF2501", Account: 1, Side: ch.Buy, Price: ch.MustDecimal("3900.2"), Volume: 1, Durable: durable}
}

// awaitBook returns the client order ids of the resting orders, oldest first, once an exchange has enough of them.
func (p *tradingPair) awaitBook(at *member, count int) (ids []uint64) {
	p.t.Helper()
	entry := pb.NewOrderEntryClient(at.p.dial(p.t))
	patiently.NoError(p.t, "the orders", func() error {
		got, err := entry.LiveOrders(p.ctx, &pb.LiveOrdersRequest{Account: 1})
		ids = nil
		for _, o := range got.GetOrders() {
			ids = append(ids, o.ClientOrderId)
		}
		if len(ids) < count {
			return errors.Join(err, fmt.Errorf("%d of %d", len(ids), count))
		}
		return nil
	})
	return ids
}

// loseActive kills the active exchange. On a slow machine its plain answers are overdue by then, and must be given up.
func (p *tradingPair) loseActive() {
	p.t.Helper()
	p.active.p.kill()
	conn := p.standby.p.dial(p.t)
	patiently.Until(p.t, "the takeover", func() bool {
		role, _ := pb.NewControlClient(conn).Role(p.ctx, new(pb.RoleRequest))
		if role.GetMissingRecords() > 0 {
			_, _ = recorderpb.NewTakeoverClient(conn).AcceptLoss(p.ctx, new(recorderpb.AcceptLossRequest))
		}
		return role.GetActive()
	})
}

func TestATakeoverTakesBackNoAnswerUnnoticed(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	p := newTradingPair(t, false)
	kept, err := p.trader.Submit(p.ctx, bid(false))
	p.succeed(err)
	amended, err := p.trader.Amend(p.ctx, ch.AmendRequest{Instrument: "IF2501", Account: 1, OrderID: kept.OrderID, Price: new(ch.MustDecimal("3900.0"))})
	p.succeed(err)
	if undone, err := p.trader.Confirm(p.ctx, kept, amended); len(undone) > 0 || err != nil {
		t.Fatalf("without a takeover: %v, %v", undone, err)
	}

	p.cutActive()
	lost, err := p.trader.Submit(p.ctx, bid(false))
	p.succeed(err)
	var results []ch.SubmitResult
	var calling sync.WaitGroup
	calling.Go(func() {
		results, err = p.trader.SubmitAll(p.ctx, append(slices.Repeat([]ch.SubmitRequest{bid(false)}, 9), bid(true)))
	})
	p.awaitBook(p.active, 13)
	p.loseActive()
	calling.Wait()
	p.succeed(err)

	book := p.awaitBook(p.standby, 0)
	for i, r := range results {
		if len(book) != 12 || book[2+i] != r.ClientOrderID || !r.Durable || r.Epoch == lost.Epoch {
			t.Fatalf("order %d of the call: %+v; the book has %v", i, r, book)
		}
	}
	undone, err := p.trader.Confirm(p.ctx, kept, lost, amended, results[0].OrderResponse, ch.OrderResponse{ClientOrderID: 5})
	if !slices.Equal(undone, []ch.OrderResponse{lost}) || err != nil {
		t.Errorf("undone: %v, %v; want %v", undone, err, lost)
	}
}

func TestAnExchangeThatIsCutOffHandsOverWithoutLoss(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	for _, external := range []bool{false, true} {
		t.Run(fmt.Sprintf("external subscriber %t", external), func(t *testing.T) {
			t.Parallel()
			p := newTradingPair(t, external)
			p.cutActive()
			plain, err := p.trader.Submit(p.ctx, bid(false))
			p.succeed(err)
			_, err = p.trader.Submit(p.ctx, bid(true))
			p.succeed(err)
			takesOrders(t, [2]*member{p.active, p.standby}, p.active)
			if book := p.awaitBook(p.standby, 3); book[1] != plain.ClientOrderID {
				t.Errorf("the book has %v, and lacks %d", book, plain.ClientOrderID)
			}
		})
	}
}

func TestAStandbyWaitsForNoUnansweredOrder(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	p := newTradingPair(t, false)
	p.cluster.KillShard("s1")
	var err error
	var calling sync.WaitGroup
	calling.Go(func() { _, err = p.trader.Submit(p.ctx, bid(true)) })
	control := pb.NewControlClient(p.active.p.dial(t))
	patiently.Until(t, "the order is overdue", func() bool {
		role, _ := control.Role(p.ctx, new(pb.RoleRequest))
		return role.GetStalledSeconds() > 2
	})
	p.active.p.kill()
	p.succeed(p.cluster.StartShard(p.ctx, "s1"))
	calling.Wait()
	p.succeed(err)
}

// Each request is a race between the frozen standby's handler and its reading of the cancellation, so there are many.
func TestARequestThatTimedOutDoesNotRunLater(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	p := newTradingPair(t, false)
	var controls []pb.ControlClient
	for range 16 {
		control := pb.NewControlClient(p.standby.p.dial(t))
		_, err := control.Role(p.ctx, new(pb.RoleRequest))
		p.succeed(err)
		controls = append(controls, control)
	}
	p.standby.p.pause(t)
	var calling sync.WaitGroup
	for _, control := range controls {
		calling.Go(func() {
			ctx, cancel := context.WithTimeout(p.ctx, 200*time.Millisecond)
			defer cancel()
			if _, err := control.Halt(ctx, &pb.HaltRequest{Instrument: "IF2501", Halt: true}); status.Code(err) != codes.DeadlineExceeded {
				t.Errorf("a frozen exchange answers: %v", err)
			}
		})
	}
	calling.Wait()
	_, err := p.trader.Submit(p.ctx, bid(true))
	p.succeed(err)
	p.succeed(p.standby.p.cmd.Process.Signal(syscall.SIGCONT))
	for _, control := range controls { // it follows the late request on the same connection
		_, err := control.Halt(p.ctx, &pb.HaltRequest{Instrument: "IC2501", Halt: true})
		p.succeed(err)
	}
	_, err = p.trader.Submit(p.ctx, bid(true))
	p.succeed(err)
}
