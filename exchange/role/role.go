// Package role answers the call Control.Role. Sidecars serve it too, so that the same commands show both kinds of pair.
package role

import (
	"context"

	"google.golang.org/grpc"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
)

// Response returns a role as it is sent.
func Response(r pairhost.Role) *pb.RoleResponse {
	return &pb.RoleResponse{
		Active: r.Active, Covered: r.Covered, Stale: r.Stale, Refusal: r.Refusal,
		GlobalSeq: r.GlobalSeq, LagRecords: r.LagRecords, LostRecords: r.LostRecords, MissingRecords: r.MissingRecords,
		TakeoverSeconds: r.Takeover.Seconds(), StalledSeconds: r.Stalled.Seconds(),
	}
}

// Register serves that call alone.
func Register(on grpc.ServiceRegistrar, now func() pairhost.Role) {
	pb.RegisterControlServer(on, control{now: now})
}

type control struct {
	pb.UnimplementedControlServer
	now func() pairhost.Role
}

// Role implements pb.ControlServer.
func (c control) Role(context.Context, *pb.RoleRequest) (*pb.RoleResponse, error) {
	return Response(c.now()), nil
}
