package path

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/exchange/resend"
	"github.com/countinghouse/countinghouse/up/localcluster"
)

// usage is what a system has used so far, by the name of a further figure.
type usage struct {
	costs  map[string]float64 // are reported for one order
	counts map[string]float64
}

func (c *connection) usage() (u usage, err error) {
	var own runtime.MemStats
	runtime.ReadMemStats(&own)
	u.costs = map[string]float64{"client" + results.Allocations: float64(own.Mallocs)}
	roles := map[int]string{os.Getpid(): "client"}
	maps.Copy(roles, c.roles)
	for pid, role := range roles {
		if err := u.add(role, pid, c.metrics[pid]); err != nil {
			return u, fmt.Errorf("%s: %w", role, err)
		}
	}
	if c.counters != nil {
		u.counts, err = c.counters()
	}
	return u, err
}

// add adds a process's costs to those of its role. Allocations are known only if it has an address for metrics.
func (u usage) add(role string, pid int, metrics string) error {
	used, timeErr := measure.ProcessorTime(pid)
	calls, callsErr := os.ReadFile(fmt.Sprintf("/proc/%d/io", pid))
	u.costs[role+measure.PerOrder] += float64(used.Microseconds())
	u.costs[role+results.Writes] += valuesOf(string(calls))["syscw:"]
	if err := errors.Join(timeErr, callsErr); err != nil || metrics == "" {
		return err
	}
	values, err := readMetrics(context.Background(), metrics)
	u.costs[role+results.Allocations] += values["go_memstats_mallocs_total"]
	return err
}

// readMetrics returns the sum of each metric. It waits for a process that is still starting.
func readMetrics(ctx context.Context, address string) (map[string]float64, error) {
	var page string
	err := resend.Loop{Until: time.Now().Add(trialMax), Again: resend.Always}.Do(ctx, func(ctx context.Context) (err error) {
		page, err = get(ctx, address, "/metrics")
		return err
	})
	return valuesOf(page), err
}

// valuesOf adds up the lines that have a name, perhaps labels, and a number.
func valuesOf(page string) map[string]float64 {
	values := map[string]float64{}
	for line := range strings.SplitSeq(page, "\n") {
		series, value, _ := strings.Cut(line, " ")
		name, _, _ := strings.Cut(series, "{")
		if n, err := strconv.ParseFloat(value, 64); err == nil {
			values[name] += n
		}
	}
	return values
}

// metricsFlag returns the flag that gives a process an address for metrics.
func (v *venue) metricsFlag(name string) (string, error) {
	free, err := v.ports.Free(1)
	if err != nil {
		return "", err
	}
	v.metrics[name] = free[0]
	return "--metrics-listen=" + free[0], nil
}

func (v *venue) metricsByProcess() map[int]string {
	addresses := map[int]string{}
	for _, m := range v.Members() {
		addresses[v.PID(m.ID)] = v.metrics[m.ID]
	}
	for i := range v.Conns {
		addresses[v.Exchanges.PID(i)] = v.metrics[localcluster.ExchangeID(i)]
	}
	for name, p := range v.helpers {
		addresses[p.Pid] = v.metrics[name]
	}
	return addresses
}
