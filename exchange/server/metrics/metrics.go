// Package metrics defines the metrics of the exchange's server.
package metrics

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/countinghouse/countinghouse/exchange"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/identity"
)

// Server holds the metrics that a server updates itself. It is safe for concurrent use.
type Server struct {
	requests *prometheus.CounterVec
	latency  *prometheus.HistogramVec
	durables prometheus.Histogram
	Sessions prometheus.Gauge // order entry sessions that are open
	Started  prometheus.Gauge // 1 when the exchange takes calls

	forbidden *prometheus.CounterVec
	accepted  atomic.Pointer[[]series]
}

// NewServer returns the metrics. Register exposes them.
func NewServer() *Server {
	m := &Server{
		requests: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "countinghouse_exchange_requests_total",
			Help: "Orders, cancels and amends by result: the order's state, or the reason for the rejection.",
		}, []string{"request", "result"}),
		latency: prometheus.NewHistogramVec(prometheus.HistogramOpts{
			Name:    "countinghouse_exchange_request_latency_seconds",
			Help:    "Time from a decoded request to its result, without the wait for durability. A batch is observed once for each kind of result, with its mean.",
			Buckets: prometheus.ExponentialBuckets(250e-9, 2, 20), // 250 ns to 131 ms
		}, []string{"request"}),
		durables: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name:    "countinghouse_exchange_durable_wait_seconds",
			Help:    "Time that durable requests waited for a quorum after they were executed. Those of one batch are observed once.",
			Buckets: prometheus.ExponentialBuckets(100e-6, 2, 18), // 100 µs to 13 s
		}),
		Sessions: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "countinghouse_exchange_sessions", Help: "Order entry sessions that are open.",
		}),
		forbidden: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "countinghouse_exchange_calls_forbidden_total",
			Help: "Calls rejected because the caller's role does not allow them.",
		}, []string{"method", "role"}),
		Started: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "countinghouse_exchange_started", Help: "1 once the recovery has finished, 0 before.",
		}),
	}
	m.accepted.Store(new([]series))
	return m
}

// Forbid counts a call that its caller's role does not allow.
func (m *Server) Forbid(method string, role identity.Role) {
	m.forbidden.WithLabelValues(method, string(role)).Inc()
}

var results = map[pb.OrderState]string{
	pb.OrderState_ORDER_STATE_RESTING: "resting", pb.OrderState_ORDER_STATE_PARTLY_FILLED: "partly-filled",
	pb.OrderState_ORDER_STATE_FILLED: "filled", pb.OrderState_ORDER_STATE_CANCELED: "canceled",
	pb.OrderState_ORDER_STATE_WAITING: "waiting",
}

// Answered counts an answer to an order, a cancel or an amend, and how long it took.
func (m *Server) Answered(name string, out *pb.OrderResponse, took time.Duration) {
	m.count(tallied{name, out.State, out.RejectReason, 1}, took)
}

func (m *Server) count(t tallied, took time.Duration) {
	result := results[t.state]
	if result == "" {
		m.requests.WithLabelValues(t.name, t.reason).Add(float64(t.answers))
		m.latency.WithLabelValues(t.name).Observe(took.Seconds())
		return
	}
	s := m.seriesOf(t.name, result)
	s.requests.Add(float64(t.answers))
	s.latency.Observe(took.Seconds())
}

// Tally counts the answers to requests that run one after the other. It belongs to one goroutine.
type Tally struct {
	began   time.Time
	kinds   []tallied
	answers int
}

type tallied struct {
	name    string
	state   pb.OrderState
	reason  string
	answers int
}

// Begin is called before each request.
func (t *Tally) Begin() {
	if t.answers == 0 {
		t.began = time.Now()
	}
}

// Add counts an answer.
func (t *Tally) Add(name string, out *pb.OrderResponse) {
	t.answers++
	for i := range t.kinds {
		if k := &t.kinds[i]; k.state == out.State && k.name == name && k.reason == out.RejectReason {
			k.answers++
			return
		}
	}
	t.kinds = append(t.kinds, tallied{name, out.State, out.RejectReason, 1})
}

