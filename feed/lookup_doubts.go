package feed

// A page is refused if it would have an imported trade that may be an engine's in another form. The SQL server knows which.

import (
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/lakepb"
)

// refuseDoubted judges the entries that a page has taken.
func (s *share) refuseDoubted(ctx context.Context, permit Permit) error {
	shown := slices.DeleteFunc(slices.Clone(s.entries[:s.taken]), func(e entry) bool { return e.isLeftOut })
	if len(s.engines) == 0 || len(shown) == 0 {
		return nil
	}
	doubts, err := s.doubtsAbout(ctx, permit, shown)
	if err != nil {
		return status.Errorf(status.Code(err), "compare the cluster %s with the engines: %s", s.Name, status.Convert(err).Message())
	}
	for _, d := range doubts {
		isDoubted := func(e entry) bool {
			at := time.Unix(0, e.time).UnixMicro()
			return e.found.Event.Instrument == d.Instrument && d.First <= at && at <= d.Last
		}
		if slices.ContainsFunc(shown, isDoubted) {
			return status.Error(codes.FailedPrecondition, d.Explanation)
		}
	}
	return nil
}

func (s *share) doubtsAbout(ctx context.Context, permit Permit, entries []entry) (doubts []*lakepb.Doubt, _ error) {
	history, err := s.source(ctx, permit)
	if err != nil {
		return nil, err
	}
	records, hasCatalog := recordsOf(history.(searchable))
	if !hasCatalog {
		return nil, nil
	}
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	req := new(lakepb.DoubtsRequest)
	for _, engine := range s.engines {
		req.Engines = append(req.Engines, engine.Name)
	}
	for _, e := range entries {
		req.Instruments = append(req.Instruments, e.found.Event.Instrument)
	}
	err = records.callLake(ctx, func(ctx context.Context, lake lakepb.LakeClient, _ *lakepb.LakeName) error {
		answer, err := lake.Doubts(ctx, req)
		doubts = answer.GetDoubts()
		return err
	})
	return doubts, err
}
