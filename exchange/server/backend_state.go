package server

import (
	"fmt"
	"math/rand/v2"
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
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/exchange/server/metrics"
	"github.com/countinghouse/countinghouse/exchange/server/quota"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/lease"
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
	lease   *lease.Lease  // of an active exchange in a pair
	over    chan struct{} // closed when the backend is replaced
	money   order.Set     // only the currency is used
	epoch   uint32        // see pb.OrderResponse; 0 unless it is active

	answered atomic.Uint64 // see Server.Answered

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
	t := &backendState{backend: x, active: true, lease: x.Config().Lease, over: make(chan struct{}), epoch: max(rand.Uint32(), 1)}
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

// Withdraw reports through the health service that the backend has ended, until the next Start or StandBy.
func (s *Server) Withdraw() {
	s.setHealth(grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	s.health.SetServingStatus(ActiveService, grpc_health_v1.HealthCheckResponse_NOT_SERVING)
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

const (
	// storageSilenceMax is the silence after which storage counts as down. An idle standby hears from it every 2 s.
	storageSilenceMax = 3 * time.Second
	// ageMax is how old the state of a standby or read replica may be for it to answer queries.
	ageMax = 5 * time.Second
)

// silence returns the time since storage last answered a standby; 0 for an active exchange.
func (t *backendState) silence() time.Duration {
	if standby, is := t.backend.(interface{ Silence() time.Duration }); is {
		return standby.Silence()
	}
	return 0
}

// stale reports whether a standby has lost touch with storage, or lags far behind it.
func (t *backendState) stale() bool {
	standby, is := t.backend.(interface{ Age() time.Duration })
	return is && standby.Age() > ageMax || t.silence() > ageMax
}

// answerQuery answers a query. If current is set, the answer counts only if this exchange was active throughout.
// Otherwise the query fails with Unavailable, and is forwarded to the other exchange.
func answerQuery[T any](s *Server, current bool, query func() (T, error)) (T, error) {
	before := s.x.Load()
	out, err := query()
	if current && (!before.active || s.x.Load() != before || !before.backend.Router().Takes()) {
		var none T
		return none, s.unavailable()
	}
	return out, err
}
