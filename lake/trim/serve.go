package trim

import (
	"bytes"
	"errors"
	"io/fs"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/exchange/access"
	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
)

// partBytes is the size of a part of a checkpoint.
const partBytes = 256 << 10

// checkpoints serves the lake's checkpoints through the service that exchanges offer each other.
type checkpoints struct {
	pb.UnimplementedPairServer
	lake *warehouse.Lake
}

// NewServer returns a server that sends a lake's newest checkpoint to exchanges. If tls is nil, any client can fetch
// the checkpoint.
func NewServer(l *warehouse.Lake, tls *identity.Source) *grpc.Server {
	var options []grpc.ServerOption
	if tls != nil {
		gate := identity.Gate{Access: access.Methods, Refused: func(string, identity.Role) {}}
		options = append(options, grpc.Creds(tls.Server()), grpc.ChainUnaryInterceptor(gate.Unary), grpc.ChainStreamInterceptor(gate.Stream))
	}
	s := grpc.NewServer(options...)
	pb.RegisterPairServer(s, &checkpoints{lake: l})
	return s
}

// Checkpoint sends the newest intact checkpoint, if it is newer than the caller's.
func (c *checkpoints) Checkpoint(r *pb.CheckpointRequest, to grpc.ServerStreamingServer[pb.CheckpointPart]) error {
	globalSeqs, err := c.lake.Checkpoints(to.Context())
	if err != nil {
		return status.Error(codes.Unavailable, err.Error())
	}
	for _, globalSeq := range globalSeqs {
		if globalSeq <= r.After {
			return nil
		}
		content, err := c.lake.Get(to.Context(), c.lake.CheckpointPath(globalSeq))
		if err == nil {
			_, _, err = checkpoint.ReadSparse(bytes.NewReader(content))
		}
		if errors.Is(err, record.ErrCorrupt) || errors.Is(err, fs.ErrNotExist) {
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
