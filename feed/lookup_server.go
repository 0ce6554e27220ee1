package feed

import (
	"context"
	"net/http"
	"net/url"
	"runtime"
	"strconv"
	"strings"
	"sync"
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
	// lookupWait bounds a lookup's search. It is longer than an election.
	lookupWait = 5 * time.Second
	// turnsMax bounds the lookups that a server runs at once. Others wait, for up to lookupWait. A lookup of one trade or
	// order in one instrument takes one turn, and any other takes wideTurns.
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
	routes := map[string]http.Handler{}
	for l := range lookups {
		routes[lookups[l].pattern] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serveLookup(w, r, Lookup(l)) })
	}
	return routes
}

// ShareProcess says that a writer and its storage node run in this process. Lookups then wait for nothing but processors, so
// they get all but one of those. Call it before the server serves.
func (s *Server) ShareProcess() {
	s.turns = semaphore.NewWeighted(int64(min(turnsMax, wideTurns*max(1, runtime.GOMAXPROCS(0)-1))))
}

// answer admits a lookup, and counts it.
func (s *Server) answer(ctx context.Context, q *Question) (page *feedpb.Page, err error) {
	began := time.Now()
	defer func() { s.counts.note(q.Lookup, err, time.Since(began)) }()
	v, err := s.viewer(ctx)
	if err != nil {
		return nil, err
	}
	if err := s.admit(v); err != nil {
		return nil, err
	}
	defer s.dismiss(v)
	turns := int64(wideTurns)
	if q.Lookup != Fills && q.Instrument != "" {
		turns = 1
	}
	if err := s.awaitTurns(ctx, turns); err != nil {
		return nil, err
	}
	defer s.turns.Release(turns)
	return s.lookUp(ctx, v, q)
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
	waiting, cancel := context.WithTimeout(ctx, lookupWait)
	defer cancel()
	err := s.turns.Acquire(waiting, turns)
	if err != nil && ctx.Err() == nil {
		return status.Errorf(codes.ResourceExhausted, "the lookup has waited %v for its turn: call again, or use another server", lookupWait)
	}
	return status.FromContextError(err).Err()
}

// lookupService is a feedpb.LookupsServer for gRPC only: its pages are encoded already.
type lookupService struct {
	feedpb.UnimplementedLookupsServer
	server *Server
}

func (s lookupService) Fills(ctx context.Context, r *feedpb.FillsRequest) (*feedpb.Page, error) {
	return s.answer(ctx, &Question{Fills, r.Account, r.AccountText, r.Instrument, r.Limit, r.Before, r.Clusters})
}

func (s lookupService) Trades(ctx context.Context, r *feedpb.TradesRequest) (*feedpb.Page, error) {
	return s.answer(ctx, &Question{Trades, r.TradeId, r.TradeText, r.Instrument, r.Limit, r.Before, r.Clusters})
}

func (s lookupService) OrderEvents(ctx context.Context, r *feedpb.OrderEventsRequest) (*feedpb.Page, error) {
	return s.answer(ctx, &Question{OrderEvents, r.OrderId, r.OrderText, r.Instrument, r.Limit, r.Before, r.Clusters})
}

func (s lookupService) answer(ctx context.Context, q *Question) (*feedpb.Page, error) {
	page, err := s.server.answer(ctx, q)
	if err != nil {
		return nil, err
	}
	const eventBytesUsual = 320
	encoded := new(feedpb.Page)
	encoded.ProtoReflect().SetUnknown(feedwire.AppendPage(make([]byte, 0, eventBytesUsual*(len(page.Found)+1)), page)) // see batches.flush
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
	if err != nil {
		httpapi.Refuse(w, err)
		return
	}
	buffer := jsonBuffers.Get().(*[]byte)
	defer jsonBuffers.Put(buffer)
	text := append(feedwire.AppendPageJSON(*buffer, page), '\n')
	*buffer = emptied(text)
	header := w.Header()
	header.Set("Content-Type", "application/json")
	header.Set("Cache-Control", "no-store")
	header.Set("Content-Length", strconv.Itoa(len(text)))
	_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(writeWait)) // if it fails, so does the write
	_, _ = w.Write(text)                                                          // the caller has gone
}

// questionOf refuses unknown, empty and repeated parameters, so that a misspelled one does not change the answer.
func questionOf(l Lookup, rawQuery string) (*Question, error) {
	query, err := url.ParseQuery(rawQuery)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "the query is malformed: %v", err)
	}
	q, id, text := &Question{Lookup: l}, lookups[l].id, lookups[l].text
	for name, given := range query {
		value, isValid := given[0], len(given) == 1 && given[0] != ""
		switch camelCase.Replace(name) {
		case id:
			q.ID, err = strconv.ParseUint(value, 10, 64)
		case text:
			q.Text = value
		case "instrument":
			q.Instrument = value
		case "limit":
			var limit uint64
			limit, err = strconv.ParseUint(value, 10, 32)
			q.Limit = uint32(limit)
		case "before":
			q.Before, isValid = value, len(given) == 1
		case "clusters", "cluster":
			q.Clusters, isValid = append(q.Clusters, strings.Split(strings.Join(given, ","), ",")...), true
		default:
			return nil, status.Errorf(codes.InvalidArgument, "%.40q is no parameter: use %s, %s, instrument, limit, before or clusters", name, id, text)
		}
		if err != nil || !isValid {
			return nil, status.Errorf(codes.InvalidArgument, "%s: %.40q is no valid value", name, strings.Join(given, ","))
		}
	}
	return q, nil
}

// camelCase turns the name of a request's field into that of its parameter.
var camelCase = strings.NewReplacer("_id", "Id", "_text", "Text")
