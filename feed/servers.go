package feed

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/identity/keys"
)

// compareWait is how long a silent server delays the comparison of the servers.
const compareWait = 3 * time.Second

// servers are alternatives for one feed. A client reads one at a time, and the next after each failure.
type servers struct {
	addresses []string
	transport grpc.DialOption
	log       *slog.Logger

	failures    int
	areCompared bool
}

func (s *servers) read(ctx context.Context, req *feedpb.FollowRequest, yield Yield) error {
	if len(s.addresses) > 1 && !s.areCompared {
		if err := s.compare(ctx, req.Clusters); err != nil {
			return err
		}
	}
	err := s.call(ctx, s.addresses[s.failures%len(s.addresses)], req, yield)
	if temporary(err) {
		s.failures++
	}
	return err
}

func (s *servers) call(ctx context.Context, address string, req *feedpb.FollowRequest, yield Yield) error {
	conn, err := grpc.NewClient("passthrough:///"+address, s.transport)
	if err != nil {
		return err
	}
	defer conn.Close()
	err = receive(ctx, conn, req, yield)
	if lacksService(err) {
		return status.Errorf(codes.Unimplemented, `%s serves no feed: name a gateway, a sidecar, "countinghouse up" or "countinghouse feed", not an exchange or a storage node`, address)
	}
	return keys.Explain(err)
}

// lacksService reports whether gRPC itself has refused a call, because the server is of another kind.
func lacksService(err error) bool {
	return status.Code(err) == codes.Unimplemented && strings.HasPrefix(status.Convert(err).Message(), "unknown service")
}

// compare fails if two servers refuse each other's position. One refusal proves nothing: a replica may lag. A server that
// is silent now refuses the consumer's position later, if it has another feed.
func (s *servers) compare(ctx context.Context, clusters []string) error {
	ask := func(server int, after string) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, compareWait)
		defer cancel()
		first, err := firstMessage(func(yield Yield) error {
			return s.call(ctx, s.addresses[server], &feedpb.FollowRequest{After: after, Clusters: clusters, Batches: true}, yield)
		})
		return first.GetPosition(), err
	}
	ends, faults := make([]string, len(s.addresses)), make([]error, len(s.addresses))
	var asking sync.WaitGroup
	for i := range s.addresses {
		asking.Go(func() { ends[i], faults[i] = ask(i, Now) })
	}
	asking.Wait()
	refuses := func(server, other int) bool {
		_, err := ask(server, ends[other])
		return isForeign(err)
	}
	differ := func(a, b int) bool {
		if isCommon(ends[a]) != isCommon(ends[b]) { // the common feed takes the other's positions, but has more
			return true
		}
		return ends[a] != ends[b] && refuses(a, b) && refuses(b, a)
	}
	first := slices.Index(faults, nil)
	if first < 0 {
		return nil // the next attempt compares them
	}
	for i, address := range s.addresses {
		switch {
		case faults[i] != nil:
			s.log.Warn("cannot check that a server has the same feed as the others", "server", address, "error", status.Convert(faults[i]).Message())
		case differ(first, i):
			return status.Errorf(codes.InvalidArgument, "the servers %s and %s have the feeds of different clusters, and only one would be read: "+
				`name servers of one feed, or read the common feed, with a list of clusters or from "countinghouse feed"`, s.addresses[first], address)
		}
	}
	s.failures, s.areCompared = first, true
	return nil
}

// isForeign reports whether a server has refused a position as none of its feed.
func isForeign(err error) bool {
	if e, is := errors.AsType[*PositionError](err); is {
		return e.Resume == ""
	}
	return status.Code(err) == codes.InvalidArgument || status.Code(err) == codes.FailedPrecondition
}
