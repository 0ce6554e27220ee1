package finder

import (
	"slices"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/lake/presents"
)

// presentPartBytes is the size of a part of a checkpoint.
const presentPartBytes = 1 << 20

// Present implements lakepb.LakeServer. It reads one checkpoint at a time, because each may take as much memory as its state.
func (s *Server) Present(req *lakepb.PresentRequest, to grpc.ServerStreamingServer[lakepb.PresentPart]) error {
	ctx := to.Context()
	l, err := s.lake(ctx, need{name: req.Lake})
	if err != nil || l.through == req.Known {
		return err
	}
	select {
	case s.folding <- struct{}{}:
	case <-ctx.Done():
		return asStatus(ctx.Err())
	}
	content, err := presents.Reaching(ctx, l.Lake, l.history, l.through, min(req.AtLeast, l.through))
	<-s.folding
	if err != nil {
		return asStatus(err)
	}
	for part := range slices.Chunk(content, presentPartBytes) {
		if err := to.Send(&lakepb.PresentPart{Content: part, Bytes: uint64(len(content))}); err != nil {
			return err
		}
	}
	return nil
}
