package fix

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/gateways/fix/session"
)

type metrics struct {
	refused *prometheus.CounterVec
	all     []prometheus.Collector
}

func newMetrics(s *Server) metrics {
	m := metrics{refused: prometheus.NewCounterVec(prometheus.CounterOpts{
		Name: "countinghouse_gateway_fix_refused_total", Help: "FIX clients that were turned away or logged out, and messages beyond the rate, by reason.",
	}, []string{"reason"})}
	for _, reason := range append([]string{"flood"}, session.RejectReasons...) {
		m.refused.WithLabelValues(reason)
	}
	m.all = []prometheus.Collector{
		m.refused,
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_fix_sessions", Help: "Known FIX sessions, including disconnected ones.",
		}, func() float64 {
			known, _ := s.sessions.Sessions()
			return float64(known)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_fix_clients", Help: "FIX clients that are connected.",
		}, func() float64 {
			_, connected := s.sessions.Sessions()
			return float64(connected)
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "countinghouse_gateway_fix_received_total", Help: "Messages received from FIX clients.",
		}, func() float64 {
			received, _ := s.sessions.Messages()
			return float64(received)
		}),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "countinghouse_gateway_fix_sent_total", Help: "Messages that were sent to FIX clients.",
		}, func() float64 {
			_, sent := s.sessions.Messages()
			return float64(sent)
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_fix_accounts", Help: "Accounts whose orders are followed for FIX clients.",
		}, func() float64 {
			s.records.mu.RLock()
			defer s.records.mu.RUnlock()
			return float64(len(s.records.accounts))
		}),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "countinghouse_gateway_fix_books", Help: "Books that are followed for FIX clients.",
		}, func() float64 { return float64(s.books.Len()) }),
	}
	return m
}

// Collectors returns the server's metrics.
func (s *Server) Collectors() []prometheus.Collector { return s.metrics.all }
