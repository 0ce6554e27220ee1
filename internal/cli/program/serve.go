package program

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"syscall"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
)

// Listen listens on the address given by a flag. Its errors name the flag, and wrap ErrUsage if the address is invalid.
func Listen(flag, address string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return nil, fmt.Errorf("--%s %s: the port is in use: stop the other process or choose another port (%w)", flag, address, err)
	case err != nil:
		return nil, fmt.Errorf("%w: --%s %s: %w", ErrUsage, flag, address, err)
	}
	return l, nil
}

// Handler serves the metrics of a registry.
func Handler(r *prometheus.Registry) http.Handler {
	return promhttp.HandlerFor(r, promhttp.HandlerOpts{Registry: r})
}

const probeHeaderTimeout = 5 * time.Second

// Registry returns a registry with the metrics of the process.
func Registry() *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	return r
}

// Probes are the endpoints that a command serves while it runs.
type Probes struct {
	Metrics      http.Handler // at /metrics; see Handler
	Alive, Ready http.Handler // at /healthz and /readyz; default: always 200
	Stoppable    http.Handler // at /stoppable, if set
}

// Serve serves the probes on l until the server that it returns is closed.
func (p Probes) Serve(l net.Listener, log *slog.Logger) *http.Server {
	ok := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ALIVE") })
	mux := http.NewServeMux()
	mux.Handle("/metrics", p.Metrics)
	if p.Stoppable != nil {
		mux.Handle("/stoppable", p.Stoppable)
	}
	for path, h := range map[string]http.Handler{"/healthz": p.Alive, "/readyz": p.Ready} {
		if h == nil {
			h = ok
		}
		mux.Handle(path, h)
	}
	s := &http.Server{Handler: mux, ReadHeaderTimeout: probeHeaderTimeout}
	go func() {
		if err := s.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			log.Error("metrics are no longer served", "error", err)
		}
	}()
	log.Info("metrics", "url", "http://"+l.Addr().String()+"/metrics")
	return s
}
