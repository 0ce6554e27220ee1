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
	"github.com/countinghouse/countinghouse/record"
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

// Lookup names one of the three lookups.
type Lookup uint8

// The lookups.
const (
	Fills Lookup = iota
	Trades
	OrderEvents
)

// lookups describes each Lookup.
var lookups = [...]struct {
	name, method, pattern string
	id, text              string // the names of its parameters
	kind                  catalog.IDKind
	sought                storagepb.Sought
}{
	Fills:       {"fills", feedpb.Lookups_Fills_FullMethodName, "GET /v1/fills", "account", "accountText", catalog.AccountID, storagepb.Sought_SOUGHT_FILLS},
	Trades:      {"trades", feedpb.Lookups_Trades_FullMethodName, "GET /v1/trades", "tradeId", "tradeText", catalog.TradeID, storagepb.Sought_SOUGHT_TRADES},
	OrderEvents: {"order_events", feedpb.Lookups_OrderEvents_FullMethodName, "GET /v1/order-events", "orderId", "orderText", catalog.OrderID, storagepb.Sought_SOUGHT_ORDER},
}

// Question is the request of any lookup; see feedpb.FillsRequest.
type Question struct {
	Lookup     Lookup
	ID         uint64
	Text       string
	Instrument string
	Limit      uint32
	Before     string
	Clusters   []string
}

func (q *Question) check() error {
	l := &lookups[q.Lookup]
	switch {
	case (q.ID == 0) == (q.Text == ""):
		return status.Errorf(codes.InvalidArgument, "give either %s, above 0, or %s", l.id, l.text)
	case q.Limit > pageEventsMax:
		return status.Errorf(codes.InvalidArgument, "limit: %d is too many: ask for at most %d, and then for the next page", q.Limit, pageEventsMax)
	}
	return nil
}

func (q *Question) limit() int { return int(cmp.Or(q.Limit, pageEventsUsual)) }

// number returns the id under which the records have what is asked for.
func (q *Question) number() uint64 {
	if q.Text != "" {
		return record.TextID(q.Text)
	}
	return q.ID
}

// names reports whether an id of an event is the one that is asked for. The number of a text is only its hash.
func (q *Question) names(number uint64, text string) bool {
	switch {
	case q.Text == "":
		return number == q.ID
	case text == "":
		return number != 0 && strconv.FormatUint(number, 10) == q.Text
	}
	return text == q.Text
}

// rank orders what a lookup finds in one cluster. It is twice an event's global sequence number, and one more for the taker's side.
type rank uint64

// newest is above all ranks.
const newest rank = math.MaxInt64

func rankOf(f *feedpb.Found) rank {
	if f.Role == feedpb.Found_ROLE_TAKER {
		return rank(2*f.Event.GlobalSeq + 1)
	}
	return rank(2 * f.Event.GlobalSeq)
}

// rankAfter returns the lowest rank of the events after a global sequence number.
func rankAfter(globalSeq uint64) rank { return rank(2 * (globalSeq + 1)) }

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

// sheet is a page of one cluster. It has all ranks from next on, up to the one that was asked for.
type sheet struct {
	found   []*feedpb.Found
	sizes   []int // the records of each
	next    rank  // 0 if nothing is older
	trimmed *feedpb.Trimmed

	omission string // see feedpb.Page
}

// cut leaves the first n events.
func (s *sheet) cut(n int) {
	if n < len(s.found) {
		s.next, s.found = rankOf(s.found[n-1]), s.found[:n]
	}
}

// drop removes the events from an index on whose global sequence numbers are in a set.
func (s *sheet) drop(first int, globalSeqs map[uint64]bool) {
	kept := first
	for i := first; i < len(s.found); i++ {
		if !globalSeqs[s.found[i].Event.GlobalSeq] {
			s.found[kept], s.sizes[kept] = s.found[i], s.sizes[i]
			kept++
		}
	}
	s.found, s.sizes = s.found[:kept], s.sizes[:kept]
}

// fitting returns how many events fit into a page.
func (s *sheet) fitting(limit int) int {
	records := 0
	for i, size := range s.sizes {
		records += size
		if i == limit || records > pageRecordsMax {
			return i
		}
	}
	return len(s.sizes)
}

