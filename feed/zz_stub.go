package feed

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/feedpb"
)

func withArrival(ctx context.Context) context.Context { return ctx }
func (s Source) openOrders(context.Context, Viewer, *present.OpenOrders) ([]*feedpb.OrderState, error) {
	return nil, status.Error(codes.FailedPrecondition, "this server has no open orders")
}
