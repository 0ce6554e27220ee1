package finder

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/lake/tables"
	"github.com/countinghouse/countinghouse/lake/warehouse"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/finding"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	// searchFor is the time after which a search leaves the older files to the next one.
	searchFor = time.Second
	// idsMax bounds the ids of a request.
	idsMax = 2 * finding.LimitMax
	// roundRowsMax bounds the rows that a search restores at once.
	roundRowsMax = 4 * finding.LimitMax
)

var (
	ofAccount  = []string{"account"}
	ofAccounts = []string{"maker_account", "taker_account"}
	ofOrder    = []string{"order_id"}
	ofOrders   = []string{"maker_order_id", "taker_order_id"}
	ofTrade    = []string{"trade_id"}
)

// sources says where the records of each Sought are. Some of those rows are not wanted, which only their records show.
var sources = map[finding.Sought][]source{
	finding.Fills:        {{table: tables.Trades, columns: ofAccounts}},
	finding.Trades:       {{table: tables.Trades, columns: ofTrade}, {table: tables.Busts, columns: ofTrade}},
	finding.MarketTrades: {{table: tables.Trades}},
	finding.Orders:       {{table: tables.OrderEvents, columns: ofAccount, events: []string{"insert"}}},
	finding.ClientOrder:  {{table: tables.OrderEvents, columns: []string{"client_order_id"}}},
	finding.Rejections:   {{table: tables.OrderNames, columns: ofAccount}},
	finding.Order: {
		{table: tables.OrderEvents, columns: ofOrder}, {table: tables.Trades, columns: ofOrders}, {table: tables.Busts, columns: ofOrders},
		{table: tables.RejectedRequests, columns: ofOrder}, {table: tables.OtherEvents, columns: ofOrder},
	},
	finding.Sequels: {
		{table: tables.Trades, columns: ofAccounts}, {table: tables.OrderEvents, columns: ofAccount, events: []string{"trigger", "amend", "cancel"}},
	},
	finding.Transfers: {
		{table: tables.CashMovements, columns: ofAccount, events: []string{"deposit", "withdraw"}}, {table: tables.Adjustments, columns: ofAccount},
		{table: tables.AssetEntries, columns: ofAccount, events: []string{"deposit", "withdraw", "adjustment"}},
	},
}

// Find serves lakepb.LakeServer.
func (s *Server) Find(ctx context.Context, req *lakepb.FindRequest) (*lakepb.FindResponse, error) {
	queries, err := queriesOf(req)
	if err != nil {
		return nil, err
	}
	var out *lakepb.FindResponse
	err = s.read(ctx, need{name: req.Lake, through: req.Through}, func(r *reading) error {
		run := (*search).run
		if req.ByTime {
			run = (*search).runByTime
		}
		found, err := run(newSearch(r, queries), ctx)
		if err != nil {
			return err
		}
		out = &lakepb.FindResponse{Through: r.through, History: string(r.history), LastTime: r.lastTime}
		out.Findings, err = proto.Marshal(found)
		return err
	})
	return out, err
}

// queriesOf returns a query for each id.
func queriesOf(req *lakepb.FindRequest) ([]*finding.Query, error) {
	query := new(storagepb.FindQuery)
	switch err := proto.Unmarshal(req.Query, query); {
	case err != nil:
		return nil, status.Errorf(codes.InvalidArgument, "query: %v", err)
	case sources[query.Sought] == nil, query.OldestFirst:
		return nil, status.Errorf(codes.InvalidArgument, "query: this server cannot search a lake for %v in that order: upgrade it", query.Sought)
	case req.ByTime && query.Sought != finding.MarketTrades:
		return nil, status.Error(codes.InvalidArgument, "by_time: give it only for a market's trades")
	case len(req.MoreIds) >= idsMax:
		return nil, status.Errorf(codes.InvalidArgument, "more_ids: give fewer than %d", idsMax)
	}
	return queriesFor(query, append(req.MoreIds, query.Id))
}

// queriesFor changes the query's id.
func queriesFor(query *storagepb.FindQuery, ids []uint64) (all []*finding.Query, _ error) {
	for _, id := range ids {
		query.Id = id
		q, err := finding.QueryOf(query)
		if err != nil {
			return nil, status.Error(codes.InvalidArgument, err.Error())
		}
		all = append(all, q)
	}
	return all, nil
}

// search is one call of Find. It goes backwards in rounds. Each picks the newest rows that may be wanted, and restores them.
type search struct {
	*reading
	*finding.Query
	queries []*finding.Query // they differ only in their ids
	ids     map[uint64]bool
	ends    time.Time

	// Of the present round: all wanted rows between floor and ceiling are in places.
	places         []place
	floor, ceiling uint64
}

func newSearch(r *reading, queries []*finding.Query) *search {
	s := &search{reading: r, Query: new(*queries[0]), queries: queries, ids: map[uint64]bool{}, ends: time.Now().Add(searchFor)}
	for _, q := range queries {
		s.ids[cmp.Or(q.ClientOrderID, q.ID)] = true
	}
	return s
}

