package session

import (
	"strconv"
	"testing"

	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

func TestARestingOrderKeepsItsRouteAtTheBound(t *testing.T) {
	var s Session
	for i := range routesMax + 1 {
		s.KeepRoute("request", wire.Body("128=FUND\x01"))
		s.Route(strconv.Itoa(i), "request", i > 0)
	}
	if got := s.Route("0", "", false); len(s.routes) > routesMax || got == nil {
		t.Errorf("%d routes; the oldest order has %q", len(s.routes), got)
	}
}
