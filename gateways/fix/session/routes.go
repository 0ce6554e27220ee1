package session

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/journal"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

// A hub sends messages on behalf of other firms, and needs their names in the answers. These header fields are a route.
// They stand at the start of a message's body, so they are stored and resent with it.

const (
	// routeBytesMax bounds a route, and routesMax the routes of a session. Their product must stay well below fileBytesMax.
	routeBytesMax = 200
	routesMax     = 20_000
)

var opposites = [][2]int{
	{tags.OnBehalfOfCompID, tags.DeliverToCompID}, {tags.OnBehalfOfSubID, tags.DeliverToSubID}, {tags.OnBehalfOfLocation, tags.DeliverToLocation},
}

// RouteBack returns the fields with which the answer to a message begins. Most messages need none.
func RouteBack(m wire.Message) (b wire.Body) {
	for _, pair := range opposites {
		b.Add(pair[1], m.Get(pair[0]))
		b.Add(pair[0], m.Get(pair[1]))
	}
	return b
}

// KeepRoute stores the route for the reports of a request. It returns false if a request of this name has one already.
func (s *Session) KeepRoute(request string, fields wire.Body) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, has := s.routes[request]
	if !has {
		s.setRoute(journal.Route{Of: request, Fields: fields})
	}
	return !has
}

// DropRoute forgets the route of a request that causes no report.
func (s *Session) DropRoute(request string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.setRoute(journal.Route{Of: request})
}

// HasRoutes reports whether Route can return anything.
func (s *Session) HasRoutes() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.routes) > 0
}

// Route returns the route for a report of an order. The order takes over the route of its latest request.
func (s *Session) Route(order, request string, done bool) wire.Body {
	s.mu.Lock()
	defer s.mu.Unlock()
	r, isNew := s.routes[request]
	if !isNew {
		r = s.routes[order]
	}
	if isNew || r.Fields != nil && r.Done != done {
		s.setRoute(journal.Route{Of: order, Fields: r.Fields, Done: done})
	}
	if isNew {
		s.setRoute(journal.Route{Of: request})
	}
	return r.Fields
}

// setRoute stores a route, or removes one without fields. REQUIRES: mu held.
func (s *Session) setRoute(r journal.Route) {
	r.At = time.Now().UnixMilli()
	s.routes = r.Apply(s.routes)
	if s.file.Route(r); len(s.routes) > routesMax {
		s.evictRoutes()
	}
}

// evictRoutes drops a quarter of the routes: first those of finished orders, then the oldest. REQUIRES: mu held.
func (s *Session) evictRoutes() {
	all := slices.SortedFunc(maps.Values(s.routes), func(a, b journal.Route) int {
		switch {
		case a.Done == b.Done:
			return cmp.Compare(a.At, b.At)
		case a.Done:
			return -1
		}
		return 1
	})
	for _, r := range all[:routesMax/4] {
		delete(s.routes, r.Of)
		s.file.Route(journal.Route{Of: r.Of})
	}
}
