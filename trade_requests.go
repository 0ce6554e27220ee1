package countinghouse

import (
	"cmp"
	"context"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/record"
)

// SubmitRequest is a new order. exchange.proto explains the fields.
type SubmitRequest struct {
	Instrument  string
	Account     uint64
	Side        Side
	Price       Decimal     // zero for a market order
	Volume      int64       // lots
	Offset      Offset      // zero for record.Net; Reduce makes the order reduce-only
	Kind        Kind        // zero for Limit
	TimeInForce TimeInForce // zero for GFD, or IOC for a market order

	TriggerPrice *Decimal       // makes it a stop order
	Trigger      record.Trigger // zero for a stop-loss
	ValidUntil   uint32         // yyyymmdd, with record.GTD
	Display      int64          // the visible lots of an iceberg
	CancelOwn    bool           // cancel the account's orders that are in the way

	ClientOrderID uint64 // zero lets the Trader choose one
	Durable       bool   // succeed only once the request is final; otherwise a takeover may undo it
	Resend        bool   // an earlier call or process may have sent this ClientOrderID
}

// AmendRequest changes a live order. Its ClientOrderID replaces the order's.
type AmendRequest struct {
	Instrument string
	Account    uint64
	OrderID    uint64
	Price      *Decimal // nil keeps it
	Volume     int64    // the new total, including filled lots; zero keeps it

	// As in SubmitRequest.
	ClientOrderID   uint64
	Durable, Resend bool
}

// CancelRequest cancels a live order. Its ClientOrderID is a new one, not the order's.
type CancelRequest struct {
	Instrument string
	Account    uint64
	OrderID    uint64

	// As in SubmitRequest.
	ClientOrderID   uint64
	Durable, Resend bool
}

// OrderResponse is the state of an order after a request. After an error, only ClientOrderID is set.
type OrderResponse struct {
	OrderID, ClientOrderID uint64
	State                  pb.OrderState
	Filled, Remaining      int64   // lots
	AveragePrice, Fees     Decimal // of this request's fills
	GlobalSeq              uint64  // of the request's last record
	Durable                bool
}

func responseOf(got *pb.OrderResponse) OrderResponse {
	var d decimalReader // the exchange formats both numbers from an int64, so they fit
	return OrderResponse{
		OrderID: got.OrderId, ClientOrderID: got.ClientOrderId, State: got.State, Filled: got.Filled, Remaining: got.Remaining,
		AveragePrice: d.read(got.AveragePrice), Fees: d.read(got.FeesDecimal), GlobalSeq: got.GlobalSeq, Durable: got.Durable,
	}
}

func optionalPrice(d *Decimal) string {
	if d == nil {
		return ""
	}
	return d.String()
}

// Submit places an order. The error may be a *RejectedError, or wrap ErrUnknownOutcome.
func (t *Trader) Submit(ctx context.Context, r SubmitRequest) (OrderResponse, error) {
	price := r.Price.String()
	if !cmp.Or(r.Kind, Limit).Priced() && r.Price.Units == 0 {
		price = ""
	}
	first := attempt{id: r.ClientOrderID, resend: r.Resend, durable: r.Durable}
	return t.send(ctx, first, func(ctx context.Context, a attempt, option grpc.CallOption) (*pb.OrderResponse, error) {
		return t.entry.Submit(ctx, &pb.SubmitRequest{
			Instrument: r.Instrument, Account: r.Account, Side: pb.Side(r.Side), Price: price, Volume: r.Volume,
			Offset: pb.Offset(cmp.Or(r.Offset, record.Net)), Kind: pb.Kind(r.Kind), TimeInForce: pb.TimeInForce(r.TimeInForce),
			TriggerPrice: optionalPrice(r.TriggerPrice), Trigger: pb.Trigger(r.Trigger), ValidUntil: r.ValidUntil, Display: r.Display, CancelOwn: r.CancelOwn,
			ClientOrderId: a.id, Durable: a.durable, Resend: a.resend, SentAfterGlobalSeq: a.sentAfter,
		}, option)
	})
}

// Amend changes an order's price or volume. Its errors are those of Submit.
func (t *Trader) Amend(ctx context.Context, r AmendRequest) (OrderResponse, error) {
	first := attempt{id: r.ClientOrderID, resend: r.Resend, durable: r.Durable}
	return t.send(ctx, first, func(ctx context.Context, a attempt, option grpc.CallOption) (*pb.OrderResponse, error) {
		return t.entry.Amend(ctx, &pb.AmendRequest{
			Instrument: r.Instrument, Account: r.Account, OrderId: r.OrderID, Price: optionalPrice(r.Price), Volume: r.Volume,
			ClientOrderId: a.id, Durable: a.durable, Resend: a.resend, SentAfterGlobalSeq: a.sentAfter,
		}, option)
	})
}

// Cancel cancels an order. Its errors are those of Submit.
func (t *Trader) Cancel(ctx context.Context, r CancelRequest) (OrderResponse, error) {
	first := attempt{id: r.ClientOrderID, resend: r.Resend, durable: r.Durable}
	return t.send(ctx, first, func(ctx context.Context, a attempt, option grpc.CallOption) (*pb.OrderResponse, error) {
		return t.entry.Cancel(ctx, &pb.CancelRequest{Instrument: r.Instrument, Account: r.Account, OrderId: r.OrderID, ClientOrderId: a.id, Durable: a.durable}, option)
	})
}
