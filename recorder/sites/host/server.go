package host

import (
	"context"
	"errors"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity/author"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// readersMax bounds the calls of Read. Each takes one of the tail calls of the journal's leader.
const readersMax = 16

func (s *Site) checkConnected() error {
	if !s.connected.Load() || s.alive.Err() != nil {
		return status.Error(codes.Unavailable, "this process has no shard map yet, or stops")
	}
	return nil
}

// Status serves pb.SitesServer.
func (s *Site) Status(ctx context.Context, r *pb.SiteStatusRequest) (*pb.SiteStatus, error) {
	if err := s.checkConnected(); err != nil {
		return nil, err
	}
	if r.GetStream() != "" {
		return &pb.SiteStatus{Released: s.hasReleased(ctx, r.Stream)}, nil
	}
	return s.driver.Status(ctx)
}

// Read serves pb.SitesServer.
func (s *Site) Read(r *pb.SiteReadRequest, to grpc.ServerStreamingServer[pb.SiteRecords]) error {
	name, err := lineage.FromText(r.History)
	if err != nil {
		return status.Errorf(codes.InvalidArgument, "history: %v", err)
	}
	if err := s.checkConnected(); err != nil {
		return err
	}
	select {
	case s.readers <- struct{}{}:
		defer func() { <-s.readers }()
	default:
		return status.Errorf(codes.ResourceExhausted, "%d replicas read here already: let further ones follow another replica", readersMax)
	}
	ctx, cancel := context.WithCancel(to.Context())
	defer cancel()
	defer context.AfterFunc(s.alive, cancel)()
	err = s.driver.Read(ctx, r.After, name, func(rs []record.Record) error { return to.Send(pb.NewSiteRecords(record.SliceBytes(rs))) })
	if code := status.Code(err); code == codes.OutOfRange || code == codes.Aborted {
		return err
	}
	return status.Error(codes.Unavailable, errors.Join(err, s.checkConnected()).Error())
}

// Switch serves pb.SitesServer.
func (s *Site) Switch(ctx context.Context, _ *pb.SwitchRequest) (*pb.SwitchResponse, error) {
	if err := s.checkConnected(); err != nil {
		return nil, err
	}
	return s.driver.Switch(ctx)
}

// Promote serves pb.SitesServer.
func (s *Site) Promote(ctx context.Context, r *pb.PromoteRequest) (*pb.PromoteResponse, error) {
	if err := author.CheckReason(r.Reason); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "reason: %v", err)
	}
	if err := s.checkConnected(); err != nil {
		return nil, err
	}
	by := author.Of(ctx, false)
	by.Reason = r.Reason
	return s.driver.Promote(ctx, by, r.AtRecord)
}
