package takeover

import (
	"context"
	"math/rand/v2"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// orderEvery is the pause between the orders of a client.
const orderEvery = 4 * time.Millisecond

// trader sends orders, every second one durable. It resends unanswered orders, and now and then an answered one.
type trader struct {
	*Traffic
	account           uint64
	rng               *rand.Rand
	to                int // the exchange that answered last
	orders            []accepted
	repeated, changed uint64
}

type accepted struct {
	own, order uint64 // client order id and the exchange's order id
	durable    bool
}

func newTrader(t *Traffic, account uint64) *trader {
	return &trader{Traffic: t, account: account, rng: rand.New(rand.NewPCG(t.config.Seed, account))}
}

func (c *trader) run(ctx context.Context) {
	// Start from the clock, so that the ids differ from those of an earlier run.
	for id := uint64(time.Now().UnixNano()); sleep.For(ctx, orderEvery); id++ {
		order := &pb.SubmitRequest{
			Instrument: c.config.Instrument, Account: c.account, ClientOrderId: id, Side: pb.Side(1 + c.rng.IntN(2)), Offset: pb.Offset_OFFSET_OPEN,
			PriceTicks: c.config.Price + c.rng.Int64N(9) - 4, Volume: 1, Durable: id%2 == 0,
		}
		if c.rng.IntN(4) > 0 { // few orders rest, so that the accounts' limits are not reached
			order.TimeInForce = pb.TimeInForce_TIME_IN_FORCE_IOC
		}
		sent := time.Now()
		out := c.send(ctx, order)
		if out == nil {
			return
		}
		if out.State == pb.OrderState_ORDER_STATE_REJECTED {
			continue
		}
		c.orders = append(c.orders, accepted{own: id, order: out.OrderId, durable: out.Durable})
		if out.Durable {
			c.durable.Add(1)
			c.lastDurable.Store(&durableAnswer{sent: sent, by: c.to})
		}
		select {
		case c.answers <- sent:
		default:
		}
		if out.Durable && (c.rng.IntN(8) == 0 || c.repeated == 0) {
			c.repeat(ctx, order, out)
		}
	}
}

// repeat sends a durable order again, perhaps to the other exchange.
func (c *trader) repeat(ctx context.Context, order *pb.SubmitRequest, first *pb.OrderResponse) {
	order.Resend, c.to = true, c.rng.IntN(2)
	again := c.send(ctx, order)
	if again == nil {
		return
	}
	c.repeated++
	again.Durable, again.Message = first.Durable, first.Message // these depend on the wait for durability
	again.Epoch = first.Epoch                                   // it is that of the exchange that answers now
	if !proto.Equal(again, first) {
		c.changed++
	}
}

// send resends an order until it is answered. It returns nil if ctx is done first.
func (c *trader) send(ctx context.Context, order *pb.SubmitRequest) *pb.OrderResponse {
	// It changes exchanges by itself, to know which one has answered.
	tryOther := func(error) bool {
		c.to = 1 - c.to
		return true
	}
	out, _ := resend.Loop{Timeout: callWait, Pause: pollEvery, Again: tryOther}.Order(ctx, &order.Resend, func(ctx context.Context) (*pb.OrderResponse, error) {
		return c.entries[c.to].Submit(ctx, order)
	})
	return out
}

// count asks the exchange for all accepted orders, and adds them to a report.
func (c *trader) count(ctx context.Context, active int, r *Report) error {
	r.Repeated += c.repeated
	r.Changed += c.changed
	for _, o := range c.orders {
		found, err := c.entries[active].OrderStatus(ctx, &pb.OrderStatusRequest{Account: c.account, ClientOrderId: o.own})
		if err != nil && status.Code(err) != codes.NotFound {
			return err
		}
		all, gone := &r.Others, &r.Lost
		if o.durable {
			all, gone = &r.Durable, &r.DurableLost
		}
		*all++
		if err != nil || found.Answer.OrderId != o.order {
			*gone++
		}
	}
	return nil
}
