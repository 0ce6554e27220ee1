package query

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/storagenode/clusters"
)

// WithDoubts adds to a server of lakes the call that needs several clusters. A comparison can take longer than a lookup waits.
// So it goes on until running ends, and a later call has the result.
func (e *Engine) WithDoubts(running context.Context, lakes lakepb.LakeServer) lakepb.LakeServer {
	return doubtServer{lakes, e, running}
}

type doubtServer struct {
	lakepb.LakeServer
	engine  *Engine
	running context.Context
}

// Doubts compares the newest states.
func (s doubtServer) Doubts(ctx context.Context, req *lakepb.DoubtsRequest) (*lakepb.DoubtsResponse, error) {
	at := s.engine.pinLater()
	defer at.Release()
	var needed []*cluster
	for _, name := range append([]string{clusters.ImportsName}, req.Engines...) {
		i := slices.IndexFunc(at.clusters, func(cl *cluster) bool { return cl.entry != nil && cl.entry.Name == name })
		if i < 0 {
			return nil, status.Errorf(codes.Unavailable, "its --clusters lacks %.70q", name)
		}
		if !slices.Contains(needed, at.clusters[i]) {
			needed = append(needed, at.clusters[i])
		}
	}
	cuts, err := at.read(ctx, needed)
	if err != nil {
		return nil, status.Error(codes.Unavailable, err.Error())
	}
	answer := new(lakepb.DoubtsResponse)
	for _, engine := range enginesAmong(cuts) {
		found, err := engine.doubtsOf(ctx, s.running, cuts[0])
		if err != nil {
			return nil, status.Error(codes.Unavailable, err.Error())
		}
		for instrument, d := range found {
			if slices.Contains(req.Instruments, instrument) {
				answer.Doubts = append(answer.Doubts, &lakepb.Doubt{Instrument: instrument, First: d.first, Last: d.last, Explanation: d.Error()})
			}
		}
	}
	return answer, nil
}
