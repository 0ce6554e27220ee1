package feed

import (
	"context"
	"net/http"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

const (
	// shardsWait bounds a search of the shards, and the wait for a turn. It is longer than an election.
	shardsWait = 5 * time.Second
	// lookupWait bounds all searches of a lookup, with those of the lake. It is less than a client waits.
	lookupWait = answerWait - 3*time.Second
	// turnsMax bounds the lookups that a server runs at once. Others wait, for up to shardsWait. A lookup of one trade or
	// order takes one turn, and any other takes wideTurns.
	turnsMax  = 128
	wideTurns = 4
	// lookupsAdmittedMax bounds those that run or wait, and participantLookupsMax those of one trader's participant.
	lookupsAdmittedMax    = 1024
	participantLookupsMax = 32
)

// Register adds the feed and its lookups to a gRPC server.
func (s *Server) Register(to grpc.ServiceRegistrar) {
	feedpb.RegisterFeedServer(to, s)
	feedpb.RegisterLookupsServer(to, lookupService{server: s})
}

// LookupRoutes returns the handlers of the lookups, by their patterns.
func (s *Server) LookupRoutes() map[string]http.Handler {
	routes := map[string]http.Handler{
		lookups[Holdings].pattern: http.HandlerFunc(s.serveHoldings), lookups[Depth].pattern: http.HandlerFunc(s.serveDepth), PresentPattern: http.HandlerFunc(s.servePresent),
	}
	for l := range Holdings { // the lists
		routes[lookups[l].pattern] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serveLookup(w, r, l) })
	}
	return routes
}

// ShareProcess says that a writer and its storage node run in this process. Lookups then wait for nothing but processors, so
// they get all but one of those. Call it before the server serves.
func (s *Server) ShareProcess() {
	s.sharesProcess = true
	s.turns = semaphore.NewWeighted(int64(min(turnsMax, wideTurns*max(1, runtime.GOMAXPROCS(0)-1))))
}

// answer admits a lookup, and counts it.
func (s *Server) answer(ctx context.Context, q *Question) (page *feedpb.Page, err error) {
	turns := int64(wideTurns)
	if isNarrow := q.subject() == tradesByID || q.subject() == orderEvents || q.subject() == openOrders; isNarrow {
		turns = 1
	}
	err = s.admitted(ctx, q.Lookup, turns, func(ctx context.Context, v Viewer) (err error) {
		page, err = s.lookUp(ctx, v, q)
		return err
	})
	return page, err
}

// admitted calls do once a lookup has its turns, and counts it.
func (s *Server) admitted(ctx context.Context, l Lookup, turns int64, do func(context.Context, Viewer) error) (err error) {
	began := time.Now()
	defer func() {
		if err == nil || !isPacked(ctx) { // its client asks again
			s.counts.note(l, err, time.Since(began))
		}
	}()
	v, err := s.viewer(ctx)
	if err != nil {
		return err
	}
	if err := s.admit(v); err != nil {
		return err
	}
	defer s.dismiss(v)
	if err := s.awaitTurns(ctx, turns); err != nil {
		return err
	}
	t := &heldTurns{of: s.turns}
	t.weight.Store(turns)
	defer t.end()
	return do(context.WithValue(ctx, turnKey{}, t), v)
}

// heldTurns is a running lookup's share of the processors.
type heldTurns struct {
	of     *semaphore.Weighted
	weight atomic.Int64 // 0 once it has ended
}

type turnKey struct{}

func (t *heldTurns) end() { t.of.Release(t.weight.Swap(0)) }

// aside runs a slow part of a lookup, which must not hold up others. The lookup gives up its turn, or leaves its pack.
func aside(ctx context.Context, slow func() error) error {
	if isPacked(ctx) {
		return errAskAlone
	}
	if t, hasTurn := ctx.Value(turnKey{}).(*heldTurns); hasTurn {
		t.end()
	}
	return slow()
}

func (s *Server) admit(v Viewer) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch admitted := s.counts.admitted.Load(); {
	case !v.All && s.askers[v] >= participantLookupsMax:
		return status.Errorf(codes.ResourceExhausted, "your participant has %d lookups under way here: wait for their answers", s.askers[v])
	case admitted >= lookupsAdmittedMax:
		return status.Errorf(codes.ResourceExhausted, "%d lookups are under way here: call again, or use another server", admitted)
	}
	s.askers[v]++
	s.counts.admitted.Add(1)
	return nil
}