// lacksTrimmed reports whether trimmed events may belong on the sheet.
func (s *sheet) lacksTrimmed() bool {
	return s.trimmed != nil && rankAfter(s.trimmed.GlobalSeq) > s.next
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
	page := &feedpb.Page{Found: one.found, Omission: one.omission}
	if one.next != 0 {
		page.Next = one.next.String()
	}
	if one.lacksTrimmed() {
		page.Trimmed = []*feedpb.Trimmed{one.trimmed}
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
	for range searchesMax {
		if err := l.searchOn(ctx); err != nil {
			return nil, lookupStatus(err)
		}
		if l.next == 0 || l.fitting(q.limit()) < len(l.found) {
			break
		}
	}
	if err := l.explainDoubt(before); err != nil {
		return nil, lookupStatus(err)
	}
	l.cut(l.fitting(q.limit()))
	return &l.sheet, nil
}

// lookupStatus gives an error the status that tells a caller whether to call again.
func lookupStatus(err error) error {
	if refusal := asStatus(context.Background(), err); status.Code(refusal) != codes.Unavailable {
		return refusal
	}
	return status.Error(codes.Unavailable, "a part of the records cannot be searched now: call again: "+err.Error())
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

	// Of the last search.
	answer *client.Found
	memory *memory
}

// hits is the merged answer of a search; see storagepb.Findings. Each event's own record comes first.
type hits struct {
	events, busts [][]record.Record
	floor         uint64
}

// searchOn adds events below next, and lowers that.
func (l *looking) searchOn(ctx context.Context) error {
	// One event more shows whether a page is the last.
	query := &storagepb.FindQuery{Sought: lookups[l.q.Lookup].sought, Id: l.q.number(), Instrument: l.stream, Limit: uint32(l.q.limit() + 1)}
	if l.next != newest {
		query.Before = uint64(l.next+1) / 2
	}
	h, err := l.find(ctx, query)
	if err == nil {
		err = l.addTwin(ctx, h, query)
	}
	if err == nil && l.q.Lookup == Fills {
		err = l.checkOwner(ctx, query.Id, l.twin.number)
	}
	if err == nil && l.q.Lookup == OrderEvents {
		err = l.addRejections(ctx, h, query)
	}
	if err != nil {
		return err
	}
	events, err := l.convert(ctx, h.events, l.Viewer)
	if err != nil {
		return err
	}
	first := len(l.found)
	l.found, l.sizes = slices.Grow(l.found, len(events)), slices.Grow(l.sizes, len(events))
	l.slab.Expect(len(events))
	for i, e := range events {
		if e != nil {
			l.add(e, len(h.events[i]))
		}
	}
	l.next = 0
	if h.floor != 0 {
		l.next = rankAfter(h.floor)
	}
	return l.addBusts(ctx, h, first)
}

// find makes one search.
func (l *looking) find(ctx context.Context, query *storagepb.FindQuery) (_ *hits, err error) {
	query.IsExchange = l.known.isExchange()
	if l.answer, err = l.Storage.Find(ctx, query); err != nil {
		return nil, err
	}
	l.memory = l.known.of(l.Storage.History(), l.answer.Origin)
	if query.IsExchange && !l.known.isExchange() { // the history has changed
		return l.find(ctx, query)
	}
	h := new(hits)
	for _, part := range l.answer.Parts {
		events, err := part.Events.Split()
		busts, failed := part.Busts.Split()
		if err = cmp.Or(err, failed); err != nil {
			return nil, err
		}
		h.merge(&hits{events, busts, part.Floor})
		if query.Sought == lookups[l.q.Lookup].sought || query.Sought == storagepb.Sought_SOUGHT_REJECTIONS {
			l.noteTrim(part)
		}
	}
	return h, nil
}

// merge adds the hits of another part. Of an event in both it keeps its own copy.
func (h *hits) merge(other *hits) {
	h.floor = max(h.floor, other.floor)
	h.events = slices.DeleteFunc(union(h.events, other.events), func(rs []record.Record) bool { return rs[0].GlobalSeq <= h.floor })
	h.busts = union(h.busts, other.busts)
}

// union merges two lists of events, the newest first.
func union(a, b [][]record.Record) [][]record.Record {
	if len(a) == 0 {
		return b
	}
	all := append(a, b...)
	slices.SortStableFunc(all, func(x, y []record.Record) int { return cmp.Compare(y[0].GlobalSeq, x[0].GlobalSeq) })
	return slices.CompactFunc(all, func(x, y []record.Record) bool { return x[0].GlobalSeq == y[0].GlobalSeq })
}

func (l *looking) noteTrim(part *storagepb.Findings) {
	if part.TrimmedGlobalSeq == 0 {
		return
	}
	if l.trimmed == nil {
		l.trimmed = new(feedpb.Trimmed)
	}
	l.trimmed.Time = max(l.trimmed.Time, part.TrimmedTime)
	if part.TrimmedGlobalSeq > l.trimmed.GlobalSeq {
		l.trimmed.GlobalSeq, l.trimmed.Lake = part.TrimmedGlobalSeq, part.TrimmedWhere
	}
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
			l.found, l.sizes = append(l.found, f), append(l.sizes, records)
		}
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
