package web

import (
	"net/http"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/gateways/internal/certmetrics"
	"github.com/countinghouse/countinghouse/internal/cli/program"
)

type metrics struct {
	registry *prometheus.Registry
	requests prometheus.Counter
	refused  *prometheus.CounterVec
	seconds  prometheus.Histogram
}

// rejectReasons are the reasons for which a gateway turns clients away.
var rejectReasons = []string{"body", "certificate", "connection", "flood", "origin", "watchers"}

func newMetrics(s *Server) metrics {
	m := metrics{
		registry: program.Registry(),
		requests: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "countinghouse_gateway_requests_total", Help: "Requests that were admitted.",
		}),
		refused: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "countinghouse_gateway_refused_total", Help: "Connections and requests that were turned away, by reason.",
		}, []string{"reason"}),
		seconds: prometheus.NewHistogram(prometheus.HistogramOpts{
			Name: "countinghouse_gateway_call_seconds", Help: "Duration of unary calls, including the time in the exchange.", Buckets: prometheus.ExponentialBuckets(0.0001, 2, 18),
		}),
	}
	for _, reason := range rejectReasons {
		m.refused.WithLabelValues(reason)
	}
	m.registry.MustRegister(m.requests, m.refused, m.seconds,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_connections", Help: "Open connections.",
		}, func() float64 { return float64(s.connections.open()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_websockets", Help: "Open WebSocket connections of futures clients.",
		}, func() float64 { return float64(s.futures.Sockets()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_bot_accounts", Help: "Accounts of futures clients whose orders are followed.",
		}, func() float64 {
			accounts, _ := s.futures.Followed()
			return float64(accounts)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_bot_streams", Help: "Different streams of market data that futures clients follow.",
		}, func() float64 {
			_, streams := s.futures.Followed()
			return float64(streams)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_tapes", Help: "Instruments whose trades are followed, for pages and futures clients.",
		}, func() float64 { return float64(s.options.Tapes.Len()) }),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_pages", Help: "Open pages that get live updates.",
		}, func() float64 {
			if s.options.Watch == nil {
				return 0
			}
			return float64(s.options.Watch.Watchers())
		}),
	)
	m.registry.MustRegister(s.options.Collectors...)
	if s.options.Access.TLS != nil {
		m.registry.MustRegister(s.options.Access.TLS)
	}
	if host := s.options.Access.Host; host != nil {
		m.registry.MustRegister(certmetrics.Named("host", host.expiry()))
	}
	return m
}

// Metrics returns the handler of the server's metrics.
func (s *Server) Metrics() http.Handler { return program.Handler(s.metrics.registry) }