func (s *Server) dismiss(v Viewer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.counts.admitted.Add(-1)
	s.askers[v]--
	if s.askers[v] == 0 {
		delete(s.askers, v)
	}
}

func (s *Server) awaitTurns(ctx context.Context, turns int64) error {
	if s.turns.TryAcquire(turns) {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, shardsWait)
	defer cancel()
	err := s.turns.Acquire(waiting, turns)
	if err != nil && ctx.Err() == nil {
		return status.Errorf(codes.ResourceExhausted, "the lookup has waited %v for its turn: call again, or use another server", shardsWait)
	}
	return status.FromContextError(err).Err()
}

// lookupService is a feedpb.LookupsServer for gRPC only: its pages are encoded already.
type lookupService struct {
	feedpb.UnimplementedLookupsServer
	server *Server
}

func (s lookupService) Fills(ctx context.Context, r *feedpb.FillsRequest) (*feedpb.Page, error) {
	q := listOf(Fills, r)
	q.ID, q.Text, q.Instrument = r.Account, r.AccountText, r.Instrument
	return s.answer(ctx, q)
}

func (s lookupService) Trades(ctx context.Context, r *feedpb.TradesRequest) (*feedpb.Page, error) {
	q := listOf(Trades, r)
	q.ID, q.Text, q.Instrument = r.TradeId, r.TradeText, r.Instrument
	return s.answer(ctx, q)
}

func (s lookupService) OrderEvents(ctx context.Context, r *feedpb.OrderEventsRequest) (*feedpb.Page, error) {
	q := listOf(OrderEvents, r)
	q.ID, q.Text, q.Instrument = r.OrderId, r.OrderText, r.Instrument
	return s.answer(ctx, q)
}

func (s lookupService) Transfers(ctx context.Context, r *feedpb.TransfersRequest) (*feedpb.Page, error) {
	q := listOf(Transfers, r)
	q.ID, q.Text = r.Account, r.AccountText
	return s.answer(ctx, q)
}

func (s lookupService) OrderStates(ctx context.Context, r *feedpb.OrderStatesRequest) (*feedpb.Page, error) {
	q := listOf(OrderStates, r)
	q.ID, q.Text = numberOrText(r.Account)
	q.Order, q.ClientOrder, q.Open, q.Instrument = r.OrderId, r.ClientOrderId, r.Open, r.Instrument
	return s.answer(ctx, q)
}

// listRequest has the fields that the requests of all lists share.
type listRequest interface {
	GetLimit() uint32
	GetBefore() string
	GetClusters() []string
	GetSince() int64
	GetUntil() int64
}

func listOf(l Lookup, r listRequest) *Question {
	return &Question{Lookup: l, Limit: r.GetLimit(), Before: r.GetBefore(), Clusters: r.GetClusters(), Since: r.GetSince(), Until: r.GetUntil()}
}

func (s lookupService) answer(ctx context.Context, q *Question) (*feedpb.Page, error) {
	page, err := s.server.answer(ctx, q)
	if err != nil {
		return nil, err
	}
	const eventBytesUsual = 320
	encoded := new(feedpb.Page)
	encoded.ProtoReflect().SetUnknown(feedwire.AppendPage(make([]byte, 0, eventBytesUsual*(len(page.Found)+len(page.Orders)+1)), page)) // see batches.flush
	return encoded, nil
}

var jsonBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (s *Server) serveLookup(w http.ResponseWriter, r *http.Request, l Lookup) {
	q, err := questionOf(l, r.URL.RawQuery)
	if err != nil {
		httpapi.Refuse(w, err)
		return
	}
	page, err := s.answer(r.Context(), q)
	sendJSON(w, page, err, feedwire.AppendPageJSON)
}

// sendJSON sends an answer, or else its error.
func sendJSON[M any](w http.ResponseWriter, answer M, err error, encode func([]byte, M) []byte) {
	if err != nil {
		httpapi.Refuse(w, err)
		return
	}
	buffer := jsonBuffers.Get().(*[]byte)
	defer jsonBuffers.Put(buffer)
	text := append(encode(*buffer, answer), '\n')
	*buffer = emptied(text)
	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Cache-Control", "no-store")
	header.Set("Content-Length", strconv.Itoa(len(text)))
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeWait)) // if it fails, so does the write
	_, _ = w.Write(text)                                                          // the caller has gone
}
