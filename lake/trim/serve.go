package trim

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/access"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
)

// partBytes is the size of a part of a checkpoint.
const partBytes = 256 << 10

// headWait is how long a silent catalog may delay a checkpoint.
const headWait = 2 * time.Second

// checkpoints serves the lake's checkpoints through the service that exchanges offer each other.
type checkpoints struct {
	pb.UnimplementedPairServer
	lake *warehouse.Lake
}

// NewServer returns a server that sends a lake's newest checkpoint to exchanges. If tls is nil, any client can fetch
// the checkpoint.
func NewServer(l *warehouse.Lake, tls *identity.Source) *grpc.Server {
	options := []grpc.ServerOption{grpc.WaitForHandlers(true)}
	if tls != nil {
		gate := identity.Gate{Access: methods(), Refused: func(string, identity.Role) {}}
		options = append(options, grpc.Creds(tls.Server()), grpc.ChainUnaryInterceptor(gate.Unary), grpc.ChainStreamInterceptor(gate.Stream))
	}
	s := grpc.NewServer(options...)
	pb.RegisterPairServer(s, &checkpoints{lake: l})
	return s
}

// methods lets those ask the lake's service who may read the shards.
func methods() identity.Access {
	all, service := maps.Clone(access.Methods), &lakepb.Lake_ServiceDesc
	allow := func(method string) {
		all["/"+service.ServiceName+"/"+method] = []identity.Role{identity.Reader, identity.Operator, identity.Exchange, identity.Exporter}
	}
	for _, m := range service.Methods {
		allow(m.MethodName)
	}
	for _, s := range service.Streams {
		allow(s.StreamName)
	}
	return all
}

// Checkpoint sends the newest intact checkpoint of the lake's history, if it is newer than the caller's.
func (c *checkpoints) Checkpoint(r *pb.CheckpointRequest, to grpc.ServerStreamingServer[pb.CheckpointPart]) error {
	globalSeqs, err := c.lake.Checkpoints(to.Context())
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	ctx, cancel := context.WithTimeout(to.Context(), headWait)
	defer cancel()
	head, _ := c.lake.Head(ctx) // damaged tables must not withhold a checkpoint, whose name the exchange checks too
	for _, globalSeq := range globalSeqs {
		if globalSeq <= r.After {
			return nil
		}
		content, err := c.lake.Get(to.Context(), c.lake.CheckpointPath(globalSeq))
		if err == nil {
			err = checkCheckpoint(content, globalSeq, head.History)
		}
		if errors.Is(err, record.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, lineage.ErrForeign) {
			continue
		}
		if err != nil {
			return status.Error(codes.Unavailable, err.Error())
		}
		for part := range slices.Chunk(content, partBytes) {
			if err := to.Send(&pb.CheckpointPart{Content: part}); err != nil {
				return err
			}
		}
		return nil
	}
	return nil
}

func checkCheckpoint(content []byte, globalSeq uint64, name lineage.Name) error {
	_, s, err := checkpoint.Parse(content, globalSeq)
	if err != nil {
		return err
	}
	return name.Check("the checkpoint", lineage.Name(s.History), s.GlobalSeq)
}
