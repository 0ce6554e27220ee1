package finder

// Files may be imported in any order. So the newest trades of an import are those with the latest times, not the last ones.

import (
	"cmp"
	"context"
	"math"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

func compareTimes(a, b tables.Hit) int {
	return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.GlobalSeq, b.GlobalSeq))
}

func lastTimeOf(f *warehouse.File) int64 {
	if _, last, isKnown := f.Range("time_ns"); isKnown {
		return last
	}
	return math.MaxInt64
}

// runByTime is run for lakepb.FindRequest.by_time. It reads the files with the latest times first, and stops once the others are too early.
func (s *search) runByTime(ctx context.Context) (*storagepb.Findings, error) {
	bound, err := s.tradeAt(ctx, s.Before)
	if err != nil {
		return nil, err
	}
	s.Before, s.Times.Last = math.MaxUint64, min(s.Times.Last, bound.Time)
	wanted := &scan{sources: sources[finding.MarketTrades], overlaps: anywhere, admits: s.admits}
	var files []warehouse.File
	for f, err := range s.filesOf(ctx, wanted) {
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	slices.SortFunc(files, func(a, b warehouse.File) int { return cmp.Compare(lastTimeOf(&b), lastTimeOf(&a)) })
	for i := range files {
		if !s.admits(&files[i]) {
			break
		}
		err := s.eachIn(ctx, &files[i], wanted, func(p place) {
			if s.mayWant(p.Hit) && compareTimes(p.Hit, bound) < 0 {
				s.places = append(s.places, p)
			}
			if len(s.places) > 2*s.Limit {
				s.keepLatest()
			}
		})
		if err != nil {
			return nil, err
		}
		s.keepLatest()
	}
	return s.findingsOfPlaces(ctx)
}

// keepLatest also narrows the times, once a page is full.
func (s *search) keepLatest() {
	slices.SortFunc(s.places, func(a, b place) int { return compareTimes(b.Hit, a.Hit) })
	if len(s.places) >= s.Limit {
		s.places = s.places[:s.Limit]
		s.Times.First = s.places[s.Limit-1].Time
	}
}

// tradeAt returns the row of a trade. For no bound, it returns one after all others.
func (s *search) tradeAt(ctx context.Context, globalSeq uint64) (found tables.Hit, _ error) {
	if globalSeq == math.MaxUint64 {
		return tables.Hit{Time: math.MaxInt64, GlobalSeq: globalSeq}, nil
	}
	wanted := &scan{sources: sources[finding.MarketTrades], overlaps: near(map[uint64]bool{globalSeq: true}, 0, 0)}
	err := s.each(ctx, wanted, func(p place) { found = p.Hit })
	if err == nil && found.GlobalSeq != globalSeq {
		err = status.Error(codes.InvalidArgument, "before: it is not from this list: pass the field next of the previous page")
	}
	return found, err
}

func (s *search) findingsOfPlaces(ctx context.Context) (*storagepb.Findings, error) {
	rs, err := s.restore(ctx, s.places)
	if err != nil {
		return nil, err
	}
	events := finding.NewEvents()
	defer events.Release()
	if err := s.addEvents(ctx, events, rs); err != nil {
		return nil, err
	}
	busts, err := s.bustsOf(ctx, events)
	return &storagepb.Findings{Events: events.Message(), Busts: busts}, err
}
