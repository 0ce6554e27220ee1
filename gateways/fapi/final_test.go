package fapi

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/lab/testkit/gatewaytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/lab/testkit/wait"
)

type step struct {
	do          func(*Server, *request) (any, error)
	query, want string
}

func expect(t *testing.T, s *Server, steps ...step) {
	t.Helper()
	for i, c := range steps {
		if got := get(t, s, c.do, "symbol=IF2501&"+c.query); !strings.Contains(got, c.want) {
			t.Errorf("step %d: %s has no %s", i, got, c.want)
		}
	}
}

func TestABotTradesWithoutTheInstrumentsShard(t *testing.T) {
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	w.Kill(t, "s2-0")
	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "a")
	s := f.server()
	if out, err := s.submit(limitOrder(t, map[string]string{"newClientOrderId": "b", "quantity": "2"})); err != nil || !strings.Contains(string(encode(out)), statusPartly) {
		t.Fatal(out, err)
	}
	expect(t, s,
		step{(*Server).openOrders, "", `"executedQty":"1"`},
		step{(*Server).positionRisk, "", `"positionAmt":"1"`},
		step{(*Server).amend, "origClientOrderId=b&side=BUY&quantity=3&price=3901", `"origQty":"3"`},
		step{(*Server).cancel, "origClientOrderId=b", statusCanceled},
		step{(*Server).cancelAll, "", `"code":200`},
		step{(*Server).userTrades, "", `"qty":"1"`})
}

// The exchange trades on while the journal's shard is down. No answer and no event tells of that.
func TestNothingIsToldAheadOfTheJournal(t *testing.T) {
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	f.submit(2, pb.Side_SIDE_SELL, "3900", 1, "a")
	w.Kill(t, "s1-0")
	if o, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{
		Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 2, ClientOrderText: "b",
	}); err != nil || o.Filled != 1 {
		t.Fatal(o, err)
	}
	s := f.server()
	s.finalWait = 100 * time.Millisecond
	expect(t, s,
		step{(*Server).order, "origClientOrderId=b", "-1001"},
		step{(*Server).openOrders, "", "-1001"},
		step{(*Server).positionRisk, "", "-1001"},
		step{(*Server).cancel, "origClientOrderId=b", "-1007"},
		step{(*Server).cancelAll, "", "-1007"},
		step{(*Server).openOrders, "", "-1001"})
	if live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1}); err != nil || len(live.Orders) != 0 {
		t.Errorf("the cancels were held back: %v, %v", live, err)
	}
	if out, err := s.submit(limitOrder(t, map[string]string{"newClientOrderId": "c"})); err == nil || errcode.Of(err).Code != errcode.Unknown || !strings.Contains(err.Error(), "origClientOrderId c") {
		t.Errorf("an order: %v, %v", out, err)
	}
}

func TestAnOrderThatIsNotFinalCanBeCancelled(t *testing.T) {
	w := gatewaytest.StartApart(t)
	f := fixtureOf(t, w)
	s := f.server()
	s.finalWait = time.Second
	if _, err := s.trader(t.Context(), 1); err != nil { // from now on it learns only of final orders
		t.Fatal(err)
	}
	w.Kill(t, "s1-0")
	for _, byText := range []bool{true, false} {
		name := fmt.Sprint("named-", byText)
		o, err := f.entry.Submit(t.Context(), &pb.SubmitRequest{
			Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: "3900", Volume: 1, ClientOrderText: name,
		})
		if o.GetState() != pb.OrderState_ORDER_STATE_RESTING {
			t.Fatal(o, err)
		}
		query := fmt.Sprint("orderId=", o.OrderId)
		if byText {
			query = "origClientOrderId=" + name
		}
		expect(t, s, step{(*Server).cancel, query, "-1007"})
	}
	wait.Limit(time.Minute).Until(t, "an empty book", func() bool {
		live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
		return err == nil && len(live.Orders) == 0
	})
}

// After a takeover, another record can have the number of an event.
func TestAnEventWithoutItsRecordIsNotTold(t *testing.T) {
	account, err := start(t).server().trader(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	err = account.take(t.Context(), &pb.Execution{Instrument: "IF2501", Seq: 1, Time: 1, Kind: pb.ExecutionKind_EXECUTION_KIND_ACCEPTED, Order: &pb.OrderEvent{OrderId: 7, Volume: 1}})
	if o, _ := account.find(7, 0); o != nil || !errors.Is(err, errLost) {
		t.Errorf("%+v, %v", o, err)
	}
}

func TestABotSeesNothingThatARestoreHasAbandoned(t *testing.T) {
	long.Scenario(t)
	w := gatewaytest.Start(t, 1)
	f := fixtureOf(t, w)
	s := f.server()
	trade := func(price, name string) {
		f.submit(2, pb.Side_SIDE_SELL, price, 1, name)
		f.submit(1, pb.Side_SIDE_BUY, price, 1, name)
		expect(t, s, step{(*Server).order, "origClientOrderId=" + name, `"price":"` + price})
	}
	old, done := w.Tapes.Open("IF2501", 1)
	defer done()
	<-old.Ready()
	expect(t, s, step{(*Server).openOrders, "", "[]"})
	w.Restore(t, func() {
		w.Drain(t)
		trade("3930", "ghost")
	})
	<-old.Abandoned()
	trade("3900", "heir")
	expect(t, s, step{(*Server).order, "origClientOrderId=ghost", "-2013"}, step{(*Server).trades, "", `"price":"3900`})
}