func (s *search) run(ctx context.Context) (*storagepb.Findings, error) {
	out, events := new(storagepb.Findings), finding.NewEvents()
	defer events.Release()
	s.ceiling = min(s.Before, s.through+1)
	for rows := s.Limit; ; rows = min(4*rows, roundRowsMax) {
		if err := s.round(ctx, rows, events); err != nil {
			return nil, err
		}
		if events.Len() > s.Limit {
			s.floor = events.GlobalSeq(s.Limit)
			events.DropFrom(s.Query, s.floor)
		}
		if s.floor == s.After {
			break
		}
		if events.Len() == s.Limit || s.isLate() {
			events.EndEarly(s.Query, out, s.floor)
			break
		}
		s.ceiling = s.floor + 1
	}
	busts, err := s.bustsOf(ctx, events)
	out.Events, out.Busts = events.Message(), busts
	return out, err
}

func (s *search) isLate() bool { return time.Now().After(s.ends) }

// round adds the events among the newest rows below the ceiling.
func (s *search) round(ctx context.Context, rows int, to *finding.Events) error {
	s.places, s.floor = nil, s.After
	wanted := &scan{sources: sources[s.Sought], ids: s.ids, overlaps: s.overlaps, admits: s.admits, skips: s.leavesForLater}
	err := s.each(ctx, wanted, func(p place) {
		if s.mayWant(p.Hit) {
			s.places = append(s.places, p)
		}
		if len(s.places) > 2*rows {
			s.keepNewest(rows)
		}
	})
	if err != nil {
		return err
	}
	s.keepNewest(rows)
	rs, err := s.restore(ctx, s.places)
	if err != nil {
		return err
	}
	return s.addEvents(ctx, to, slices.DeleteFunc(rs, func(r record.Record) bool { return !s.wants(&r) }))
}

func (s *search) overlaps(first, last uint64) bool { return first < s.ceiling && last > s.floor }

func (s *search) admits(f *warehouse.File) bool {
	first, last, isKnown := f.Range("time_ns")
	return !isKnown || s.Times.Meets(finding.Times{First: first, Last: last})
}

// leavesForLater raises the floor above a file if time is up, unless the next search would then begin where this one has.
func (s *search) leavesForLater(f *warehouse.File) bool {
	if !s.isLate() || f.Last >= s.ceiling-1 {
		return false
	}
	s.floor = max(s.floor, f.Last)
	return true
}

func (s *search) mayWant(h tables.Hit) bool {
	stream, err := record.MakeSymbol(h.Stream)
	isCovered := err != nil || s.Covers(stream) // restoring the row reports the error
	return isCovered && s.Times.Has(h.Time)
}

func (s *search) wants(r *record.Record) bool {
	return slices.ContainsFunc(s.queries, func(q *finding.Query) bool { return q.Wants(r) })
}

func (s *search) keepNewest(rows int) {
	slices.SortFunc(s.places, func(a, b place) int { return cmp.Compare(b.GlobalSeq, a.GlobalSeq) })
	if len(s.places) > rows {
		s.floor = max(s.floor, s.places[rows].GlobalSeq)
	}
	s.places = slices.DeleteFunc(s.places, func(p place) bool { return p.GlobalSeq <= s.floor })
}

// bustsOf returns the last bust with the key of each trade; see finding.BustKey.
func (s *search) bustsOf(ctx context.Context, events *finding.Events) (*storagepb.EventRecords, error) {
	byID, byPosition, oldest := map[uint64]bool{}, map[uint64]bool{}, uint64(0)
	for r := range events.InOrderOf(s.Query) {
		if !finding.IsTrade(r) {
			continue
		}
		byPosition[r.GlobalSeq], oldest = true, r.GlobalSeq // the bust of an import has no id, even if its trade has one
		if id := r.TradeExecuted().TradeID; id != 0 {
			byID[id] = true
		}
	}
	var all []record.Record
	for column, keys := range map[string]map[uint64]bool{"trade_id": byID, "maker_order_id": byPosition} {
		rs, err := s.lastBusts(ctx, column, keys, oldest)
		if err != nil {
			return nil, err
		}
		all = append(all, slices.DeleteFunc(rs, func(r record.Record) bool { return !keys[finding.BustKey(&r)] })...)
	}
	busts := finding.NewEvents()
	defer busts.Release()
	err := s.addEvents(ctx, busts, all)
	return busts.Message(), err
}

// bustsMax bounds the busts that share the ids of one page's trades.
const bustsMax = 64 * finding.LimitMax

func (s *search) lastBusts(ctx context.Context, column string, keys map[uint64]bool, after uint64) ([]record.Record, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	wanted := &scan{sources: []source{{table: tables.Busts, columns: []string{column}}}, ids: keys, overlaps: func(_, last uint64) bool { return last > after }}
	count := 0
	rs, err := s.records(ctx, wanted, func(tables.Hit) bool {
		count++
		return count <= bustsMax
	})
	if count > bustsMax {
		return nil, status.Errorf(codes.FailedPrecondition, "over %d busts have the ids of this page's trades: ask for fewer", bustsMax)
	}
	type trade struct {
		instrument record.Symbol
		key        uint64
	}
	slices.Reverse(rs)
	seen := map[trade]bool{}
	return slices.DeleteFunc(rs, func(r record.Record) bool {
		t := trade{r.Instrument, finding.BustKey(&r)}
		hasLater := seen[t]
		seen[t] = true
		return hasLater
	}), err
}
