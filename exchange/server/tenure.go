package server

import (
	"fmt"
	"sync"
	"sync/atomic"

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

// tenure is the time during which the server has one backend.
type tenure struct {
	backend Backend
	active  bool          // it takes requests; else it answers queries only
	over    chan struct{} // closed when the next tenure begins
	money   order.Set     // of which only the currency counts

	// Constant for one backend. The next may have different accounts and listings, if this one's
	// records were lost.
	terms        sync.Map // record.Symbol → *order.Instrument, of which only the tick counts
	participants sync.Map // account → record.Symbol, for accounts that traders asked about, and all while paces are set

	paces    atomic.Pointer[map[record.Symbol]*pace] // nil if no participant's requests are limited
	learning sync.Mutex                              // held while paces change
}

// current is the Backend of the current tenure.
type current struct{ atomic.Pointer[tenure] }

func (c *current) Router() *router.Router               { return c.Load().backend.Router() }
func (c *current) Fanout() *gateway.Fanout              { return c.Load().backend.Fanout() }
func (c *current) OnDurable(g uint64, done func(error)) { c.Load().backend.OnDurable(g, done) }
func (c *current) State() (core.State, error)           { return c.Load().backend.State() }
func (c *current) Stats() exchange.Stats                { return c.Load().backend.Stats() }
func (c *current) Config() exchange.Config              { return c.Load().backend.Config() }
func (c *current) Collector() prometheus.Collector      { return c.Load().backend.Collector() }

// Start opens the server to calls for x, which must accept orders, and adds its metrics. If it
// had another backend before, all streams of that end.
func (s *Server) Start(x Backend) error {
	t := &tenure{backend: x, active: true, over: make(chan struct{})}
	t.learnPaces()
	if err := s.begin(t); err != nil {
		return err
	}
	s.metrics.Started.Set(1)
	s.tell(grpc_health_v1.HealthCheckResponse_SERVING)
	s.health.SetServingStatus(ActiveService, grpc_health_v1.HealthCheckResponse_SERVING)
	return nil
}

// StandBy opens the server to queries about x, which follows the exchange that takes requests.
func (s *Server) StandBy(x Backend) error {
	if err := s.begin(&tenure{backend: x, over: make(chan struct{})}); err != nil {
		return err
	}
	s.metrics.Started.Set(1)
	s.tell(grpc_health_v1.HealthCheckResponse_SERVING)
	s.health.SetServingStatus(ActiveService, grpc_health_v1.HealthCheckResponse_NOT_SERVING)
	return nil
}

// ActiveService is the health service name that only the active exchange serves.
const ActiveService = "active"

func (s *Server) begin(next *tenure) error {
	before := s.x.Load()
	if before == nil {
		if err := s.registry.Register(metrics.Exchange{Stats: s.x.Stats, Waits: s.durableWaits.Load, Subscribers: s.subscribers.Load}); err != nil {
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

// present answers a query. If the answer has to be current, it only counts if no other exchange
// can have taken requests by then; else the query is refused, so that the other one gets it.
func present[T any](s *Server, current bool, query func() (T, error)) (T, error) {
	before := s.x.Load()
	out, err := query()
	if current && (!before.active || s.x.Load() != before || !before.backend.Router().Takes()) {
		var none T
		return none, refusal(risk.Unavailable, "")
	}
	return out, err
}
