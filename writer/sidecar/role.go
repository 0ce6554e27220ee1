package sidecar

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/sites/host"
	"github.com/countinghouse/countinghouse/recorder/succession/pairhost"
	pb "github.com/countinghouse/countinghouse/sidecarpb"
)

// activeService is the health service that only the active sidecar of a pair serves, like the active exchange.
const activeService = "active"

// pairHealth adds activeService to a health server.
type pairHealth struct {
	*health.Server
	pair *pair // nil for a lone sidecar
}

func (h pairHealth) Check(ctx context.Context, r *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	switch {
	case h.pair == nil || r.Service != activeService:
		return h.Server.Check(ctx, r)
	case h.pair.leased() == nil:
		return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_NOT_SERVING}, nil
	}
	return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, nil
}

// staleAfter is as in RoleResponse of exchange.proto.
const staleAfter = 5 * time.Second

// RegisterRole serves pairhost.RoleMethod, whose messages are the exchange's.
type RegisterRole func(on grpc.ServiceRegistrar, now func() pairhost.Role)

func (s *seat) role() pairhost.Role {
	r := pairhost.Role{Refusal: s.server.site.Refusal()}
	if w := s.writer(); w != nil {
		stats := w.Stats()
		r.Active, r.GlobalSeq, r.LagRecords = w.Err() == nil, stats.Published, stats.Published-min(stats.Delivered, stats.Published)
		r.Stalled = w.Stall()
	}
	p := s.paired()
	if p == nil {
		return r
	}
	r.Active = p.leased() != nil
	if lag, standsBy := p.Lag(); standsBy {
		r.GlobalSeq, r.LagRecords = lag.Applied, max(lag.Stored, lag.Applied)-lag.Applied
		r.Stale = time.Since(lag.UpToDate) > staleAfter
	}
	p.DescribeRole(&r)
	return r
}

// pairSites lets either sidecar of a pair switch sites, because one address leads to both.
type pairSites struct {
	*host.Site
	pair *pair // nil for a lone sidecar
}

// Switch makes the standby the active one first. It cannot relay the call, which needs an operator's certificate.
func (s pairSites) Switch(ctx context.Context, r *recorderpb.SwitchRequest) (*recorderpb.SwitchResponse, error) {
	p := s.pair
	tradesAsPair := p != nil && p.seat.flags.site.Other != "" && s.Refusal() == ""
	if tradesAsPair && p.leased() == nil {
		_, err := recorderpb.NewPairClient(p.Conn).Handover(ctx, &recorderpb.HandoverRequest{Reason: r.Reason})
		if err != nil {
			return nil, status.Errorf(codes.FailedPrecondition, "this site goes on, because this sidecar is not active, and the one at %s does not hand over: %s",
				p.Driver.Address, status.Convert(err).Message())
		}
	}
	return s.Site.Switch(ctx, r)
}

// describe adds the pair's state to an answer of GetStatus. A relayed one has the active sidecar's view of the standby.
func (p *pair) describe(s *pb.Status) {
	s.Role = "standby"
	if p.leased() != nil {
		s.Role, s.StandbyReady = "active", p.Driver.Status().Covered
	}
}
