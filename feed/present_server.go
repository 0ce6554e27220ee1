package feed

// This file answers the questions about the present.

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/record"
)

const (
	depthLevelsUsual = 50
	depthLevelsMax   = 5000
	// snapshotsMax bounds the calls of Present that a server serves at once. Traders have as many of their own.
	snapshotsMax = 4
)

// asked is a cluster that a question about the present goes to.
type asked struct {
	Source
	name string // empty unless the answer names its cluster
}

// read is readPresent with an error that names the cluster.
func (a asked) read(ctx context.Context, read func(*present.State) error) error {
	err := a.readPresent(ctx, read)
	if err != nil && a.name != "" {
		return status.Errorf(status.Code(err), "cluster %s: %s", a.name, status.Convert(err).Message())
	}
	return err
}

// choice says which clusters a question asks. Ended ones count if they are named, or with hasEnded.
type choice struct {
	names    []string
	hasEnded bool
}

func (s Source) choose(_ context.Context, _ Viewer, c choice) ([]asked, error) {
	if len(c.names) > 0 {
		return nil, errOneCluster
	}
	return []asked{{Source: s}}, nil
}

func (c *Common) choose(ctx context.Context, permit Permit, ch choice) (all []asked, _ error) {
	listed := c.listedFor(ctx)
	hasNoList := len(listed) == 1 && listed[0].Cluster == c.implied && len(ch.names) == 0
	shares, err := c.shares(&Question{Lookup: Holdings, Clusters: ch.names})
	if err != nil {
		return nil, err
	}
	isLive := func(s *share) bool { return !s.HasEnded() }
	wantsEnded := ch.hasEnded || len(ch.names) > 0 || !slices.ContainsFunc(shares, isLive)
	for _, s := range shares {
		if !isLive(s) && !wantsEnded {
			continue
		}
		from, err := s.source(ctx, permit)
		if err != nil {
			return nil, status.Errorf(status.Code(err), "cluster %s: %s", s.Name, status.Convert(err).Message())
		}
		var a asked
		switch from := from.(type) {
		case Source:
			a.Source = from
		case endedCluster:
			a.Source = from.records
		}
		if !hasNoList {
			a.name = s.Name
		}
		all = append(all, a)
	}
	return all, nil
}

func namesOfAsked(all []asked) string {
	names := make([]string, len(all))
	for i, a := range all {
		names[i] = a.name
	}
	return strings.Join(names, ", ")
}

// openOrders returns an account's open and waiting orders, the newest first. Its errors have a gRPC status.
func (s Source) openOrders(ctx context.Context, v Viewer, q *present.OpenOrders) (orders []*feedpb.OrderState, err error) {
	err = s.readPresent(ctx, func(state *present.State) (err error) {
		orders, err = state.OpenOrders(present.Viewer(v), q)
		return err
	})
	return orders, err
}

// ask admits a question, and calls do with its clusters.
func (s *Server) ask(ctx context.Context, l Lookup, c choice, do func(context.Context, Viewer, []asked) error) error {
	return s.admitted(ctx, l, 1, func(ctx context.Context, v Viewer) error {
		all, err := s.choose(ctx, v, c)
		if err != nil {
			return err
		}
		return do(ctx, v, all)
	})
}

func (s *Server) holdings(ctx context.Context, req *feedpb.HoldingsRequest) (*feedpb.HoldingsResponse, error) {
	answer := new(feedpb.HoldingsResponse)
	err := s.ask(ctx, Holdings, choice{req.Clusters, true}, func(ctx context.Context, v Viewer, all []asked) error {
		if req.Account == "" || req.Account == "0" {
			return status.Error(codes.InvalidArgument, "account: give a number above 0, or a text")
		}
		for _, a := range all {
			var own *feedpb.HoldingsResponse
			err := a.read(ctx, func(state *present.State) (err error) {
				own, err = state.Holdings(present.Viewer(v), req.Account)
				return err
			})
			if err != nil {
				return err
			}
			for _, b := range own.Balances {
				b.Cluster = a.name
			}
			for _, p := range own.Positions {
				p.Cluster = a.name
			}
			answer.Balances, answer.Positions = append(answer.Balances, own.Balances...), append(answer.Positions, own.Positions...)
		}
		return nil
	})
	return answer, err
}

