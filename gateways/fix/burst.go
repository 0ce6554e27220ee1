package fix

import (
	"context"
	"time"

	"google.golang.org/grpc/metadata"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fix/sent"
	"github.com/countinghouse/countinghouse/gateways/fix/terms"
	"github.com/countinghouse/countinghouse/identity/author"
)

// New orders that have arrived together go to the exchange together, as a burst. So a busy client pays one round trip
// for all of them. No order waits for another to arrive: the session calls Flush before it reads from the connection.

// burstMax bounds the orders of a burst, which is one batch.
const burstMax = 128

// placement is a checked order on its way to the exchange.
type placement struct {
	*request
	order *pb.SubmitRequest
	owner *account
	noted *sent.Request
	got   *pb.OrderResponse // nil until the outcome is known
}

// gather adds an order to the next burst.
func (t *trader) gather(p *placement) {
	if t.burst = append(t.burst, p); len(t.burst) == burstMax {
		t.Flush()
	}
}

// Gathered reports whether orders wait for Flush.
func (t *trader) Gathered() bool { return len(t.burst) > 0 }

// Flush executes the gathered orders in order. Those that a burst leaves undecided are sent one at a time.
func (t *trader) Flush() {
	burst := t.burst
	t.burst = nil
	for _, p := range burst {
		p.keepRoute(p.owner.id, p.order.ClientOrderId)
		p.noted = p.owner.expect(p.order.ClientOrderId, p.order.Instrument, p.refuseOrder)
	}
	if len(burst) > 1 {
		t.sendTogether(burst)
	}
	for _, p := range burst {
		if err := p.finish(); err != nil {
			p.refuseOrder(p.fault(err))
			t.session.Handled(p.Message) // or a restart would make the client resend an order that it saw rejected
		}
	}
}

// timeLeft returns how long the next call for an order may take.
func (p *placement) timeLeft() time.Duration {
	return min(answerMax, staleAfter-terms.Age(p.Message, p.waited+time.Since(p.began)))
}

// sendTogether makes one attempt at each order. The exchange executes none after the first that must be sent again.
func (t *trader) sendTogether(burst []*placement) {
	left := answerMax
	for _, p := range burst {
		left = min(left, p.timeLeft())
	}
	ctx, cancel := context.WithTimeout(metadata.AppendToOutgoingContext(t.server.running, pb.InOrderKey, "1"), left)
	defer cancel()
	stream, err := pb.NewBatchEntryClient(t.server.options.Exchange).Batches(ctx)
	if err != nil {
		return
	}
	orders := new(pb.SessionBatch)
	for i, p := range burst {
		orders.Requests = append(orders.Requests, &pb.SessionRequest{RequestId: uint64(i), Request: &pb.SessionRequest_Submit{Submit: p.order}})
	}
	_ = stream.Send(orders) // Recv has the error
	receiveInOrder(stream, burst)
	for _, p := range burst {
		p.sent = true
	}
}

// receiveInOrder takes the answers to a burst, up to the first that leaves its order undecided.
func receiveInOrder(stream pb.BatchEntry_BatchesClient, burst []*placement) {
	for i := 0; i < len(burst); {
		message, err := stream.Recv()
		if err != nil {
			return
		}
		for _, answer := range message.Answers {
			if i == len(burst) || answer.RequestId != uint64(i) || answer.Response.Inconclusive(false) {
				return
			}
			burst[i].got, i = answer.Response, i+1
		}
	}
}

func (p *placement) sendAlone() (*pb.OrderResponse, error) {
	ctx, cancel := context.WithTimeout(p.trader.server.running, p.timeLeft())
	defer cancel()
	p.Context, p.waited = ctx, p.waited+time.Since(p.began)
	if err := p.stale(); err != nil && !p.sent {
		return nil, err
	}
	return whileUnsure.Order(ctx, &p.sent, func(ctx context.Context) (*pb.OrderResponse, error) {
		p.order.Resend = p.order.Resend || p.sent
		return p.trader.server.entry.Submit(author.Attach(ctx, p.holder.Operator), p.order)
	})
}

// finish gets the order's outcome. It returns an error unless the client will hear of the order otherwise.
func (p *placement) finish() (err error) {
	if p.got == nil {
		p.got, err = p.sendAlone()
	}
	repeated := p.owner.sent.Answered(p.noted, p.got.GetSeq())
	p.settleRoute(p.got, repeated)
	switch {
	case err != nil:
		return err
	case p.got.RejectReason != "":
		return refused(p.got)
	case repeated:
		return p.repeated(p.owner, p.order.ClientOrderId)
	}
	p.owner.learn(p.order.ClientOrderId, p.got.OrderId)
	return nil
}
