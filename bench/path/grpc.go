package path

import (
	"context"
	"fmt"
	"math/rand/v2"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// crossing returns a buy or a sell. Up to half of these orders trade with a resting one.
func (v *venue) crossing() *pb.SubmitRequest {
	o := &pb.SubmitRequest{Instrument: v.names[rand.IntN(len(v.names))], Account: buyer, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: 1}
	if rand.IntN(2) == 0 {
		o.Account, o.Side = seller, pb.Side_SIDE_SELL
	}
	o.Account += 2 * uint64(rand.IntN(v.traders+1))
	return o
}

// unmatched returns the order that the gateways' clients send. Nobody sells in their venue.
func (v *venue) unmatched() *pb.SubmitRequest {
	return &pb.SubmitRequest{
		Instrument: instrument, Account: buyer, Side: pb.Side_SIDE_BUY, Offset: pb.Offset_OFFSET_OPEN, Price: price, Volume: 1,
		TimeInForce: pb.TimeInForce_TIME_IN_FORCE_IOC,
	}
}

func checkAnswer(r *pb.OrderResponse, durable bool) error {
	if r.RejectReason != "" || durable && !r.Durable {
		return fmt.Errorf("the exchange answers %v", r)
	}
	return nil
}

func (v *venue) session(next func() *pb.SubmitRequest, durable bool) connector {
	return func(ctx context.Context) (*connection, error) {
		roles, err := v.roles(ctx)
		if err != nil {
			return nil, err
		}
		session, err := pb.NewOrderEntryClient(v.trading[v.active]).Session(ctx)
		var last uint64
		return &connection{
			send: func(id int) error {
				o := next()
				o.Durable = durable
				return session.Send(&pb.SessionRequest{RequestId: uint64(id), Request: &pb.SessionRequest_Submit{Submit: o}})
			},
			receive: func() (int, error) {
				answer, err := session.Recv()
				if err != nil {
					return 0, err
				}
				last = max(last, answer.Response.GlobalSeq)
				return int(answer.RequestId), checkAnswer(answer.Response, durable)
			},
			drain:    func() error { return v.awaitShards(ctx, last) },
			close:    func() { _ = session.CloseSend() },
			roles:    roles,
			counters: func() (map[string]float64, error) { return v.upkeep(ctx) },
		}, err
	}
}
