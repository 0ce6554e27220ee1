package finder

import (
	"context"
	"fmt"
	"slices"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/feed/present"
	"github.com/countinghouse/countinghouse/lake/presents"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// presentPartBytes is the size of a part of a checkpoint.
	presentPartBytes = 1 << 20
	// pastEventsMax bounds the events of one present.Search.
	pastEventsMax = 1 << 20
)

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
	content, err := presents.Reaching(ctx, l.Lake, l.history, l.through, min(req.AtLeast, l.through), PastOf(l.Lake))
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

// PastOf searches a lake for a fold. That is rare, so it keeps no file open between its calls.
func PastOf(l *warehouse.Lake) present.Past {
	return func(ctx context.Context, search present.Search) (all [][]record.Record, _ error) {
		s := New(Only(l))
		defer s.Close()
		query := &storagepb.FindQuery{
			Sought: finding.Order, Instrument: search.Instrument.String(), After: search.After, Before: search.Through + 1, Limit: finding.LimitMax,
		}
		for query.Before > search.After+1 {
			found, err := s.findOrders(ctx, query, search)
			if err != nil {
				return nil, err
			}
			events, err := found.GetEvents().Split()
			if err != nil {
				return nil, err
			}
			all, query.Before = append(all, events...), found.Floor+1
			if len(all) > pastEventsMax {
				return nil, fmt.Errorf("%d orders of %s have over %d events", len(search.IDs), search.Instrument, pastEventsMax)
			}
		}
		return slices.DeleteFunc(all, func(rs []record.Record) bool { return rs[0].Instrument != search.Instrument }), nil
	}
}

func (s *Server) findOrders(ctx context.Context, query *storagepb.FindQuery, search present.Search) (found *storagepb.Findings, _ error) {
	queries, err := queriesFor(query, search.IDs)
	if err != nil {
		return nil, err
	}
	err = s.read(ctx, need{through: search.Through}, func(r *reading) (err error) {
		found, err = newSearch(r, queries).run(ctx)
		return err
	})
	return found, err
}
