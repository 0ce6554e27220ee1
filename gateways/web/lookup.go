package web

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/web/watch"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/clientid"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// lookUp serves a question of the page about the instrument in the path. find returns the answer, or a gRPC status error.
func (s *Server) lookUp(find func(ctx context.Context, instrument string, r *http.Request) (any, error)) http.Handler {
	return s.watchers(func(w http.ResponseWriter, r *http.Request) {
		instrument := r.PathValue("instrument")
		ctx, cancel := context.WithTimeout(r.Context(), s.options.Limits.CallMax)
		defer cancel()
		if err := s.options.Watch.Check(ctx, instrument); err != nil {
			httpapi.Refuse(w, err)
			return
		}
		found, err := find(ctx, instrument, r)
		if err != nil {
			httpapi.Refuse(w, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(found) // fails only if the page has closed
	})
}

// life returns an order's history. To a trader, another participant's order does not exist.
func (s *Server) life(ctx context.Context, instrument string, r *http.Request) (any, error) {
	id, err := strconv.ParseUint(r.PathValue("order"), 10, 64)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "order: %q is no order's number", r.PathValue("order"))
	}
	steps, err := s.options.Watch.Life(ctx, instrument, id)
	if err != nil {
		return nil, searchFailed(err)
	}
	none := status.Errorf(codes.NotFound, "order: nothing is stored of %d in %s", id, instrument)
	if steps == nil {
		return nil, none
	}
	if s.seesAll(ctx) {
		return steps, nil
	}
	account, steps := watch.ForOwner(steps)
	if err = s.maySee(ctx, account); status.Code(err) == codes.PermissionDenied {
		return nil, none
	}
	return steps, err
}

// foundOrder is the order that a client order id belongs to.
type foundOrder struct {
	Instrument string `json:"instrument"`
	OrderID    uint64 `json:"orderId,string"`
}

// byClientID finds an order by a client order id. The exchange knows recent ids in all instruments. Older ones are searched
// in the given instrument, and so are all if the gateway may not ask the exchange.
func (s *Server) byClientID(ctx context.Context, instrument string, r *http.Request) (any, error) {
	text := r.URL.Query().Get("clientOrderId")
	account, err := strconv.ParseUint(r.URL.Query().Get("account"), 10, 64)
	if err != nil || account == 0 || account == record.CutAccount || text == "" {
		return nil, status.Error(codes.InvalidArgument, "account, clientOrderId: give an account's number and one of its client order ids")
	}
	if err := s.maySee(ctx, account); err != nil {
		return nil, err
	}
	number, _ := clientid.Of(text)
	recent, err := pb.NewOrderEntryClient(s.options.Exchange).OrderStatus(ctx, &pb.OrderStatusRequest{Account: account, ClientOrderId: number})
	if err == nil {
		return foundOrder{recent.Instrument, recent.Answer.GetOrderId()}, nil
	}
	switch id, err := s.options.Watch.Named(ctx, instrument, account, number); {
	case id != 0:
		return foundOrder{instrument, id}, nil
	case err != nil:
		return nil, searchFailed(err)
	}
	return nil, status.Errorf(codes.NotFound, "clientOrderId: account %d has no order %.60q in %s", account, text, instrument)
}

// maySee returns an error unless the caller may see an account's orders. A trader has the gateway's identity, so the
// exchange decides.
func (s *Server) maySee(ctx context.Context, account uint64) error {
	if s.seesAll(ctx) {
		return nil
	}
	_, err := pb.NewAccountsClient(s.options.Exchange).Account(ctx, &pb.AccountRequest{Account: account, Current: true})
	return err
}

func searchFailed(err error) error {
	if errors.Is(err, rpcerr.ErrTrimmed) {
		return status.Errorf(codes.NotFound, "order: %v", err)
	}
	return status.Errorf(codes.Unavailable, "the shard does not answer: %v", err)
}
