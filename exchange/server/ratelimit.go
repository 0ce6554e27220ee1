package server

import (
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/server/quota"
	"github.com/countinghouse/countinghouse/record"
)

// loadRateLimits reloads the rate limits from the exchange.
func (t *backendState) loadRateLimits() {
	t.loading.Lock()
	defer t.loading.Unlock()
	all, before := make(map[record.Symbol]*quota.Rate), t.rateLimits.Load()
	for _, r := range t.backend.Router().Restrictions() {
		state := r.ParticipantState()
		n := state.Requests
		if n == 0 {
			continue
		}
		if before != nil && (*before)[state.Participant] != nil && (*before)[state.Participant].Requests == n {
			all[state.Participant] = (*before)[state.Participant]
			continue
		}
		all[state.Participant] = quota.NewRate(n)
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
	limiter, what := p.Orders, "orders and amends"
	if cancel {
		limiter, what = p.Cancels, "cancels"
	}
	// During a takeover, the same request is retried until one exchange accepts it.
	if limiter.Allow() || !t.backend.Router().Takes() {
		return nil
	}
	wait := time.Duration((1 - limiter.Tokens()) / float64(p.Requests) * float64(time.Second))
	return &reject{risk.TooManyRequests, fmt.Sprintf(
		"%s may send %d %s a second; the request was not taken, try again in %v", of, p.Requests, what, max(wait, 0).Truncate(time.Millisecond)+time.Millisecond)}
}

// checkQueryRate returns an error if a trader's query exceeds its participant's rate limit.
func (s *Server) checkQueryRate(who caller) error {
	rateLimits := s.x.Load().rateLimits.Load()
	if rateLimits == nil || !who.trader {
		return nil
	}
	of, _ := record.MakeSymbol(who.participant)
	if p := (*rateLimits)[of]; p != nil && !p.Queries.Allow() {
		return statusOf(risk.TooManyRequests, fmt.Sprintf("%s may send %d queries a second", of, uint64(p.Requests)*quota.QueriesPerOrder))
	}
	return nil
}
