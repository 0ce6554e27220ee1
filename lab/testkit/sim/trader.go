package sim

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/batch"
	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/outcome"
	"github.com/countinghouse/countinghouse/exchange/request"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

const (
	callOrdersMax = 8
	// callMax is how long a trader repeats one call.
	callMax = 2 * outageMax
)

var errNoAnswer = status.Error(codes.DeadlineExceeded, "no answer")

// trader sends calls of many orders with the real package outcome. It is that package's Exchange, in place of gRPC.
type trader struct {
	*process
	lastID     uint64
	executions map[outcome.Stamp][]*transaction // without the epoch; a lost outbox can repeat a stamp
	ofID       map[uint64][]*transaction
	rejected   []uint64
}

func (w *world) addTrader() {
	w.trader = &trader{process: w.newMachine("trader").newProcess(), executions: map[outcome.Stamp][]*transaction{}, ofID: map[uint64][]*transaction{}}
}

func (t *trader) trade() {
	for ctx := context.Background(); t.sleep(ctx, t.upTo(4*orderEvery)); {
		if !t.closed {
			t.submitAll(ctx)
		}
	}
}

// submitAll follows Trader.SubmitAll. Mostly only the last order is durable.
func (t *trader) submitAll(ctx context.Context) {
	call := outcome.Call{Requests: make([]outcome.Request, 2+t.rand.IntN(callOrdersMax-1))}
	for i := range call.Requests {
		t.lastID++
		q := &call.Requests[i]
		q.ID, q.IsOpen, q.Err, q.Message = t.lastID, true, batch.ErrNotRun, &q.Order
		q.Durable = t.oneIn(8) != (i == len(call.Requests)-1)
		q.Order.Account, q.Order.ClientOrderId, q.Order.Durable = buyer, q.ID, q.Durable
	}
	for began := t.now; call.Attempt(ctx, t) != nil && t.now-began < callMax; {
		t.sleep(ctx, retryPause)
	}
	call.Finish()
	t.checkCall(call.Requests)
}

// Do sends the calls in several messages, between which the exchange may change unnoticed.
func (t *trader) Do(ctx context.Context, _ time.Time, calls []batch.Call) {
	for i := range calls {
		calls[i].Err, calls[i].Reached = batch.ErrNotRun, nil
	}
	for message := range slices.Chunk(calls, 1+t.rand.IntN(callOrdersMax)) {
		if !t.send(ctx, message) {
			return
		}
		if t.oneIn(16) {
			t.sleep(ctx, t.upTo(2*takeoverAfter))
		}
	}
}

// send reports whether all calls have got a conclusive answer.
func (t *trader) send(ctx context.Context, calls []batch.Call) (isSettled bool) {
	orders := make([]core.NewOrder, len(calls))
	isDurable := make([]bool, len(calls))
	for i, c := range calls {
		r := c.Request.(*pb.SubmitRequest)
		isDurable[i], orders[i] = r.Durable, core.NewOrder{
			Instrument: symbols[1], Account: r.Account, ClientOrderID: r.ClientOrderId, Resend: r.Resend,
			Side: record.Buy, Offset: record.Open, TimeInForce: record.IOC, Price: price, Volume: 1,
		}
	}
	answers, hasGone := make([]*pb.OrderResponse, len(calls)), false
	isWhole := func() bool { return !slices.Contains(answers, nil) }
	t.request(func(x *exchange, reply func(arrive func())) {
		a := x.trading
		for i := 0; i < len(orders) && !hasGone; i++ { // as with package hangup
			answer := t.execute(x, &orders[i])
			if !isDurable[i] || answer.RejectReason != "" {
				a.noteAnswer(answer.GlobalSeq)
				reply(func() { answers[i] = answer })
				continue
			}
			x.Go(func() {
				answer.Durable = a.WaitDurable(a.alive, answer.GlobalSeq) == nil
				reply(func() { answers[i] = answer })
			})
		}
	})
	isSettled, hasGone = t.await(ctx, callTimeout, isWhole), true
	for i := range calls {
		calls[i].Reached, calls[i].Err = new(peer.Peer), errNoAnswer
		if a := answers[i]; a != nil {
			calls[i].Err = nil
			*calls[i].Answer = pb.OrderResponse{OrderId: a.OrderId, GlobalSeq: a.GlobalSeq, Epoch: a.Epoch, Durable: a.Durable, RejectReason: a.RejectReason}
		}
	}
	return isSettled
}

