package localcluster

import (
	"fmt"
	"slices"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/ports"
)

// Exchanges is an active/standby pair of exchange processes, or a single exchange.
type Exchanges struct {
	Addresses [2]string // for clients; the second one is empty for a single exchange
	processes []*process
	ports     ports.Set
}

// exchangeStopGrace is how long an exchange may take to hand over or to deliver its records.
const exchangeStopGrace = 15 * time.Second

// ExchangeID returns the name of the i-th exchange, as passed to Options.Front.
func ExchangeID(i int) string { return fmt.Sprintf("exchange-%d", i+1) }

// StartExchanges runs command twice, with the shard map file, one outbox directory each, and the extra flags args. If
// the second outbox is "", it starts a single exchange. The logs go to the cluster's directory.
func (c *Cluster) StartExchanges(command []string, shardMap string, outboxes [2]string, args ...string) (*Exchanges, error) {
	e := &Exchanges{processes: make([]*process, 2)}
	if outboxes[1] == "" {
		e.processes = e.processes[:1]
	}
	listen, err := e.ports.Free(len(e.processes))
	if err != nil {
		return nil, err
	}
	own := [2][]string{}
	for i, address := range listen {
		e.Addresses[i] = address
		if c.options.Front == nil {
			continue
		}
		if e.Addresses[i], own[i], err = c.options.Front(ExchangeID(i), address); err != nil {
			e.ports.Release()
			return nil, err
		}
	}
	for i, address := range listen {
		argv := append(slices.Clone(command), "--shards", shardMap, "--outbox", outboxes[i], "--listen", address)
		if len(listen) == 2 {
			argv = append(argv, "--partner", e.Addresses[1-i])
		}
		argv = append(append(argv, own[i]...), args...)
		e.processes[i] = &process{id: ExchangeID(i), address: address, argv: argv, logFile: logName(c.options.Dir, ExchangeID(i))}
	}
	for i := range e.processes {
		if err := e.Start(i); err != nil {
			e.Stop()
			return nil, err
		}
	}
	return e, nil
}

// Start restarts exchange i, which must not be running.
func (e *Exchanges) Start(i int) error { return e.processes[i].start() }

// Kill ends an exchange with SIGKILL.
func (e *Exchanges) Kill(i int) { e.processes[i].kill() }

// Pause halts an exchange with SIGSTOP. It reports whether the exchange was running.
func (e *Exchanges) Pause(i int) bool { return e.processes[i].signal(syscall.SIGSTOP) }

// Resume undoes Pause.
func (e *Exchanges) Resume(i int) bool { return e.processes[i].signal(syscall.SIGCONT) }

// LogTail returns the last lines that an exchange has printed since its start.
func (e *Exchanges) LogTail(i int) string { return e.processes[i].logTail() }

// PID returns an exchange's process id, 0 if it is not running.
func (e *Exchanges) PID(i int) int { return e.processes[i].pid() }

// Ended returns an error if an exchange has exited.
func (e *Exchanges) Ended(i int) error {
	if e.processes[i].running() != nil {
		return nil
	}
	return e.processes[i].endedAtStart()
}

// Stop stops the exchanges, in order.
func (e *Exchanges) Stop() {
	for _, p := range e.processes {
		_ = p.stop(exchangeStopGrace)
	}
	e.ports.Release()
}
