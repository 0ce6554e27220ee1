package localcluster

import (
	"context"

	"github.com/countinghouse/countinghouse/internal/system/ports"
)

// PagePreferred is the gateway's preferred address, used if it is free.
const PagePreferred = "127.0.0.1:8080"

// IfFree returns address if it is free, and keeps other clusters from it until this one is closed. Otherwise it returns
// "", which StartProgram takes as any free address.
func (c *Cluster) IfFree(address string) string {
	if !c.ports.Claim(address) {
		return ""
	}
	return address
}

// Program is a process that uses the cluster, such as a gateway.
type Program struct {
	process *process
	ports   ports.Set
}

// StartProgram runs command with "--listen address" appended, and waits until it listens there. An empty address means
// any free one. The log goes to the cluster's directory.
func (c *Cluster) StartProgram(ctx context.Context, id, address string, command ...string) (*Program, error) {
	p := &Program{}
	if address == "" {
		free, err := p.ports.Free(1)
		if err != nil {
			return nil, err
		}
		address = free[0]
	}
	p.process = &process{id: id, address: address, argv: append(command, "--listen", address), logFile: logName(c.options.Dir, id)}
	err := p.process.start()
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, startTimeout)
		defer cancel()
		err = p.process.awaitListening(ctx)
	}
	if err != nil {
		p.Stop()
		return nil, err
	}
	return p, nil
}

// Address returns the host:port on which the program listens.
func (p *Program) Address() string { return p.process.address }

// PID returns the process id, 0 if it is not running.
func (p *Program) PID() int { return p.process.pid() }

// Ended returns an error if the program has exited.
func (p *Program) Ended() error {
	if p.process.running() != nil {
		return nil
	}
	return p.process.endedAtStart()
}

// Restart starts the program again after it has ended.
func (p *Program) Restart() error { return p.process.start() }

// Stop ends the program.
func (p *Program) Stop() {
	_ = p.process.stop(stopGrace) // it is killed if need be
	p.ports.Release()
}
