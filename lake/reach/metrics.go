package reach

import (
	"log/slog"
	"net"
	"net/http"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/cobra"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/internal/system/socket"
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
	cmd.Flags().StringVar(&m.listen, "metrics-listen", "", "`host:port` or unix:PATH to serve Prometheus metrics on, at /metrics, and /healthz and /readyz (default: none)")
}

// Serve serves all metrics if the flag is set. The caller must call stop.
func (m *Metrics) Serve(log *slog.Logger) (stop func(), err error) {
	if m.listen == "" {
		return func() {}, nil
	}
	l, err := m.listener()
	if err != nil {
		return nil, err
	}
	h := program.Probes{Metrics: program.Handler(m.Registry), Ready: m.Ready}.Serve(l, log)
	return func() { _ = h.Close() }, nil
}

func (m *Metrics) listener() (net.Listener, error) {
	if path, isSocket := socket.PathOf(m.listen); isSocket {
		return path.Listen()
	}
	return program.Listen("metrics-listen", m.listen)
}
