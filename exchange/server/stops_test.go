package server

import (
	"fmt"
	"strings"
	"testing"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// An order with a trigger price waits, and is listed with that price. It enters the book when a trade reaches the price.
func TestOrdersWaitForTheirTriggerPrices(t *testing.T) {
	f := start(t, Options{})
	x := f.dropCopy(t, &pb.ExecutionsRequest{Account: 1})
	stop := func(change func(*pb.SubmitRequest)) *pb.OrderResponse {
		t.Helper()
		r := &pb.SubmitRequest{Instrument: "IF2501", Account: 1, Side: pb.Side_SIDE_SELL, Offset: pb.Offset_OFFSET_CLOSE_TODAY, Kind: pb.Kind_KIND_MARKET, Volume: 2, TriggerPrice: "3900.0"}
		change(r)
		return f.submit(t, r)
	}
	f.submit(t, buy())
	for _, c := range []struct {
		change func(*pb.SubmitRequest)
		want   string
	}{
		{func(r *pb.SubmitRequest) { r.TriggerPrice, r.Trigger = "", pb.Trigger_TRIGGER_RISE }, "malformed trigger_price: missing"},
		{func(r *pb.SubmitRequest) { r.Trigger = 3 }, "malformed trigger: 3"},
		{func(r *pb.SubmitRequest) { r.TriggerPriceTicks = 1 }, "malformed trigger_price, trigger_price_ticks: both"},
		{func(r *pb.SubmitRequest) { r.TriggerPrice = "3900.1" }, "off-tick price 3900.1"},
		{func(r *pb.SubmitRequest) { r.TriggerPrice = "39000" }, "outside-limits "},
	} {
		if got := stop(c.change); !strings.HasPrefix(got.RejectReason+" "+got.Message, c.want) {
			t.Errorf("%s %s, want %s", got.RejectReason, got.Message, c.want)
		}
	}
	loss := stop(func(r *pb.SubmitRequest) { r.ClientOrderId = 70 })
	profit := stop(func(r *pb.SubmitRequest) {
		r.Kind, r.Price, r.Trigger, r.TriggerPrice = pb.Kind_KIND_LIMIT, "3930.0", pb.Trigger_TRIGGER_RISE, "3929.8"
	})
	if loss.State != pb.OrderState_ORDER_STATE_WAITING || profit.State != pb.OrderState_ORDER_STATE_WAITING {
		t.Fatalf("%v, %v", loss, profit)
	}
	status, err := f.entry.OrderStatus(t.Context(), &pb.OrderStatusRequest{Account: 1, ClientOrderId: 70})
	if err != nil || status.Answer.State != pb.OrderState_ORDER_STATE_WAITING || status.Live.GetTriggerPriceDecimal() != "3900.0" || status.Live.Trigger != pb.Trigger_TRIGGER_FALL {
		t.Fatalf("%v, %v", status, err)
	}
	live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
	if err != nil || len(live.Orders) != 3 || live.Orders[2].TriggerPriceDecimal != "3929.8" || live.Orders[0].Trigger != 0 {
		t.Fatalf("%v, %v", live, err)
	}
	s := sell() // fills one of account 1's two lots
	f.submit(t, s)
	s.Price = "3930.0"
	f.submit(t, s)
	b := buy()
	b.Account, b.Price, b.Volume, b.CancelOwn = 1, "3930.0", 1, true
	f.submit(t, b)
	if out, err := f.entry.CancelAll(t.Context(), &pb.CancelAllRequest{Account: 1}); err != nil || out.Canceled != 3 {
		t.Errorf("%v, %v", out, err)
	}
	want := []string{
		"accepted 1", "refused", "refused", "refused", "refused", "refused", "accepted 2 market 3900.0 fall", "accepted 3 3929.8 rise",
		"trade", "accepted 6", "trade", "triggered 3 3929.8 rise", "canceled user", "canceled user", "canceled user",
	}
	for i, w := range want {
		e, err := x.Recv()
		if err != nil {
			t.Fatal(err)
		}
		got := short(e.Kind)
		switch o := e.Order; e.Kind {
		case pb.ExecutionKind_EXECUTION_KIND_ACCEPTED, pb.ExecutionKind_EXECUTION_KIND_TRIGGERED:
			text := fmt.Sprintf("%s %d %s %s %s", got, o.OrderId, short(o.Kind), o.TriggerPriceDecimal, short(o.Trigger))
			got = strings.Join(strings.Fields(strings.ReplaceAll(text, "unspecified", "")), " ")
		case pb.ExecutionKind_EXECUTION_KIND_CANCELED:
			got += " " + short(o.CancelReason)
		}
		if got != w {
			t.Errorf("event %d: %q, want %q", i, got, w)
		}
	}
}

// The market sees only an iceberg's peak. Its owner sees the full size.
func TestIcebergs(t *testing.T) {
	f := start(t, Options{})
	for _, c := range []struct {
		change func(*pb.SubmitRequest)
		want   string
	}{
		{func(r *pb.SubmitRequest) { r.Display = 10 }, "display: 10; use 1 to 9, or leave it out to show all lots"},
		{func(r *pb.SubmitRequest) { r.Display = -1 }, "display: -1; use 1 to 9, or leave it out to show all lots"},
		{func(r *pb.SubmitRequest) { r.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_IOC }, "display: 2; only a limit order that can rest "},
		{func(r *pb.SubmitRequest) { r.Kind, r.Price = pb.Kind_KIND_MARKET, "" }, "display: 2; only a limit order that can rest "},
		{func(*pb.SubmitRequest) {}, ""},
	} {
		r := buy()
		r.Volume, r.Display = 9, 2
		c.change(r)
		if got := f.submit(t, r); !strings.HasPrefix(got.Message, c.want) || (c.want == "") != (got.State == pb.OrderState_ORDER_STATE_RESTING) {
			t.Errorf("%v, want %q", got, c.want)
		}
	}
	live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
	if err != nil || len(live.Orders) != 1 || live.Orders[0].Volume != 9 || live.Orders[0].Display != 2 {
		t.Errorf("%v, %v", live, err)
	}
	book, err := f.data.Book(t.Context(), &pb.BookRequest{Instrument: "IF2501"})
	if err != nil || len(book.Bids) != 1 || book.Bids[0].Volume != 2 {
		t.Errorf("%v, %v", book, err)
	}
}

// A good-till-cancelled order rests again after the settlement. So does an order with an expiry date, until that day ends.
func TestOrdersOutliveTheDay(t *testing.T) {
	f := start(t, Options{})
	for _, c := range []struct {
		force pb.TimeInForce
		until uint32
		want  pb.OrderState
	}{
		{pb.TimeInForce_TIME_IN_FORCE_GTC, 0, pb.OrderState_ORDER_STATE_RESTING},
		{pb.TimeInForce_TIME_IN_FORCE_GTD, 20250103, pb.OrderState_ORDER_STATE_RESTING},
		{pb.TimeInForce_TIME_IN_FORCE_GTD, 20250102, pb.OrderState_ORDER_STATE_RESTING},
		{pb.TimeInForce_TIME_IN_FORCE_GTD, 0, pb.OrderState_ORDER_STATE_REJECTED},
		{pb.TimeInForce_TIME_IN_FORCE_GTC, 20250103, pb.OrderState_ORDER_STATE_REJECTED},
		{pb.TimeInForce_TIME_IN_FORCE_GFD, 0, pb.OrderState_ORDER_STATE_RESTING},
	} {
		r := buy()
		r.TimeInForce, r.ValidUntil = c.force, c.until
		if got := f.submit(t, r); got.State != c.want || c.want == pb.OrderState_ORDER_STATE_REJECTED && !strings.HasPrefix(got.Message, "valid_until") {
			t.Errorf("%s until %d: %v", c.force, c.until, got)
		}
	}
	prices := map[string]string{"IF2501": middle, "IC2501": "5800.0", "IH2501": "2600.0"}
	for _, day := range []struct {
		day            uint32
		canceled, live int
	}{{20250102, 2, 2}, {20250103, 1, 1}} {
		r, err := f.ctl.Settle(t.Context(), &pb.SettleRequest{Day: day.day, Prices: prices})
		if err != nil || r.OrdersCanceled != uint64(day.canceled) {
			t.Fatalf("%v, %v", r, err)
		}
		live, err := f.entry.LiveOrders(t.Context(), &pb.LiveOrdersRequest{Account: 1})
		if err != nil || len(live.Orders) != day.live || live.Orders[0].OrderId != 1 {
			t.Errorf("after day %d: %v, %v", day.day, live, err)
		}
	}
	r := buy()
	r.TimeInForce, r.ValidUntil = pb.TimeInForce_TIME_IN_FORCE_GTD, 20250103
	if got := f.submit(t, r); got.RejectReason != "bad-day" {
		t.Errorf("%v", got)
	}
}
