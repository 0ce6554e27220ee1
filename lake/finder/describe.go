package finder

import (
	"context"
	"slices"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/catalog"
)

const (
	// listingRecordsMax is more than the records of a listing, with its assets and its long name.
	listingRecordsMax = 16
	// notesMax bounds the notes of one key. The writer restates them again and again, so the newest ones say all.
	notesMax = 64
	// openingsMax bounds the first openings of accounts among which one states the currency.
	openingsMax = 1024
)

// Describe serves lakepb.LakeServer.
func (s *Server) Describe(ctx context.Context, req *lakepb.DescribeRequest) (*lakepb.Description, error) {
	var rs []record.Record
	err := s.read(ctx, need{name: req.Lake}, func(r *reading) (err error) {
		switch {
		case req.GetStream() == record.AccountStream:
			rs, err = r.describeAccounts(ctx)
		case req.GetStream() != "":
			rs, err = r.describeInstrument(ctx, req.GetStream())
		case req.GetKey() != 0:
			rs, err = r.notes(ctx, req.GetKey())
		case req.GetAsset() != "":
			rs, err = r.describeAsset(ctx, req.GetAsset())
		default:
			err = status.Error(codes.InvalidArgument, "give a stream, a key or an asset")
		}
		return err
	})
	return &lakepb.Description{Records: record.SliceBytes(rs)}, err
}

// end says from which end of the history a scan takes its rows.
type end bool

const oldest, newest end = false, true

// outermost returns up to n records, the oldest first. It sets the scan's overlaps.
func (r *reading) outermost(ctx context.Context, from end, n int, s *scan, keeps func(tables.Hit) bool) ([]record.Record, error) {
	var places []place
	isFurtherOut := func(globalSeq uint64, p place) bool { return (globalSeq > p.GlobalSeq) == (from == newest) }
	s.overlaps = func(first, last uint64) bool {
		return len(places) < n || isFurtherOut(first, places[n-1]) || isFurtherOut(last, places[n-1])
	}
	err := r.each(ctx, s, func(p place) {
		if !keeps(p.Hit) {
			return
		}
		at := slices.IndexFunc(places, func(kept place) bool { return isFurtherOut(p.GlobalSeq, kept) })
		if at < 0 {
			at = len(places)
		}
		places = slices.Insert(places, at, p)
		places = places[:min(n, len(places))]
	})
	if err != nil {
		return nil, err
	}
	return r.restore(ctx, places)
}

func inStream(stream string) func(tables.Hit) bool {
	return func(h tables.Hit) bool { return h.Stream == stream }
}

func (r *reading) describeAccounts(ctx context.Context) ([]record.Record, error) {
	openings := []source{{table: tables.CashMovements, events: []string{"open", "sequence"}}}
	first, err := r.first(ctx, openings, openingsMax)
	if err != nil || len(first) == 0 {
		return nil, err
	}
	withCurrency := max(0, slices.IndexFunc(first, func(r record.Record) bool { return r.AccountOpened().Currency[0] != 0 }))
	last, err := r.outermost(ctx, newest, 1, &scan{sources: openings}, anyHit)
	return excerptOf(first[:1], first[withCurrency:withCurrency+1], last), err
}

// first returns the records of the oldest file that has any of some sources, up to n.
func (r *reading) first(ctx context.Context, from []source, n int) ([]record.Record, error) {
	for f, err := range r.manifests.Ascending(ctx, ofTables(from)) {
		if err != nil {
			return nil, err
		}
		rs, err := r.outermost(ctx, oldest, n, &scan{sources: from, admits: overlapping(f)}, anyHit)
		if err != nil || len(rs) > 0 {
			return rs, err
		}
	}
	return nil, nil
}

func (r *reading) describeInstrument(ctx context.Context, stream string) ([]record.Record, error) {
	listed, err := r.outermost(ctx, oldest, 1, &scan{sources: []source{{table: tables.TermsTable}}}, inStream(stream))
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	wanted := &scan{
		sources:  []source{{table: tables.TradingStates}, {table: tables.OrderNames}},
		overlaps: near(map[uint64]bool{listed[0].GlobalSeq: true}, 0, listingRecordsMax),
	}
	rest, err := r.records(ctx, wanted, inStream(stream))
	return append(listed, rest...), err
}

func (r *reading) notes(ctx context.Context, key uint64) ([]record.Record, error) {
	wanted := &scan{sources: []source{{table: tables.OrderNames, columns: ofAccount}}, ids: map[uint64]bool{key: true}}
	return r.outermost(ctx, newest, notesMax, wanted, inStream(record.AccountStream))
}

func (r *reading) describeAsset(ctx context.Context, asset string) ([]record.Record, error) {
	states := []source{{table: tables.TradingStates}}
	for f, err := range r.manifests.Ascending(ctx, ofTables(states)) {
		if err != nil {
			return nil, err
		}
		rs, err := r.records(ctx, &scan{sources: states, overlaps: anywhere, admits: overlapping(f)}, anyHit)
		if err != nil {
			return nil, err
		}
		for i := range rs {
			pair := catalog.PairOf(rs[i].TradingState())
			if pair.Base.Name.String() == asset || pair.Quote.Name.String() == asset {
				return rs[i : i+1], nil
			}
		}
	}
	return nil, nil
}

func ofTables(from []source) warehouse.Wanted {
	return func(f *warehouse.File) bool {
		return slices.ContainsFunc(from, func(s source) bool { return s.table == f.Table() })
	}
}

// overlapping wants the files that have a file's first position in their range.
func overlapping(one warehouse.File) warehouse.Wanted {
	return func(f *warehouse.File) bool { return f.First <= one.First && one.First <= f.Last }
}