// execute runs an order at an exchange that accepts requests.
func (t *trader) execute(x *exchange, n *core.NewOrder) *pb.OrderResponse {
	a := x.trading
	_, isRepeated := a.engine.Answer(n.Account, n.ClientOrderID)
	isFull := a.holdsOrders || x.closed
	if isFull && !isRepeated {
		return &pb.OrderResponse{RejectReason: risk.BacklogFull.String()}
	}
	x.checkGivenUp(a.outbox)
	a.prepare()
	before := a.outbox.last
	res := a.engine.Submit(x.recordTime(), n)
	if last := a.outbox.last; last != before {
		stamp := outcome.Stamp{OrderID: res.OrderID, GlobalSeq: res.GlobalSeq}
		t.executions[stamp], t.ofID[n.ClientOrderID] = append(t.executions[stamp], last), append(t.ofID[n.ClientOrderID], last)
		last.incarnation = a.known.IDs
	}
	x.traded = a.outbox.last
	return a.response(res)
}

func (a *active) response(res core.Result) *pb.OrderResponse {
	if res.Reason != risk.OK {
		return &pb.OrderResponse{RejectReason: res.Reason.String()}
	}
	return &pb.OrderResponse{OrderId: res.OrderID, GlobalSeq: res.GlobalSeq, Epoch: a.epoch}
}

var errUnknownOrder = func() error {
	detailed, _ := status.New(codes.NotFound, "unknown order").WithDetails(&pb.ErrorDetail{Reason: risk.UnknownOrder.String()})
	return detailed.Err()
}()

// LookUp asks for one order after the other, so each question may reach another exchange.
func (t *trader) LookUp(ctx context.Context, inquiries []*outcome.Inquiry) error {
	for _, q := range inquiries {
		var found *pb.OrderResponse
		isAnswered := false
		t.request(func(x *exchange, reply func(arrive func())) {
			if first, has := x.trading.engine.Answer(q.Account, q.ClientOrderID); has {
				found = x.trading.response(request.Repeat(&first))
			}
			reply(func() { isAnswered = true })
		})
		var err error
		switch {
		case !t.await(ctx, callTimeout, func() bool { return isAnswered }):
			err = errNoAnswer
		case found == nil:
			err = errUnknownOrder
		}
		if err := q.Take(found, err); err != nil {
			return err
		}
	}
	return nil
}

// checkCall checks that all orders which a durable answer has covered are final, and in their order.
func (t *trader) checkCall(orders []outcome.Request) {
	var later *pb.OrderResponse // the next one that is covered
	for i := len(orders) - 1; i >= 0; i-- {
		q := &orders[i]
		if q.Err == nil && q.Answer.RejectReason != "" {
			t.note(t.name, "is rejected as "+q.Answer.RejectReason, q.ID)
			t.rejected = append(t.rejected, q.ID)
		}
		isCovered := q.Answer.Durable || later != nil
		if !q.IsAccepted() || !isCovered {
			continue
		}
		executions := t.executions[outcome.Stamp{OrderID: q.Answer.OrderId, GlobalSeq: q.Answer.GlobalSeq}]
		exists := slices.ContainsFunc(executions, func(e *transaction) bool { return e.wasFinal })
		t.require(exists, "covered", "a durable answer has covered order %d, which is not final", q.ID)
		t.require(later == nil || q.Answer.GlobalSeq < later.GlobalSeq || t.damaged, "covered", "order %d has run after a later one of its call", q.ID)
		later = &q.Answer
		t.note(t.name, "has a final order", q.ID)
	}
}

// checkOrders runs at the end. No order has run twice, and none that was rejected has run.
func (t *trader) checkOrders() {
	for id := range t.lastID + 1 {
		final := slices.DeleteFunc(slices.Clone(t.ofID[id]), func(e *transaction) bool { return !t.isFinal(e) })
		t.require(len(final) <= 1, "once", "order %d has run %d times", id, len(final))
		t.require(len(final) == 0 || !slices.Contains(t.rejected, id), "once", "order %d was rejected, and has run", id)
	}
}
