package storagenode

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

const guardedPrefix = "/countinghouse.storage.v1."

// identityGuard refuses calls for another cluster, shard or member. Such calls arrive when an address is reassigned to
// another node.
type identityGuard struct {
	cluster, shard, id string
	timeline           func() uint64
	history            func(ctx context.Context, method string) error
}

func (g identityGuard) check(ctx context.Context, method string) error {
	if !strings.HasPrefix(method, guardedPrefix) {
		return nil // the health service
	}
	md, _ := metadata.FromIncomingContext(ctx)
	for _, m := range []struct{ key, want string }{
		{transport.MetadataCluster, g.cluster}, {transport.MetadataShard, g.shard},
	} {
		got := md.Get(m.key)
		switch {
		case len(got) == 0:
			return rpcerr.New(storagepb.Code_CODE_WRONG_CLUSTER, "the call has no metadata %q; member %s expects %q", m.key, g.id, m.want)
		case got[0] != m.want:
			return rpcerr.New(storagepb.Code_CODE_WRONG_CLUSTER, "%s is %q, but member %s belongs to %q: correct the address or the name", m.key, got[0], g.id, m.want)
		}
	}
	if got := md.Get(transport.MetadataMember); len(got) > 0 && got[0] != g.id {
		return rpcerr.New(storagepb.Code_CODE_WRONG_CLUSTER, "the message is for member %s, but this is member %s: the name resolves to another node's address", got[0], g.id)
	}
	if method == storagepb.Admin_Status_FullMethodName {
		return nil // even an abandoned member shows its status
	}
	if err := g.history(ctx, method); err != nil { // first, because timelines of two histories do not compare
		return asStatus(err)
	}
	return g.checkTimeline(md)
}

// metadataGeneration is the key under which clients of release 715613b send the timeline.
const metadataGeneration = "countinghouse-generation"

// checkTimeline refuses callers that know a later timeline of the shard: a recovery
// has abandoned this member.
func (g identityGuard) checkTimeline(md metadata.MD) error {
	for _, v := range slices.Concat(md.Get(transport.MetadataTimeline), md.Get(metadataGeneration)) {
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
	if err := g.check(ctx, info.FullMethod); err != nil {
		return nil, err
	}
	return handler(ctx, req)
}

func (g identityGuard) stream(srv any, ss grpc.ServerStream, info *grpc.StreamServerInfo, handler grpc.StreamHandler) error {
	if err := g.check(ss.Context(), info.FullMethod); err != nil {
		return err
	}
	return handler(srv, ss)
}
