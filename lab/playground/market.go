package playground

import (
	"context"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

// market adapts an exchange in another process to the interfaces that flows need. It is for one goroutine.
type market struct {
	ctx    context.Context
	conn   grpc.ClientConnInterface
	id     uint64             // the last client order id
	trades chan *pb.Execution // nil before follow
	events []gateway.Event    // that the player has not taken yet
}

const (
	// callMax is the timeout of one attempt, and retryEvery the pause before the next.
	callMax    = 6 * time.Second
	retryEvery = 50 * time.Millisecond
	// tradesMax is how long an order waits for its trades to arrive on the drop copy. They never do if the exchange
	// dies.
	tradesMax = 300 * time.Millisecond
)

func newMarket(ctx context.Context, conn grpc.ClientConnInterface) *market {
	return &market{ctx: ctx, conn: conn, id: uint64(time.Now().UnixNano())}
}

// follow starts collecting trades and best prices for a player.
func (m *market) follow() {
	m.trades = make(chan *pb.Execution, 1024)
	subscribed := make(chan struct{})
	go m.listen(subscribed)
	select {
	case <-subscribed:
	case <-m.ctx.Done():
	}
}

// listen reads the drop copy, and resubscribes when the stream breaks.
func (m *market) listen(subscribed chan struct{}) {
	for m.ctx.Err() == nil {
		s, err := pb.NewMarketDataClient(m.conn).Executions(m.ctx, &pb.ExecutionsRequest{NumbersOnly: true, Corrections: true})
		if err == nil {
			_, err = s.Header()
		}
		if err == nil && subscribed != nil {
			close(subscribed)
			subscribed = nil
		}
		for err == nil {
			var e *pb.Execution
			if e, err = s.Recv(); err != nil || e.Kind != pb.ExecutionKind_EXECUTION_KIND_TRADE {
				continue
			}
			select {
			case m.trades <- e:
			case <-m.ctx.Done():
			}
		}
		sleep.For(m.ctx, retryEvery)
	}
}

// TryNext returns the next event for the player.
func (m *market) TryNext(e *gateway.Event) bool {
	if len(m.events) == 0 {
		return false
	}
	*e, m.events = m.events[0], m.events[1:]
	return true
}

// Submit sends an order until it is answered.
func (m *market) Submit(n *core.NewOrder) core.Result {
	m.id++
	r := &pb.SubmitRequest{
		Instrument: n.Instrument.String(), Account: n.Account, ClientOrderId: m.id, Side: pb.Side(n.Side), Offset: pb.Offset(n.Offset),
		Kind: pb.Kind(n.Kind), TimeInForce: pb.TimeInForce(n.TimeInForce), PriceTicks: n.Price, Volume: n.Volume,
	}
	if n.Kind == record.Market {
		r.PriceTicks = 0
	}
	return m.ask(n.Instrument, &r.Resend, func(ctx context.Context) (*pb.OrderResponse, error) {
		return pb.NewOrderEntryClient(m.conn).Submit(ctx, r)
	})
}

// Cancel is Submit for a cancel.
func (m *market) Cancel(c *core.CancelOrder) core.Result {
	m.id++
	r := &pb.CancelRequest{Instrument: c.Instrument.String(), Account: c.Account, OrderId: c.OrderID, ClientOrderId: m.id}
	return m.ask(c.Instrument, new(false), func(ctx context.Context) (*pb.OrderResponse, error) {
		return pb.NewOrderEntryClient(m.conn).Cancel(ctx, r)
	})
}

// Amend is Submit for a change of price or total volume. It ignores a.Open, which the protocol cannot express.
func (m *market) Amend(a *core.AmendOrder) core.Result {
	m.id++
	r := &pb.AmendRequest{Instrument: a.Instrument.String(), Account: a.Account, OrderId: a.OrderID, ClientOrderId: m.id, PriceTicks: a.Price, Volume: a.Volume}
	return m.ask(a.Instrument, &r.Resend, func(ctx context.Context) (*pb.OrderResponse, error) {
		return pb.NewOrderEntryClient(m.conn).Amend(ctx, r)
	})
}

// Order returns a live order.
func (m *market) Order(instrument record.Symbol, account, id uint64) (o order.Stop, ok bool) {
	r := &pb.LiveOrdersRequest{Account: account, Instrument: instrument.String(), AfterOrderId: id - 1, Limit: 1, Current: true}
	m.until(func(ctx context.Context) error {
		answer, err := pb.NewOrderEntryClient(m.conn).LiveOrders(ctx, r)
		if err == nil && len(answer.Orders) > 0 && answer.Orders[0].OrderId == id {
			o.ID, o.Volume, o.Remaining, ok = id, answer.Orders[0].Volume, answer.Orders[0].Remaining, true
		}
		return err
	})
	return o, ok
}

// clear cancels all orders of an account.
func (m *market) clear(account uint64) {
	m.until(func(ctx context.Context) error {
		_, err := pb.NewOrderEntryClient(m.conn).CancelAll(ctx, &pb.CancelAllRequest{Account: account})
		return err
	})
}

var untilAnswered = resend.Loop{Timeout: callMax, Again: resend.Always}

// until retries a request until it is answered.
func (m *market) until(send func(context.Context) error) {
	_ = untilAnswered.Do(m.ctx, send) // fails only when the playground ends
}

// ask retries a request until it is answered, and collects the resulting events.
func (m *market) ask(instrument record.Symbol, sent *bool, send func(context.Context) (*pb.OrderResponse, error)) core.Result {
	answer, err := untilAnswered.Order(m.ctx, sent, send)
	if err != nil {
		return core.Result{Reason: risk.Unavailable}
	}
	if m.trades != nil {
		m.await(answer)
		m.top(instrument)
	}
	return result(answer)
}

func result(a *pb.OrderResponse) core.Result {
	r := core.Result{
		OrderID: a.OrderId, ClientOrderID: a.ClientOrderId, Status: core.Status(a.State - pb.OrderState_ORDER_STATE_REJECTED),
		Filled: a.Filled, Remaining: a.Remaining, Seq: a.Seq, GlobalSeq: a.GlobalSeq,
	}
	for _, why := range risk.Reasons() {
		if a.RejectReason == why.String() {
			r.Reason = why
		}
	}
	return r
}

// await collects trades until it has all fills of the answered order, or tradesMax has passed.
func (m *market) await(a *pb.OrderResponse) {
	timer := time.NewTimer(tradesMax)
	defer timer.Stop()
	for left := a.Filled; ; {
		if left <= 0 && len(m.trades) == 0 {
			return
		}
		select {
		case e := <-m.trades:
			if e.TakerOrderId == a.OrderId {
				left -= e.Volume
			}
			m.traded(e)
		case <-timer.C:
			return
		}
	}
}

func (m *market) traded(e *pb.Execution) {
	event := gateway.Event{Kind: gateway.RecordEvent}
	event.Record.Type = record.TypeTradeExecuted
	t := event.Record.TradeExecuted()
	t.MakerOrderID, t.TakerOrderID, t.Volume, t.Price = e.MakerOrderId, e.TakerOrderId, e.Volume, e.Price
	m.events = append(m.events, event)
}

// filled reports whether an instrument's book has fullLevels prices on both sides.
func (m *market) filled(instrument string) bool {
	ctx, cancel := context.WithTimeout(m.ctx, callMax)
	defer cancel()
	b, err := pb.NewMarketDataClient(m.conn).Book(ctx, &pb.BookRequest{Instrument: instrument, Depth: fullLevels, NumbersOnly: true})
	return err == nil && len(b.Bids) == fullLevels && len(b.Asks) == fullLevels
}

// top fetches the best prices. If that fails, the player keeps the previous ones.
func (m *market) top(instrument record.Symbol) {
	ctx, cancel := context.WithTimeout(m.ctx, callMax)
	defer cancel()
	b, err := pb.NewMarketDataClient(m.conn).Book(ctx, &pb.BookRequest{Instrument: instrument.String(), Depth: 1, NumbersOnly: true})
	if err != nil {
		return
	}
	event := gateway.Event{Kind: gateway.TopEvent, Top: gateway.Top{Instrument: instrument}}
	if len(b.Bids) > 0 {
		event.Top.BidPrice = b.Bids[0].Price
	}
	if len(b.Asks) > 0 {
		event.Top.AskPrice = b.Asks[0].Price
	}
	m.events = append(m.events, event)
}