func (s *Server) depth(ctx context.Context, req *feedpb.DepthRequest) (answer *feedpb.DepthResponse, err error) {
	err = s.ask(ctx, Depth, choice{names: req.Clusters}, func(ctx context.Context, v Viewer, all []asked) error {
		instrument, err := record.PublishedSymbol(req.Instrument)
		switch {
		case !v.All:
			return status.Error(codes.PermissionDenied, "the depth has other participants' orders, so it is not for traders: ask the venue's market data")
		case err != nil:
			return status.Errorf(codes.InvalidArgument, "instrument: %.200v", err)
		case req.Limit > depthLevelsMax:
			return status.Errorf(codes.InvalidArgument, "limit: %d is too many: ask for at most %d", req.Limit, depthLevelsMax)
		}
		var having []asked
		for _, a := range all {
			err := a.read(ctx, func(state *present.State) error {
				own, err := state.Depth(instrument, int(cmp.Or(req.Limit, depthLevelsUsual)))
				if own != nil {
					answer, own.Cluster, having = own, a.name, append(having, a)
				}
				return err
			})
			if err != nil {
				return err
			}
		}
		switch {
		case len(having) == 0:
			return errUnlisted(req.Instrument, all)
		case len(having) > 1:
			return status.Errorf(codes.InvalidArgument, "clusters: %s each have %s: name one of them", namesOfAsked(having), req.Instrument)
		}
		return nil
	})
	return answer, err
}

func errUnlisted(instrument string, in []asked) error {
	if names := namesOfAsked(in); names != "" {
		return status.Errorf(codes.NotFound, "instrument: %s was never listed in %s: to ask a cluster that has ended, name it in clusters", instrument, names)
	}
	return status.Errorf(codes.NotFound, "instrument: %s was never listed", instrument)
}

// present yields the parts of a snapshot. The first has no lists.
func (s *Server) present(ctx context.Context, req *feedpb.PresentRequest, yield func(*feedpb.PresentPart) error) error {
	return s.ask(ctx, Present, choice{names: req.Clusters}, func(ctx context.Context, v Viewer, all []asked) error {
		if len(all) > 1 {
			return status.Errorf(codes.InvalidArgument, "clusters: each has its own present: name one of %s", namesOfAsked(all))
		}
		running := &s.snapshots
		if !v.All {
			running = &s.tradersSnapshots
		}
		isTooMany := running.Add(1) > snapshotsMax
		defer running.Add(-1)
		if isTooMany {
			return status.Error(codes.ResourceExhausted, "too many callers read the present here: call again, or use another server")
		}
		return aside(ctx, func() error { return s.sendPresent(ctx, v, all[0], yield) })
	})
}

func (s *Server) sendPresent(ctx context.Context, v Viewer, from asked, yield func(*feedpb.PresentPart) error) error {
	var snapshot *present.Snapshot
	var after position
	err := from.read(ctx, func(state *present.State) (err error) {
		after = position{globalSeq: state.Through()}
		if state.Through() > 0 && state.Last.Type != record.TypeHistoryCut {
			after = positionAfter(&state.Last, !v.All)
			after.history = author(state.History, after.globalSeq)
		}
		snapshot, err = state.Snapshot(present.Viewer(v))
		return err
	})
	if err != nil {
		return err
	}
	isFirst := true
	return snapshot.Parts(func(part *feedpb.PresentPart) error {
		if s.stopping.Err() != nil {
			return status.Error(codes.Unavailable, "the server stops: call again")
		}
		if isFirst {
			part.After, part.Cluster, isFirst = after.String(), from.name, false
		}
		return yield(part)
	})
}

// encoded returns an empty message that has another one's bytes; see batches.flush.
func encoded[M any, P interface {
	*M
	proto.Message
}](m P, encode func([]byte, P) []byte) P {
	const bytesUsual = 1024
	carrier := P(new(M))
	carrier.ProtoReflect().SetUnknown(encode(make([]byte, 0, bytesUsual), m))
	return carrier
}

func (s lookupService) Holdings(ctx context.Context, req *feedpb.HoldingsRequest) (*feedpb.HoldingsResponse, error) {
	answer, err := s.server.holdings(ctx, req)
	if err != nil {
		return nil, err
	}
	return encoded(answer, feedwire.AppendHoldingsResponse), nil
}

func (s lookupService) Depth(ctx context.Context, req *feedpb.DepthRequest) (*feedpb.DepthResponse, error) {
	answer, err := s.server.depth(ctx, req)
	if err != nil {
		return nil, err
	}
	return encoded(answer, feedwire.AppendDepthResponse), nil
}

func (s lookupService) Present(req *feedpb.PresentRequest, to grpc.ServerStreamingServer[feedpb.PresentPart]) error {
	return s.server.present(to.Context(), req, func(part *feedpb.PresentPart) error { return to.Send(encoded(part, feedwire.AppendPresentPart)) })
}