// Count adds a tally to the metrics, and empties it. Its mean time is observed once for each kind of answer.
func (m *Server) Count(t *Tally) {
	if t.answers == 0 {
		return
	}
	mean := time.Since(t.began) / time.Duration(t.answers)
	for _, k := range t.kinds {
		m.count(k, mean)
	}
	t.kinds, t.answers = t.kinds[:0], 0
}

// series are the metrics of accepted requests with one name and result.
type series struct {
	name, result string
	requests     prometheus.Counter
	latency      prometheus.Observer
}

// seriesOf searches a short list, which is faster than the lookup by labels.
func (m *Server) seriesOf(name, result string) *series {
	known := *m.accepted.Load()
	for i := range known {
		if s := &known[i]; s.name == name && s.result == result {
			return s
		}
	}
	more := append(slices.Clip(known), series{name, result, m.requests.WithLabelValues(name, result), m.latency.WithLabelValues(name)})
	m.accepted.Store(&more) // if this drops another goroutine's entry, the next request adds it again
	return &more[len(known)]
}

// CanceledAll counts a successful mass cancel.
func (m *Server) CanceledAll(name string, took time.Duration) {
	m.Called(name, results[pb.OrderState_ORDER_STATE_CANCELED], took)
}

// Called counts a request by its result, and how long it took.
func (m *Server) Called(name, result string, took time.Duration) {
	m.requests.WithLabelValues(name, result).Inc()
	m.latency.WithLabelValues(name).Observe(took.Seconds())
}

// Durable counts a wait for durability.
func (m *Server) Durable(took time.Duration) { m.durables.Observe(took.Seconds()) }

// Exchange reads its metrics from an exchange on every scrape.
type Exchange struct {
	Stats       func() exchange.Stats
	Waits       func() int64 // requests that wait for durability
	Subscribers func() int64 // streams of market data that are open
}

func desc(name, help string) *prometheus.Desc {
	return prometheus.NewDesc("countinghouse_exchange_"+name, help, nil, nil)
}

var (
	ordersDesc       = desc("orders_accepted_total", "Orders accepted since the cluster's first start.")
	tradesDesc       = desc("trades_total", "Trades since the cluster's first start.")
	publishedDesc    = desc("published_records", "Global sequence number of the last record.")
	droppedDesc      = desc("dropped_records_total", "Records lost under the policy drop.")
	replayDesc       = desc("unsaved_records", "Records since the newest checkpoint, which the next start replays.")
	ageDesc          = desc("checkpoint_age_seconds", "Age of the last record in the newest checkpoint; 0 before the first.")
	unverifiedDesc   = desc("unverified_records", "Records since the newest checkpoint that a replay has confirmed.")
	upkeepDesc       = desc("upkeep_failures_total", "Checkpoints that could not be written or verified, and trims of the journal that failed.")
	mismatchesDesc   = desc("checkpoint_mismatches_total", "Checkpoints that differ from a replay of their records.")
	clockDesc        = desc("clock_offset_seconds", "Exchange time minus system time: positive after the system clock went back, negative after it jumped ahead.")
	backlogDesc      = desc("backlog_refused_total", "Requests refused because the outbox had no room.")
	outboxFreeDesc   = desc("outbox_free_records", "Records that fit before the outbox's quota is used up.")
	outboxUsedDesc   = desc("outbox_used_bytes", "Size of the outbox's files.")
	outboxFilesDesc  = desc("outbox_segments", "Number of the outbox's segment files.")
	quotaRefusedDesc = desc("outbox_quota_refused_total", "Reservations refused because of the quota.")
	roomRefusedDesc  = desc("outbox_not_ready_refused_total", "Reservations refused because the next file was not ready.")
	accountsDesc     = desc("accounts", "Accounts that are open.")
	stoppedDesc      = desc("stopped_accounts", "Accounts that may send no orders, or only closing ones.")
	instrumentsDesc  = desc("instruments", "Instruments that are listed.")
	faultyFileDesc   = desc("instrument_file_faulty", "1 while the instrument file cannot be used as it is; the log says why.")
	missedDesc       = desc("settlement_missed", "1 while the calendars have begun a trading day although an earlier one is not settled.")
	liveOrdersDesc   = desc("live_orders", "Orders that rest in all books.")
	waitingDesc      = desc("waiting_orders", "Orders that wait for their trigger prices, in all instruments.")
	waitsDesc        = desc("durable_waits", "Requests that wait for durability.")
	subscribersDesc  = desc("subscriptions", "Books and Executions streams that are open.")
)

