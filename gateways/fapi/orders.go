package fapi

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/kinds"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
)

func (s *Server) submit(r *request) (any, error) {
	in, err := s.instrument(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	o, err := r.newOrder(in)
	if err != nil {
		return nil, err
	}
	t, err := s.trader(r, r.holder.Account)
	if err != nil {
		return nil, err
	}
	got, err := s.send(r, o)
	if err != nil {
		return nil, err
	}
	if got.RejectReason != "" {
		return nil, whichLimit(errcode.Refused(got.RejectReason, got.Message), in, cmp.Or(o.Price, o.TriggerPrice))
	}
	return submitted(r, t, in, o, got)
}

// testOrder checks an order's parameters. It does not ask the exchange, which alone knows whether funds and limits allow it.
func (s *Server) testOrder(r *request) (any, error) {
	in, err := s.instrument(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	o, err := r.newOrder(in)
	if err != nil {
		return nil, err
	}
	if _, err := in.Ticks.ParsePrice(o.Price); o.Price != "" && err != nil {
		return nil, errcode.Fail(errcode.OffTick, "price: %v", err)
	}
	return object{}, nil
}

// whichLimit gives a price below the daily limits its own error code.
func whichLimit(f *errcode.Failure, in *instrument, price string) error {
	if ticks, err := in.Ticks.ParsePrice(price); f.Code == errcode.OutsideLimits && err == nil && ticks < in.LowerLimit {
		f.Code = errcode.BelowLimit
		if ticks < 0 && in.LowerLimit >= 0 {
			f.Code = errcode.NegativePrice
		}
	}
	return f
}

// send submits an order. If the response is lost, as when an exchange dies, it resends the order, and the exchange
// deduplicates it.
func (s *Server) send(r *request, o *pb.SubmitRequest) (got *pb.OrderResponse, err error) {
	if !o.Resend && !time.Now().Before(r.until) { // earlier calls to the exchange have used up the window
		return nil, errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "the exchange does not answer, and the recvWindow has ended: the order was not placed")
	}
	if !o.Resend {
		o.SentAfterGlobalSeq = s.durable.Load()
	}
	got, err = resend.Loop{Until: r.until}.Order(r, &o.Resend, func(context.Context) (*pb.OrderResponse, error) {
		return s.durably(r, func(ctx context.Context, durable bool) (*pb.OrderResponse, error) {
			o.Durable = durable
			return s.entry.Submit(ctx, o)
		})
	})
	if status.Code(err) == codes.Unavailable || errors.Is(err, errChangeNotFinal) {
		err = errcode.FailWith(http.StatusServiceUnavailable, errcode.Unknown, "the exchange may have taken the order, but has not confirmed that it is stored: ask for origClientOrderId %s", cmp.Or(o.ClientOrderText, strconv.FormatUint(o.ClientOrderId, 10)))
	}
	return got, err
}

// retryPause is the pause between two looks for something that is on its way.
const retryPause = 50 * time.Millisecond

// retry retries do while the exchange is unavailable and the request's window lasts.
func (r *request) retry(do func() error) error {
	return resend.Loop{Until: r.until}.Do(r, func(context.Context) error { return do() })
}

// submitted builds the response to an accepted order. No error here may make the client send the order again.
func submitted(r *request, t *trader, in *instrument, o *pb.SubmitRequest, got *pb.OrderResponse) (any, error) {
	rests := got.State == pb.OrderState_ORDER_STATE_RESTING || got.State == pb.OrderState_ORDER_STATE_PARTLY_FILLED || got.State == pb.OrderState_ORDER_STATE_WAITING
	st := t.await(r, in, got.OrderId, func(o *state) bool {
		uncut := o.Offset == record.Reduce && !o.waits() && o.changed == 0 && o.Volume-o.Filled > got.Remaining // its amend is on the way
		return o.Filled >= got.Filled && (rests && !uncut || o.Done())
	})
	if st == nil || t.toldChanged(r, st) != nil {
		return nil, errcode.FailWith(http.StatusServiceUnavailable, errcode.Unknown, "the order was taken, and has the orderId %d: ask for it", got.OrderId)
	}
	out := st.write(in)
	if o.Trigger != 0 {
		out = st.writeConditional()
	}
	if side := r.Values["positionSide"]; side != "" {
		out["positionSide"] = side
	}
	return out, nil
}

var errNoOrder = errcode.Fail(errcode.NoOrder, "Order does not exist.")

// named returns the order that a request names, and its instrument.
func (s *Server) named(r *request) (*state, *instrument, error) { return s.namedFor(r, toShow) }

// purpose is why an order is looked for.
type purpose int

const (
	toShow   purpose = iota
	toChange         // the order need not be final: it can trade while storage is down
)

func (s *Server) namedFor(r *request, why purpose) (*state, *instrument, error) {
	id, err := r.Integer("orderId", 1, math.MaxInt64, 0)
	if err != nil {
		return nil, nil, err
	}
	var client uint64
	if text := r.Values["origClientOrderId"]; text != "" && id == 0 {
		digits, made := strings.CutPrefix(strings.TrimPrefix(text, autoclose), unnamed)
		if n, err := strconv.ParseInt(digits, 10, 64); made && err == nil && n > 0 {
			id = n
		} else {
			client, _ = clientid.Of(text)
		}
	}
	if id == 0 && client == 0 {
		return nil, nil, errcode.Fail(errcode.Missing, "orderId, origClientOrderId: one of them is required")
	}
	symbol := r.Values["symbol"]
	if symbol == "" && r.conditional {
		if symbol, err = s.symbolOf(r, uint64(id), client, why); err != nil {
			return nil, nil, err
		}
	}
	in, err := s.instrument(r, symbol)
	if err != nil {
		return nil, nil, err
	}
	o, err := s.find(r, r.holder.Account, in, uint64(id), client, why)
	if err == nil && (o == nil || o.In.Name != in.Name) {
		err = errNoOrder
	}
	return o, in, err
}

// find returns an order by its id, or by its client order id if that is not 0; nil if there is none. Recent orders come
// from the account's events, all others from the shards.
func (s *Server) find(ctx context.Context, account uint64, in *instrument, id, client uint64, why purpose) (*state, error) {
	t, err := s.trader(ctx, account)
	if err != nil {
		return nil, err
	}
	o, changed := t.find(id, client)
	if o != nil {
		return o, nil
	}
	confirmed, forgotten := false, false
	if client != 0 {
		switch got, err := s.entry.OrderStatus(ctx, &pb.OrderStatusRequest{Account: account, ClientOrderId: client}); {
		case status.Code(err) == codes.NotFound: // the exchange remembers only recent requests
			id, forgotten = t.idOf(client), isForgotten(err)
		case err != nil:
			return nil, err
		case got.Instrument == in.Name:
			id, confirmed = got.Answer.OrderId, true
		}
		if id == 0 && why == toShow && forgotten {
			id, err = s.storedID(ctx, account, in, client)
		}
		if id == 0 {
			return nil, err
		}
	}
	if why == toChange {
		if o, err := s.liveOrder(ctx, account, in, id); o != nil || err != nil {
			return o, err
		}
		// The order is not live, as when a cancel is repeated. While its shard is down, that must not hold a slot for long.
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, lagMax+s.finalWait)
		defer cancel()
	}
	var again <-chan time.Time // polls the shard, which does not announce new records
	for late := time.After(lagMax); ; {
		if o, _ := t.find(id, 0); o != nil {
			return o, nil
		}
		switch o, err := s.stored(ctx, account, in, id, math.MaxUint64); {
		case why == toChange && errors.Is(err, errOrderTrimmed): // whatever became of it, it is not live
			return nil, nil
		case o != nil, err != nil:
			return o, err
		}
		if confirmed {
			again = time.After(retryPause)
		}
		select {
		case <-changed:
			_, changed = t.find(id, 0)
		case <-again:
		case <-late:
			live, err := s.liveOrder(ctx, account, in, id)
			if confirmed || live != nil { // a client that hears "does not exist" orders again
				return nil, errcode.FailWith(http.StatusServiceUnavailable, errcode.Unknown, "the order was taken, and has the orderId %d, but no records of it are found in %s yet", id, in.Name)
			}
			return nil, err
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// liveOrder asks the exchange for one live order, which may not be final. It returns nil if there is none.
func (s *Server) liveOrder(ctx context.Context, account uint64, in *instrument, id uint64) (*state, error) {
	got, err := s.entry.LiveOrders(ctx, &pb.LiveOrdersRequest{Account: account, Instrument: in.Name, AfterOrderId: id - 1, Limit: 1, Current: true})
	switch {
	case status.Code(err) == codes.NotFound: // the instrument was delisted
		return nil, nil
	case err != nil, len(got.Orders) == 0, got.Orders[0].OrderId != id:
		return nil, err
	}
	return resting(got.Orders[0], account, in), nil
}

func (s *Server) order(r *request) (any, error) {
	o, in, err := s.named(r)
	if err != nil {
		return nil, err
	}
	if o, err = s.told(r, o); err != nil {
		return nil, err
	}
	return o.write(in), nil
}

func (s *Server) openOrder(r *request) (any, error) {
	o, in, err := s.named(r)
	if err == nil && o.Done() {
		err = errcode.Fail(errcode.NoOrder, "Order does not exist: it is done")
	}
	if err != nil {
		return nil, err
	}
	if o, err = s.told(r, o); err != nil {
		return nil, err
	}
	return o.write(in), nil
}

func (s *Server) cancel(r *request) (any, error) {
	o, in, err := s.namedFor(r, toChange)
	if err != nil && errcode.Of(err).Code == errcode.NoOrder {
		return nil, errcode.Fail(errcode.CancelRefused, "Unknown order sent.")
	} else if err != nil {
		return nil, err
	}
	var got *pb.OrderResponse
	err = r.retry(func() error {
		got, err = s.durably(r, func(ctx context.Context, durable bool) (*pb.OrderResponse, error) {
			return s.entry.Cancel(ctx, &pb.CancelRequest{Instrument: o.In.Name, Account: r.holder.Account, OrderId: o.ID, Durable: durable})
		})
		return err
	})
	if err != nil {
		return nil, err
	}
	if got.RejectReason != "" {
		return nil, changeRefused(got)
	}
	return s.changed(r, o, in, (*state).Done)
}

// changed builds the response to a cancel or amend, once its event has arrived.
func (s *Server) changed(r *request, o *state, in *instrument, holds func(*state) bool) (any, error) {
	t, err := s.trader(r, r.holder.Account)
	if err != nil {
		return nil, err
	}
	if o = t.await(r, in, o.ID, holds); o == nil {
		return nil, errcode.FailWith(http.StatusServiceUnavailable, errcode.Unknown, "the order was changed: ask for it")
	}
	if s.toldChanged(r, o) != nil {
		return nil, errChangeNotFinal
	}
	return o.write(in), nil
}

// changeRefused returns why an order was not cancelled or amended.
func changeRefused(got *pb.OrderResponse) *errcode.Failure {
	f := errcode.Refused(got.RejectReason, got.Message)
	switch got.RejectReason {
	case "unknown-order", "order-done", "not-your-order":
		f.Code, f.Msg = errcode.CancelRefused, "Unknown order sent. "+f.Msg // bots look for these words
	}
	return f
}

func (s *Server) amend(r *request) (any, error) {
	if err := r.options(); err != nil {
		return nil, err
	}
	o, in, err := s.namedFor(r, toChange)
	if err != nil {
		return nil, err
	}
	side, err := r.side()
	if err != nil {
		return nil, err
	}
	if side != o.side() {
		return nil, errcode.Fail(errcode.Side, "side: the order's is %s and stays so", kinds.Side(o.side()))
	}
	volume, err := r.Lots("quantity")
	if err != nil {
		return nil, err
	}
	price, err := r.Text("price")
	if err != nil {
		return nil, err
	}
	got, err := s.durably(r, func(ctx context.Context, durable bool) (*pb.OrderResponse, error) {
		return s.entry.Amend(ctx, &pb.AmendRequest{Instrument: o.In.Name, Account: r.holder.Account, OrderId: o.ID, Price: price, Volume: volume, Durable: durable})
	})
	if err != nil {
		return nil, err
	}
	if got.RejectReason != "" {
		return nil, whichLimit(changeRefused(got), in, price)
	}
	before := o.Seq
	return s.changed(r, o, in, func(o *state) bool {
		switch got.State {
		case pb.OrderState_ORDER_STATE_FILLED, pb.OrderState_ORDER_STATE_CANCELED:
			return o.Done()
		}
		return o.Done() || max(o.changed, o.listed) > before && o.Volume-o.Filled <= got.Remaining
	})
}

func (s *Server) cancelAll(r *request) (any, error) {
	in, err := s.instrument(r, r.Values["symbol"])
	if err != nil {
		return nil, err
	}
	if err := s.cancelOnly(r, in.Name, r.conditional); err != nil {
		return nil, err
	}
	if t, err := s.trader(r, r.holder.Account); err != nil || t.reachNow(r, in.Name) != nil {
		return nil, errChangeNotFinal
	}
	return object{"code": 200, "msg": "The operation of cancel all open order is done."}, nil
}

// liveOrders asks the exchange for an account's live orders, in one instrument or in all.
func (s *Server) liveOrders(ctx context.Context, account uint64, instrument string) ([]*state, error) {
	return s.listOrders(ctx, account, instrument, false)
}

// listOrders is liveOrders. With durable, it returns only a list that no takeover can undo.
func (s *Server) listOrders(ctx context.Context, account uint64, instrument string, durable bool) (all []*state, err error) {
	for after, began := uint64(0), time.Now(); ; {
		got, err := s.entry.LiveOrders(ctx, &pb.LiveOrdersRequest{Account: account, Instrument: instrument, AfterOrderId: after, Current: true, Durable: durable})
		switch {
		case err != nil:
			return nil, err
		case got.NotDurable && time.Since(began) < s.finalWait && sleep.For(ctx, retryPause):
			continue
		case got.NotDurable:
			return nil, errNotFinal
		}
		for _, l := range got.Orders {
			in, err := s.instrument(ctx, l.Instrument)
			if err != nil {
				return nil, err
			}
			all, after = append(all, resting(l, account, in)), l.OrderId
		}
		if !got.More {
			return all, nil
		}
	}
}

func (s *Server) openOrders(r *request) (any, error) {
	name, err := s.optionalSymbol(r)
	if err != nil {
		return nil, err
	}
	if err := r.OneOf("algoType", "CONDITIONAL"); err != nil {
		return nil, err
	}
	only, err := r.Integer("algoId", 1, math.MaxInt64, 0)
	if err != nil {
		return nil, err
	}
	live, err := s.listOrders(r, r.holder.Account, name, s.options.Storage != nil)
	if err != nil {
		return nil, err
	}
	t, err := s.trader(r, r.holder.Account)
	if err == nil {
		err = t.reachNow(r, name) // the list already omits an order whose end is not final
	}
	for i := 0; i < len(live) && err == nil; i++ {
		err = s.reach(r, live[i].In.Name, live[i].Seq)
	}
	if err != nil {
		return nil, err
	}
	live = slices.DeleteFunc(live, func(o *state) bool {
		isOther := only != 0 && o.ID != uint64(only)
		return isOther || o.waits() != r.conditional
	})
	if err := t.recallAll(r, live); err != nil {
		return nil, err
	}
	out := make([]object, len(live))
	for i, o := range live {
		if r.conditional {
			out[i] = o.writeConditional()
		} else {
			out[i] = o.write(o.In)
		}
	}
	return out, nil
}
