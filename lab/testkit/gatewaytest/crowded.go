package gatewaytest

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// Crowded is a connection to an exchange after a failover. The first order is executed, but its answer is lost. The
// second meets the rate limit.
type Crowded struct {
	grpc.ClientConnInterface
	orders atomic.Int64
}

// Invoke implements grpc.ClientConnInterface.
func (c *Crowded) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	if method == pb.OrderEntry_Submit_FullMethodName {
		switch c.orders.Add(1) {
		case 1:
			if err := c.ClientConnInterface.Invoke(ctx, method, in, new(pb.OrderResponse), options...); err != nil {
				return err
			}
			return status.Error(codes.Unavailable, "the connection broke")
		case 2:
			out.(*pb.OrderResponse).RejectReason = "too-many-requests"
			return nil
		}
	}
	return c.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}
