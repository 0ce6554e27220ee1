package server

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc/codes"

	"github.com/countinghouse/countinghouse/exchange/answers"
	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/order"
	requests "github.com/countinghouse/countinghouse/exchange/request"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

const (
	pageDefault = 1000
	pageMax     = 10_000
)

// pageOf returns the maximum number of entries in an answer.
func pageOf(limit uint32) (int, error) {
	switch {
	case limit == 0:
		return pageDefault, nil
	case limit > pageMax:
		return 0, invalid("limit", "%d; use up to %d, or 0 for %d", limit, pageMax, pageDefault)
	}
	return int(limit), nil
}

// LiveOrders lists an account's resting and stop orders. It queries the router for one instrument at a time, so that
// other requests wait for at most one book to be scanned.
func (e *orderEntry) LiveOrders(ctx context.Context, r *pb.LiveOrdersRequest) (*pb.LiveOrdersResponse, error) {
	if err := e.notYours(ctx, r.Account); err != nil {
		return nil, err
	}
	return answerQuery(e.Server, r.Current || r.Durable, func() (*pb.LiveOrdersResponse, error) {
		out, err := e.liveOrders(r)
		if err != nil || !r.Durable {
			return out, err
		}
		t := e.x.Load()
		out.NotDurable = !e.stored(ctx, published(t.backend))
		if !out.NotDurable {
			out.Epoch = t.epoch
		}
		return out, nil
	})
}

// published returns the global sequence number of a backend's last record. Stats would pause trading.
func published(b Backend) uint64 {
	if x, has := b.(interface{ Published() uint64 }); has {
		return x.Published()
	}
	return b.Stats().Outbox.Published
}

func (e *orderEntry) liveOrders(r *pb.LiveOrdersRequest) (*pb.LiveOrdersResponse, error) {
	limit, err := pageOf(r.Limit)
	if err != nil {
		return nil, err
	}
	symbols, err := e.symbolsOr(r.Instrument, func(x *core.Exchange) []record.Symbol { return x.InstrumentsWithOrders(r.Account) })
	if err != nil {
		return nil, err
	}
	if _, ok := e.x.Router().Participant(r.Account); !ok {
		return nil, e.unknownAccount(r.Account)
	}
	var live []*pb.LiveOrder
	for _, sym := range symbols {
		orders, seq := e.x.Router().LiveOrders(r.Account, sym)
		if len(orders) == 0 {
			continue
		}
		name, tick := e.nameOf(sym), e.tickOf(sym)
		for i, taken := 0, 0; i < len(orders) && taken <= limit; i++ { // one beyond the page shows that there are more
			if o := &orders[i]; o.ID > r.AfterOrderId {
				taken++
				live = append(live, liveOrder(name, tick, seq, o))
			}
		}
	}
	slices.SortFunc(live, func(a, b *pb.LiveOrder) int { return cmp.Compare(a.OrderId, b.OrderId) })
	return &pb.LiveOrdersResponse{Orders: live[:min(len(live), limit)], More: len(live) > limit}, nil
}

// OrderStatus returns the answer to a request by client order id, and the order if it is still live.
func (e *orderEntry) OrderStatus(ctx context.Context, r *pb.OrderStatusRequest) (*pb.OrderStatusResponse, error) {
	if err := e.notYours(ctx, r.Account); err != nil {
		return nil, err
	}
	return answerQuery(e.Server, true, func() (*pb.OrderStatusResponse, error) { return e.orderStatus(r) })
}

func (e *orderEntry) orderStatus(r *pb.OrderStatusRequest) (*pb.OrderStatusResponse, error) {
	router := e.x.Router()
	if _, ok := router.Participant(r.Account); !ok {
		return nil, e.unknownAccount(r.Account)
	}
	id, _, bad := clientID(r.ClientOrderId, r.ClientOrderText)
	if bad != nil {
		return nil, statusOf(bad.why, bad.message)
	}
	answer, ok := router.Answer(r.Account, id)
	if !ok && router.TooOld(r.Account, id) {
		return nil, newStatus(codes.NotFound, risk.TooOld.String(), fmt.Sprintf(
			"client_order_id: the exchange has forgotten whether a request of account %d had %d: look for it in the account's records", r.Account, id))
	}
	if !ok {
		return nil, newStatus(codes.NotFound, risk.UnknownOrder.String(), fmt.Sprintf(
			"client_order_id: no accepted request of account %d had %d among the last %d: it did not arrive, was refused or was lost; send it again with resend",
			r.Account, id, answers.Kept))
	}
	res := requests.Repeat(&answer)
	out := &pb.OrderStatusResponse{Answer: e.response(answer.Instrument.String(), &res, nil), Instrument: e.nameOf(answer.Instrument)}
	if o, ok := router.Order(answer.Instrument, answer.OrderID); ok {
		view, _ := router.Instrument(answer.Instrument)
		out.Live = liveOrder(out.Instrument, e.tickOf(answer.Instrument), view.Seq, &o)
	}
	return out, nil
}

// symbols returns the instrument with the given name, or all instruments if name is
// empty.
func (s *Server) symbols(name string) ([]record.Symbol, error) {
	return s.symbolsOr(name, (*core.Exchange).Symbols)
}

// symbolsOr returns the instrument with the given name, or the result of all if name is empty.
func (s *Server) symbolsOr(name string, all func(*core.Exchange) []record.Symbol) (symbols []record.Symbol, err error) {
	if name != "" {
		sym, _, bad := s.termsOf(name)
		if bad != nil {
			return nil, statusOf(bad.why, bad.message)
		}
		return []record.Symbol{sym}, nil
	}
	if !s.x.Router().Scan(func(_ int64, e *core.Exchange) { symbols = all(e) }) {
		return nil, statusOf(risk.Unavailable, "")
	}
	return symbols, nil
}

// unknownAccount returns why an account was not found: it is not open, or the exchange
// is closed.
func (s *Server) unknownAccount(id uint64) error {
	if s.closed() {
		return statusOf(risk.Unavailable, "")
	}
	return statusOf(risk.UnknownAccount, fmt.Sprintf("account: %d", id))
}

func liveOrder(instrument string, tick *order.Instrument, seq uint64, o *order.Stop) *pb.LiveOrder {
	l := &pb.LiveOrder{
		Instrument: instrument, Seq: seq, OrderId: o.ID, ClientOrderId: o.ClientOrderID, ClientOrderText: o.Name,
		Side: pb.Side(o.Side), Offset: pb.Offset(o.Offset), Kind: kind(o.Kind), TimeInForce: pb.TimeInForce(o.TimeInForce),
		Price: o.Price, PriceDecimal: decimalOf(tick, o.Price), Volume: o.Volume, Remaining: o.Remaining, ValidUntil: o.ValidUntil, Display: o.Display, Forced: o.Forced,
	}
	if o.Trigger != 0 {
		l.Trigger, l.TriggerPrice, l.TriggerPriceDecimal = pb.Trigger(o.Trigger), o.TriggerPrice, decimalOf(tick, o.TriggerPrice)
	}
	return l
}
