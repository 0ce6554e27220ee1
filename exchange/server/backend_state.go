package server

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc/health/grpc_health_v1"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/core"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/risk"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/exchange/server/metrics"
	"github.com/countinghouse/countinghouse/exchange/server/quota"
	"github.com/countinghouse/countinghouse/record"
)

// queries are the methods that a standby answers, too.
var queries = map[string]bool{
	pb.OrderEntry_LiveOrders_FullMethodName:  true,
	pb.OrderEntry_OrderStatus_FullMethodName: true,
	pb.MarketData_Instruments_FullMethodName: true,
	pb.MarketData_Book_FullMethodName:        true,
	pb.Accounts_Account_FullMethodName:       true,
	pb.Accounts_CloseOuts_FullMethodName:     true,

	pb.Participants_Restrictions_FullMethodName: true,
	pb.Control_State_FullMethodName:             true,
	pb.Control_Role_FullMethodName:              true,
}

// backendState is the server's state while it has one backend.
type backendState struct {
	backend Backend
	active  bool          // it accepts requests, not only queries
	over    chan struct{} // closed when the backend is replaced
	money   order.Set     // only the currency is used

	// Caches, valid for one backend. The next may have different accounts and listings, if this one's records were
	// lost.
	terms        sync.Map // record.Symbol → *order.Instrument; only the tick is used
	participants sync.Map // account → owner, for open accounts that were looked up

	rateLimits atomic.Pointer[map[record.Symbol]*quota.Rate] // nil if no participant's requests are limited
	loading    sync.Mutex                                    // held while rateLimits change
}

// current forwards to the current Backend.
type current struct{ atomic.Pointer[backendState] }

func (c *current) Router() *router.Router               { return c.Load().backend.Router() }
func (c *current) Fanout() *gateway.Fanout              { return c.Load().backend.Fanout() }
func (c *current) OnDurable(g uint64, done func(error)) { c.Load().backend.OnDurable(g, done) }
func (c *current) State() (core.State, error)           { return c.Load().backend.State() }
func (c *current) Stats() exchange.Stats                { return c.Load().backend.Stats() }
func (c *current) Config() exchange.Config              { return c.Load().backend.Config() }
func (c *current) Collector() prometheus.Collector      { return c.Load().backend.Collector() }

// Start makes the server accept calls for the active exchange x, and adds its metrics. All streams of the previous
// backend end.
func (s *Server) Start(x Backend) error {
	t := &backendState{backend: x, active: true, over: make(chan struct{})}
	t.loadRateLimits()
	if err := s.begin(t); err != nil {
		return err
	}
	s.metrics.Started.Set(1)
	s.setHealth(grpc_health_v1.HealthCheckResponse_SERVING)
	s.health.SetServingStatus(ActiveService, grpc_health_v1.HealthCheckResponse_SERVING)
	return nil
}

// StandBy makes the server answer queries from the standby x.
func (s *Server) StandBy(x Backend) error {
	if err := s.begin(&backendState{backend: x, over: make(chan struct{})}); err != nil {
		return err
	}
	s.metrics.Started.Set(1)
	s.setHealth(grpc_health_v1.HealthCheckResponse_SERVING)
	s.health.SetServingStatus(ActiveService, grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	return nil
}

// ActiveService is the health service name that only the active exchange serves.
const ActiveService = "active"

func (s *Server) begin(next *backendState) error {
	before := s.x.Load()
	if before == nil {
		if err := s.registry.Register(metrics.Exchange{Stats: s.x.Stats, Waits: s.durableWaits.Load, Subscribers: s.subscribers.Used}); err != nil {
			return fmt.Errorf("exchange server: %w", err)
		}
	} else {
		s.registry.Unregister(before.backend.Collector())
	}
	next.money = next.backend.Config().Instruments
	s.x.Store(next)
	if before != nil {
		close(before.over)
	}
	if err := s.registry.Register(next.backend.Collector()); err != nil {
		return fmt.Errorf("exchange server: %w", err)
	}
	return nil
}

// silenceMax is how long a paired standby answers queries without hearing from the shards. An idle one hears every 2 s.
const silenceMax = 5 * time.Second

// answerQuery answers a query. If current is set, or a standby has lost touch with the shards, the answer counts only if this
// exchange was active throughout. Otherwise the query fails with Unavailable, and is forwarded to the other exchange.
func answerQuery[T any](s *Server, current bool, query func() (T, error)) (T, error) {
	before := s.x.Load()
	if standby, is := before.backend.(interface{ Silence() time.Duration }); is && s.options.Partner != nil {
		current = current || standby.Silence() > silenceMax
	}
	out, err := query()
	if current && (!before.active || s.x.Load() != before || !before.backend.Router().Takes()) {
		var none T
		return none, statusOf(risk.Unavailable, "")
	}
	return out, err
}