// Describe implements prometheus.Collector.
func (x Exchange) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		ordersDesc, tradesDesc, publishedDesc, droppedDesc, backlogDesc, outboxFreeDesc, outboxUsedDesc,
		outboxFilesDesc, quotaRefusedDesc, roomRefusedDesc, waitsDesc, subscribersDesc,
		accountsDesc, stoppedDesc, instrumentsDesc, faultyFileDesc, missedDesc, liveOrdersDesc, waitingDesc, replayDesc, ageDesc, unverifiedDesc, mismatchesDesc, upkeepDesc, clockDesc,
	} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (x Exchange) Collect(ch chan<- prometheus.Metric) {
	st, faulty, missed := x.Stats(), 0.0, 0.0
	if st.SettlementMissed {
		missed = 1
	}
	if st.FaultyFile {
		faulty = 1
	}
	for _, m := range []struct {
		d *prometheus.Desc
		t prometheus.ValueType
		v float64
	}{
		{ordersDesc, prometheus.CounterValue, float64(st.Core.Orders)},
		{tradesDesc, prometheus.CounterValue, float64(st.Core.Trades)},
		{publishedDesc, prometheus.GaugeValue, float64(st.Outbox.Published)},
		{droppedDesc, prometheus.CounterValue, float64(st.Core.Gateway.Dropped)},
		{backlogDesc, prometheus.CounterValue, float64(st.Core.Gateway.Refused)},
		{outboxFreeDesc, prometheus.GaugeValue, float64(st.Outbox.FreeRecords)},
		{outboxUsedDesc, prometheus.GaugeValue, float64(st.Outbox.SegmentBytes)},
		{outboxFilesDesc, prometheus.GaugeValue, float64(st.Outbox.Segments)},
		{quotaRefusedDesc, prometheus.CounterValue, float64(st.Outbox.RefusedQuota)},
		{roomRefusedDesc, prometheus.CounterValue, float64(st.Outbox.RefusedRoom)},
		{accountsDesc, prometheus.GaugeValue, float64(st.Core.Accounts)},
		{stoppedDesc, prometheus.GaugeValue, float64(st.Core.Stopped)},
		{instrumentsDesc, prometheus.GaugeValue, float64(st.Core.Instruments)},
		{faultyFileDesc, prometheus.GaugeValue, faulty},
		{missedDesc, prometheus.GaugeValue, missed},
		{liveOrdersDesc, prometheus.GaugeValue, float64(st.Core.LiveOrders)},
		{waitingDesc, prometheus.GaugeValue, float64(st.Core.Waiting)},
		{replayDesc, prometheus.GaugeValue, float64(st.Outbox.Published - min(st.Outbox.Published, st.Checkpoint.Newest))},
		{ageDesc, prometheus.GaugeValue, CheckpointAge(&st)},
		{unverifiedDesc, prometheus.GaugeValue, float64(st.Outbox.Published - min(st.Outbox.Published, st.Checkpoint.Verified))},
		{upkeepDesc, prometheus.CounterValue, float64(st.Checkpoint.Failures)},
		{mismatchesDesc, prometheus.CounterValue, float64(st.Checkpoint.Mismatches)},
		{clockDesc, prometheus.GaugeValue, st.ClockOffset.Seconds()},
		{waitsDesc, prometheus.GaugeValue, float64(x.Waits())},
		{subscribersDesc, prometheus.GaugeValue, float64(x.Subscribers())},
	} {
		ch <- prometheus.MustNewConstMetric(m.d, m.t, m.v)
	}
}

// CheckpointAge returns the age of the newest checkpoint's last record in seconds, 0 if there is none.
func CheckpointAge(st *exchange.Stats) float64 {
	if st.Checkpoint.Time == 0 {
		return 0
	}
	return time.Since(time.Unix(0, st.Checkpoint.Time)).Seconds()
}

// Register returns a registry with the metrics of the server, the Go runtime and the process.
func (m *Server) Register() *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(m.requests, m.latency, m.durables, m.Sessions, m.Started, m.forbidden,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return registry
}
