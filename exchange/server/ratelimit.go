package server

import (
	"fmt"
	"math"
	"time"

	"golang.org/x/time/rate"

	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/record"
)

// rateLimit limits a participant's request rate. Cancels are counted separately, so a participant
// that has sent too many orders can still cancel them.
type rateLimit struct {
	requests                 uint32
	orders, cancels, queries *rate.Limiter
}

// queriesPerOrder is the number of queries allowed per order: gateways query on behalf of their clients.
const queriesPerOrder = 10

// loadRateLimits reloads the rate limits from the exchange.
func (t *backendState) loadRateLimits() {
	t.loading.Lock()
	defer t.loading.Unlock()
	all, before := make(map[record.Symbol]*rateLimit), t.rateLimits.Load()
	for _, r := range t.backend.Router().Restrictions() {
		state := r.ParticipantState()
		n := state.Requests
		if n == 0 {
			continue
		}
		if before != nil && (*before)[state.Participant] != nil && (*before)[state.Participant].requests == n {
			all[state.Participant] = (*before)[state.Participant]
			continue
		}
		each := func(n uint32) *rate.Limiter { return rate.NewLimiter(rate.Limit(n), int(n)) }
		all[state.Participant] = &rateLimit{n, each(n), each(n), each(min(n, math.MaxUint32/queriesPerOrder) * queriesPerOrder)}
	}
	if len(all) == 0 {
		t.rateLimits.Store(nil)
		return
	}
	t.rateLimits.Store(&all)
}

// checkRate rejects a request that exceeds its participant's rate, and otherwise returns nil. It runs before the
// core, so a flood slows nobody else. A trader's own limit applies, whichever account it names.
func (s *Server) checkRate(who caller, account uint64, cancel bool) *reject {
	t := s.x.Load()
	rateLimits := t.rateLimits.Load()
	if rateLimits == nil {
		return nil
	}
	of, _ := record.MakeSymbol(who.participant)
	if !who.trader {
		of, _ = t.participantOf(account)
	}
	p := (*rateLimits)[of]
	if p == nil {
		return nil
	}
	limiter, what := p.orders, "orders and amends"
	if cancel {
		limiter, what = p.cancels, "cancels"
	}
	// During a takeover, the same request is retried until one exchange accepts it.
	if limiter.Allow() || !t.backend.Router().Takes() {
		return nil
	}
	wait := time.Duration((1 - limiter.Tokens()) / float64(p.requests) * float64(time.Second))
	return &reject{risk.TooManyRequests, fmt.Sprintf(
		"%s may send %d %s a second; the request was not taken, try again in %v", of, p.requests, what, max(wait, 0).Truncate(time.Millisecond)+time.Millisecond)}
}

// checkQueryRate returns an error if a trader's query exceeds its participant's rate limit.
func (s *Server) checkQueryRate(who caller) error {
	rateLimits := s.x.Load().rateLimits.Load()
	if rateLimits == nil || !who.trader {
		return nil
	}
	of, _ := record.MakeSymbol(who.participant)
	if p := (*rateLimits)[of]; p != nil && !p.queries.Allow() {
		return statusOf(risk.TooManyRequests, fmt.Sprintf("%s may send %d queries a second", of, uint64(p.requests)*queriesPerOrder))
	}
	return nil
}

// rejectOverRate rejects a request that exceeds the rate limit, and otherwise returns nil.
func (e *orderEntry) rejectOverRate(who caller, r *request) *pb.OrderResponse {
	bad := e.checkRate(who, r.account, r.name == "cancel")
	if bad == nil {
		return nil
	}
	res := core.Result{Reason: bad.why}
	switch in := r.in.(type) {
	case *pb.SubmitRequest:
		res.ClientOrderID, _, _ = clientID(in.ClientOrderId, in.ClientOrderText)
	case interface{ GetOrderId() uint64 }:
		res.OrderID = in.GetOrderId()
	}
	out := e.response(r.instrument, &res, bad)
	e.metrics.Answered(r.name, out, 0)
	return out
}
