package reach

import (
	"log/slog"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

// Metrics holds a program's metrics and the flag for the address where they are served.
type Metrics struct {
	*prometheus.Registry // set by Bind, with the metrics of the process
	// Ready, if set, answers /readyz.
	Ready  http.Handler
	listen string
}

// Bind adds the flag to a command.
func (m *Metrics) Bind(cmd *cobra.Command) {
	m.Registry = program.Registry()
	cmd.Flags().StringVar(&m.listen, "metrics-listen", "", "`host:port` to serve Prometheus metrics on, at /metrics, and /healthz and /readyz (default: none)")
}

// Serve serves all metrics if the flag is set. The caller must call stop.
func (m *Metrics) Serve(log *slog.Logger) (stop func(), err error) {
	if m.listen == "" {
		return func() {}, nil
	}
	l, err := program.Listen("metrics-listen", m.listen)
	if err != nil {
		return nil, err
	}
	h := program.Probes{Metrics: program.Handler(m.Registry), Ready: m.Ready}.Serve(l, log)
	return func() { _ = h.Close() }, nil
}
