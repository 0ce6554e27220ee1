package feed

import (
	"context"
	"sync"
	"sync/atomic"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
)

const (
	// consumersMax bounds the consumers of a server. Each takes one of the tail calls of the journal's leader.
	consumersMax = 128
	// tradersMax of them may be traders, and participantConsumersMax those of one participant.
	tradersMax              = 96
	participantConsumersMax = 16
	// gatheredBytes is the size from which a server sends what has gathered, although more is waiting.
	gatheredBytes = 256 << 10
)

// Server is a feedpb.FeedServer, and the http.Handler of Pattern. It also serves the lookups.
type Server struct {
	feedpb.UnimplementedFeedServer
	read          func(context.Context, Viewer, *feedpb.FollowRequest, consumer) error
	lookUp        func(context.Context, Viewer, *Question) (*feedpb.Page, error)
	choose        func(context.Context, Viewer, choice) ([]asked, error)
	viewer        func(context.Context) (Viewer, error)
	turns         *semaphore.Weighted // of the lookups that run
	counts        *lookupCounts
	sharesProcess bool
	stopping      context.Context
	stop          context.CancelFunc

	snapshots, tradersSnapshots atomic.Int32 // calls of Present under way

	mu        sync.Mutex
	consumers map[Viewer]int // guarded by mu
	askers    map[Viewer]int // lookups that run or wait; guarded by mu
	total     int            // guarded by mu
}

// NewServer returns a server. viewer gets the context of a call or of an HTTP request, and returns what its sender sees,
// or an error with a gRPC status.
func NewServer(source Source, viewer func(context.Context) (Viewer, error)) *Server {
	source.known = new(knowledge)
	s := &Server{
		read: source.read, lookUp: source.lookUp, choose: source.choose, viewer: viewer, turns: semaphore.NewWeighted(turnsMax), counts: new(lookupCounts),
		consumers: make(map[Viewer]int), askers: make(map[Viewer]int),
	}
	s.stopping, s.stop = context.WithCancel(context.Background())
	return s
}

// NewCommonServer is NewServer for the common feed.
func NewCommonServer(common *Common, viewer func(context.Context) (Viewer, error), permit Permit) *Server {
	s := NewServer(Source{}, viewer)
	s.read = func(ctx context.Context, v Viewer, req *feedpb.FollowRequest, to consumer) error {
		if !v.All {
			return errNotForTraders
		}
		return common.read(ctx, permit, req, to)
	}
	s.lookUp = func(ctx context.Context, v Viewer, q *Question) (*feedpb.Page, error) {
		if !v.All {
			return nil, errNotForTraders
		}
		return common.lookUp(ctx, permit, q)
	}
	s.choose = func(ctx context.Context, v Viewer, c choice) ([]asked, error) {
		if !v.All {
			return nil, errNotForTraders
		}
		return common.choose(ctx, permit, c)
	}
	s.counts = &common.lookups
	return s
}

var errNotForTraders = status.Error(codes.PermissionDenied, "the common feed is not for traders: follow a gateway or a sidecar of your cluster")

// Stop ends all streams with Unavailable.
func (s *Server) Stop() { s.stop() }

func (s *Server) serve(ctx context.Context, req *feedpb.FollowRequest, to consumer) error {
	v, err := s.viewer(ctx)
	if err != nil {
		return err
	}
	if err := s.enter(v); err != nil {
		return err
	}
	defer s.leave(v)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.stopping, cancel)()
	if err = s.read(ctx, v, req, to); err != nil && s.stopping.Err() != nil {
		return status.Error(codes.Unavailable, "the server stops: follow again from your last position")
	}
	return err
}

func (s *Server) enter(v Viewer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch traders := s.total - s.consumers[Viewer{All: true}]; {
	case !v.All && s.consumers[v] >= participantConsumersMax:
		return status.Errorf(codes.ResourceExhausted, "your participant follows %d times here already: share a stream", s.consumers[v])
	case s.total >= consumersMax, !v.All && traders >= tradersMax:
		return status.Errorf(codes.ResourceExhausted, "the feed has %d consumers here already: use another gateway", s.total)
	}
	s.consumers[v]++
	s.total++
	return nil
}

func (s *Server) leave(v Viewer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.total--
	if s.consumers[v]--; s.consumers[v] == 0 {
		delete(s.consumers, v)
	}
}

// emptied returns a buffer for reuse, unless a large transaction has grown it.
func emptied(gathered []byte) []byte {
	if cap(gathered) > 2*gatheredBytes {
		return nil
	}
	return gathered[:0]
}
