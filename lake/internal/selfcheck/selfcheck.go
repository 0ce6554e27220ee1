// Package selfcheck finds out whether an SQL server can answer, by asking it. The server stays ready while a cluster or a
// lake is out of reach, so that clients get the reason, and can do without that cluster.
package selfcheck

import (
	"context"
	"fmt"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/metrics"
	"github.com/countinghouse/countinghouse/lake/query"
)

const (
	// statement needs the shards and the lake of every cluster, and reads few rows.
	statement = "SELECT count(*) FROM terms"
	every     = 30 * time.Second
	timeout   = time.Minute
)

// Checker runs the statement. It is safe for concurrent use.
type Checker struct {
	engine  *query.Engine
	turn    chan struct{} // holds a token during a check: the probes' port asks for no login
	metrics *metrics.Set
	failing prometheus.Gauge
}

// New returns a checker of an engine.
func New(e *query.Engine) *Checker {
	m := metrics.New("sql")
	return &Checker{
		engine: e, turn: make(chan struct{}, 1), metrics: m,
		failing: m.Gauge("failing", "1 while the server's own query over all clusters fails. It runs every 30 s."),
	}
}

// Collector returns the checker's metric.
func (c *Checker) Collector() prometheus.Collector { return c.metrics }

// Run keeps the metric up to date until ctx ends.
func (c *Checker) Run(ctx context.Context) {
	for sleep.For(ctx, every) {
		if c.check(ctx) == nil {
			c.failing.Set(0)
		} else {
			c.failing.Set(1)
		}
	}
}

// ServeHTTP answers /readyz. With ?service=clusters it runs the statement, and answers with its error.
func (c *Checker) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Get("service") == "clusters" {
		if err := c.check(r.Context()); err != nil {
			http.Error(w, "queries fail: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
	}
	fmt.Fprintln(w, "ALIVE")
}

func (c *Checker) check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case c.turn <- struct{}{}:
		defer func() { <-c.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	conn, err := c.engine.Connect()
	if err != nil {
		return err
	}
	defer conn.Close()
	prepared, err := conn.Prepare(ctx, statement, nil)
	if err != nil {
		return err
	}
	result, err := conn.Run(ctx, prepared, nil)
	if err != nil {
		return err
	}
	result.Close()
	return nil
}
