package feed

import (
	"cmp"
	"context"
	"math"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/wire"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

const (
	pageEventsUsual = 50
	pageEventsMax   = 1000
	// pageRecordsMax keeps a page below the 4 MiB that gRPC clients accept. No record makes 256 bytes of an event.
	pageRecordsMax = messageBytesMax / 256
	// searchesMax bounds the searches for one page. More are needed only if events are hidden, or if a shard ends one early.
	searchesMax = 3
)

// rank orders what a lookup finds in one cluster. It is twice an event's global sequence number, and one more for the taker's side.
type rank uint64

// newest is above all ranks.
const newest rank = math.MaxInt64

func rankOf(f *feedpb.Found) rank { return rankAt(f.Event.GlobalSeq, f.Role) }

func rankAt(globalSeq uint64, role feedpb.Found_Role) rank {
	if role == feedpb.Found_ROLE_TAKER {
		return rank(2*globalSeq + 1)
	}
	return rank(2 * globalSeq)
}

// rankAfter returns the lowest rank of the events after a global sequence number.
func rankAfter(globalSeq uint64) rank { return rank(2 * (globalSeq + 1)) }

// rankOver returns the next of a sheet whose search has ended at a floor.
func rankOver(floor uint64) rank {
	if floor == 0 {
		return 0
	}
	return rankAfter(floor)
}

// before returns the global sequence number that all events of a lower rank precede, or 0 for newest.
func (r rank) before() uint64 {
	if r == newest {
		return 0
	}
	return uint64(r+1) / 2
}

func (r rank) String() string { return strconv.FormatUint(uint64(r), 10) }

func parseRank(text string) (rank, error) {
	if text == "" {
		return newest, nil
	}
	n, err := strconv.ParseUint(text, 10, 63)
	if err != nil || n == 0 {
		return 0, errBefore(text)
	}
	return rank(n), nil
}

func errBefore(text string) error {
	return status.Errorf(codes.InvalidArgument, "before: %.40q is not from this feed: pass the field next of the previous page", text)
}

// entry is one item of a page: an event that was found, or the state of an order.
type entry struct {
	found   *feedpb.Found
	order   *feedpb.OrderState
	rank    rank
	time    int64
	records int // about as many as it was made from

	// isLeftOut marks an imported trade that was taken back, or that an engine has too. It stays on the sheet, because its time
	// lets a page go on in the other clusters.
	isLeftOut bool
}

// sheet is a page of one cluster. It has all ranks from next on, up to the one that was asked for.
type sheet struct {
	entries  []entry
	next     rank   // 0 if nothing is older
	omission string // see feedpb.Page
	isByTime bool   // the entries are sorted by time, and next is the rank of the one before the next page
}

// cut leaves the first n entries.
func (s *sheet) cut(n int) {
	if n < len(s.entries) {
		s.next, s.entries = s.entries[n-1].rank, s.entries[:n]
	}
}

// fitting returns how many entries fit into a page.
func (s *sheet) fitting(limit int) int {
	shown, records := 0, 0
	for i := range s.entries {
		if s.entries[i].isLeftOut {
			continue
		}
		shown, records = shown+1, records+s.entries[i].records
		if shown > limit || records > pageRecordsMax {
			return i
		}
	}
	return len(s.entries)
}

// leftOut counts the entries that no page shows.
func (s *sheet) leftOut() (n int) {
	for i := range s.entries {
		if s.entries[i].isLeftOut {
			n++
		}
	}
	return n
}

// addTo appends an entry to a page, unless it is left out.
func (e *entry) addTo(page *feedpb.Page, cluster string) {
	switch {
	case e.isLeftOut:
	case e.order != nil:
		e.order.Cluster = cluster
		page.Orders = append(page.Orders, e.order)
	default:
		e.found.Cluster = cluster
		page.Found = append(page.Found, e.found)
	}
}

// lookUp needs a Source with knowledge. Errors have a gRPC status.
func (s Source) lookUp(ctx context.Context, v Viewer, q *Question) (*feedpb.Page, error) {
	if len(q.Clusters) > 0 {
		return nil, errOneCluster
	}
	before, err := parseRank(q.Before)
	if err = cmp.Or(q.check(), err); err != nil {
		return nil, err
	}
	one, err := s.sheet(ctx, v, q, before)
	if err != nil {
		return nil, err
	}
	page := &feedpb.Page{Omission: one.omission}
	if q.Lookup != OrderStates {
		page.Found = make([]*feedpb.Found, 0, len(one.entries))
	}
	for i := range one.entries {
		one.entries[i].addTo(page, "")
	}
	if one.next != 0 {
		page.Next = one.next.String()
	}
	return page, nil
}

// sheet answers a checked question.
func (s Source) sheet(ctx context.Context, v Viewer, q *Question, before rank) (*sheet, error) {
	ctx, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	l := &looking{Source: s, Viewer: v, q: q, sheet: sheet{next: before}}
	if q.Instrument != "" {
		sym, err := s.instrument(ctx, q.Instrument)
		if err != nil {
			return nil, err
		}
		l.stream = sym.String()
	}
	if err := l.fill(ctx); err != nil {
		return nil, lookupStatus(err)
	}
	l.cut(l.fitting(q.limit()))
	return &l.sheet, nil
}

// fill searches until the sheet is full, or has taken its share of work.
func (l *looking) fill(ctx context.Context) error {
	before, searchOn := l.next, l.addEvents
	switch {
	case l.q.subject() == openOrders:
		return l.addOpenOrders(ctx)
	case l.q.Lookup == OrderStates:
		searchOn = l.addOrders
	case l.q.subject() == marketTrades && l.isOfImports():
		searchOn, l.twin = l.addImportedTrades, new(twin)
	}
	for range searchesMax {
		if err := searchOn(ctx); err != nil {
			return err
		}
		if l.next == 0 || len(l.entries)-l.leftOut() >= l.q.limit() || l.fitting(l.q.limit()) < len(l.entries) {
			break
		}
	}
	return l.explainDoubt(before)
}

// lookupStatus gives an error the status that tells a caller whether to call again.
func lookupStatus(err error) error {
	if refusal := asStatus(context.Background(), err); status.Code(refusal) != codes.Unavailable {
		return refusal
	}
	return status.Error(codes.Unavailable, "a part of the records cannot be searched now: call again: "+status.Convert(err).Message())
}

// looking is one lookup in one cluster.
type looking struct {
	Source
	Viewer
	sheet
	q      *Question
	stream string // of the question's instrument
	slab   wire.Slab[feedpb.Found]
	twin   *twin // of the question's id; nil before the first search

	sequelsWanted uint32 // by the last search of an account's orders
	hiddenFrom    uint64 // the first record of an import that has not ended, or 0

	// Of the last search.
	answer *client.Found
	memory *memory
}

// query returns the search for the events below next. One event more shows whether a page is the last.
func (l *looking) query() *storagepb.FindQuery {
	q, limit := l.q, l.q.limit()
	if l.leftOut() > 0 { // an import is taken back whole, so many more may follow
		limit = pageEventsMax
	}
	return &storagepb.FindQuery{
		Sought: q.subject().sought, Id: q.number(), Instrument: l.stream, Before: l.next.before(), Since: q.Since, Until: q.Until, Limit: uint32(limit + 1),
	}
}

// seek makes the search of the question, under both forms of its id. It refuses a trader another participant's account.
func (l *looking) seek(ctx context.Context, query *storagepb.FindQuery) (*hits, error) {
	h, err := l.find(ctx, query)
	if err == nil {
		err = l.addTwin(ctx, h, query)
	}
	if err == nil && l.q.subject().kind == catalog.AccountID {
		err = l.checkOwner(ctx, query.Id, l.twin.number)
	}
	return h, err
}

// addEvents adds events below next, and lowers that.
func (l *looking) addEvents(ctx context.Context) error {
	query := l.query()
	if l.q.Lookup == OrderEvents { // its other events lead to its rejections, whatever their times
		query.Since, query.Until = 0, 0
	}
	h, err := l.seek(ctx, query)
	if err == nil && l.q.Lookup == OrderEvents {
		err = l.addRejections(ctx, h, query)
	}
	if err != nil {
		return err
	}
	return l.addHits(ctx, h)
}

// addImportedTrades adds a market's trades by their times, because files are imported in any order.
func (l *looking) addImportedTrades(ctx context.Context) error {
	through, err := l.shownInShards(ctx)
	if isEmpty := through == 0 && !l.hasEnded(); err != nil || isEmpty {
		l.next = 0
		return err
	}
	query := l.query()
	h, err := l.findInLake(ctx, &lakeSearch{query: query, through: through, byTime: true})
	if err != nil {
		return err
	}
	first := len(l.entries)
	l.next, l.isByTime = newest, true
	err = l.addHits(ctx, h)
	slices.SortStableFunc(l.entries[first:], func(a, b entry) int { return cmp.Compare(b.time, a.time) })
	if isFull := len(h.events) >= int(query.Limit); isFull && len(l.entries) > first { // such a search has no floor
		l.next = l.entries[len(l.entries)-1].rank
	}
	return err
}

// addHits adds those below next, and lowers that.
func (l *looking) addHits(ctx context.Context, h *hits) error {
	events, err := l.convert(ctx, h.events, l.Viewer)
	if err != nil {
		return err
	}
	first := len(l.entries)
	l.entries = slices.Grow(l.entries, len(events))
	l.slab.Expect(len(events))
	for i, e := range events {
		if e != nil && l.q.covers(e.Time) && !isImportsBust(&h.events[i][0]) {
			l.add(e, len(h.events[i]))
		}
	}
	l.next = rankOver(h.floor)
	return l.addBusts(ctx, h, first)
}

// add puts an event on the sheet, once for each side that has the id. It compares what the viewer sees.
func (l *looking) add(e *feedpb.Event, records int) {
	mayBeOfAny := e.GetRejection() != nil || e.GetOther() != nil // they are in the accounts' stream
	if mayBeOfAny && l.q.Instrument != "" && e.Instrument != "" && e.Instrument != l.q.Instrument {
		return
	}
	put := func(role feedpb.Found_Role, side feedpb.Side) {
		f := l.slab.New()
		f.Event, f.Role, f.Side = e, role, side
		if rankOf(f) < l.next {
			l.entries = append(l.entries, entry{found: f, rank: rankOf(f), time: e.Time, records: records})
		}
	}
	if needsNoID := l.q.subject() == marketTrades || l.q.Lookup == Transfers; needsNoID {
		put(0, 0)
		return
	}
	t := cmp.Or(e.GetTrade(), e.GetBust())
	if t == nil || l.q.Lookup == Trades {
		if l.names(idOf(e)) {
			put(0, 0)
		}
		return
	}
	isMaker, isTaker := l.names(t.MakerAccount, t.MakerAccountText), l.names(t.TakerAccount, t.TakerAccountText)
	if l.q.Lookup == OrderEvents {
		isMaker, isTaker = l.names(t.MakerOrderId, t.MakerOrderText), l.names(t.TakerOrderId, t.TakerOrderText)
	}
	var makerSide, takerSide feedpb.Side
	switch {
	case t.TakerSide == feedpb.Side_SIDE_BUY:
		makerSide, takerSide = feedpb.Side_SIDE_SELL, feedpb.Side_SIDE_BUY
	case t.TakerSide == feedpb.Side_SIDE_SELL, t.NoTaker:
		makerSide, takerSide = feedpb.Side_SIDE_BUY, feedpb.Side_SIDE_SELL
	}
	if isTaker {
		put(feedpb.Found_ROLE_TAKER, takerSide)
	}
	if isMaker {
		put(feedpb.Found_ROLE_MAKER, makerSide)
	}
}

// idOf returns the id of a trade or a bust, and the order's id of another event.
func idOf(e *feedpb.Event) (number uint64, text string) {
	if t := cmp.Or(e.GetTrade(), e.GetBust()); t != nil {
		return t.TradeId, t.TradeText
	}
	type ofOrder interface {
		GetOrderId() uint64
		GetOrderText() string
	}
	for _, body := range [...]ofOrder{e.GetOrder(), e.GetTrigger(), e.GetAmend(), e.GetCancel(), e.GetRejection(), e.GetOther()} {
		if body.GetOrderId() != 0 {
			return body.GetOrderId(), body.GetOrderText()
		}
	}
	return 0, ""
}
