package storagenode

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

const guardedPrefix = "/countinghouse.storage.v1."

// identityGuard refuses calls for another cluster, shard or member. Such calls arrive when an address is reassigned to
// another node.
//
// If history returns recheck, the member serves that call only as a follower, and runs recheck before each answer.
type identityGuard struct {
	cluster, shard, id string
	namespace          string // "" unless the operator runs the member
	timeline           func() uint64
	history            func(ctx context.Context, method string) (recheck func() error, err error)
}

func (g identityGuard) check(ctx context.Context, method string) (recheck func() error, err error) {
	if !strings.HasPrefix(method, guardedPrefix) {
		return nil, nil // the health service
	}
	md, _ := metadata.FromIncomingContext(ctx)
	for _, m := range []struct{ key, want string }{
		{transport.MetadataCluster, g.cluster}, {transport.MetadataShard, g.shard},
	} {
		got := md.Get(m.key)
		switch {
		case len(got) == 0:
			return nil, rpcerr.New(storagepb.Code_CODE_WRONG_CLUSTER, "the call has no metadata %q; member %s expects %q", m.key, g.id, m.want)
		case got[0] != m.want:
			return nil, rpcerr.New(storagepb.Code_CODE_WRONG_CLUSTER, "%s is %q, but member %s belongs to %q: correct the address or the name", m.key, got[0], g.id, m.want)
		}
	}
	if got := md.Get(transport.MetadataMember); len(got) > 0 && got[0] != g.id {
		return nil, rpcerr.New(storagepb.Code_CODE_WRONG_CLUSTER, "the message is for member %s, but this is member %s: the name resolves to another node's address", got[0], g.id)
	}
	if got := md.Get(hosts.MetadataNamespace); len(got) > 0 && g.namespace != "" && got[0] != g.namespace {
		return nil, rpcerr.New(storagepb.Code_CODE_WRONG_CLUSTER, "the call is for namespace %s, but member %s is in %s: the name resolves to another pod's address", got[0], g.id, g.namespace)
	}
	if method == storagepb.Admin_Status_FullMethodName {
		return nil, nil // even an abandoned member shows its status
	}
	if recheck, err = g.history(ctx, method); err != nil { // first, because timelines of two histories do not compare
		return nil, asStatus(err)
	}
	return recheck, g.checkTimeline(md)
}

// checkTimeline refuses callers that know a later timeline of the shard: a recovery
// has abandoned this member.
func (g identityGuard) checkTimeline(md metadata.MD) error {
	for _, v := range md.Get(transport.MetadataTimeline) {
		theirs, err := strconv.ParseUint(v, 10, 64)
		if err != nil {
			return rpcerr.New(storagepb.Code_CODE_INVALID, "metadata %q: %q is not a number", transport.MetadataTimeline, v)
		}
		if own := g.timeline(); own < theirs {
			return rpcerr.New(storagepb.Code_CODE_ABANDONED, "member %s is in timeline %d of shard %s, which was recovered without it and is in timeline %d",
				g.id, own, g.shard, theirs)
		}
	}
	return nil
}

func (g identityGuard) unary(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	recheck, err := g.check(ctx, info.FullMethod)
	if err != nil {
		return nil, err
	}
	if recheck == nil {
		return handler(ctx, req)
	}
	answer, err := handler(replica.AsFollower(ctx), req)
	return answer, cmp.Or(recheck(), err)
}

func (g identityGuard) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	ctx := ss.Context()
	recheck, err := g.check(ctx, info.FullMethod)
	if err != nil {
		return err
	}
	if recheck == nil {
		return handler(srv, ss)
	}
	err = handler(srv, provisionalStream{ss, replica.AsFollower(ctx), recheck})
	return cmp.Or(recheck(), err)
}

// provisionalStream sends a message only if recheck succeeds.
type provisionalStream struct {
	grpc.ServerStream
	ctx     context.Context
	recheck func() error
}

// Context implements grpc.ServerStream.
func (s provisionalStream) Context() context.Context { return s.ctx }

// SendMsg implements grpc.ServerStream.
func (s provisionalStream) SendMsg(m any) error {
	if err := s.recheck(); err != nil {
		return err
	}
	return s.ServerStream.SendMsg(m)
}
