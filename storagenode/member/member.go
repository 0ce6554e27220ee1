// Package member runs one member of a shard: its replica and its server. It knows no flags, so that the public package,
// which embeds a member, needs no command-line library.
package member

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"github.com/countinghouse/countinghouse/storagenode"
	"github.com/countinghouse/countinghouse/storagenode/replica"
)

// Config says how to run a member.
type Config struct {
	ID        string
	Log       *slog.Logger
	StopGrace time.Duration // for the leadership transfer; 0: none
	// Prepare is called before each start. A repair needs a second start.
	Prepare func() (Start, error)
}

// Start is what one start of a member needs.
type Start struct {
	Listener net.Listener   // the member closes it
	Replica  replica.Config // without Logger and OnFatal
	Server   storagenode.Options
	// Beside, if set, starts what runs as long as the server does.
	Beside func(*storagenode.Server) (stop func(), err error)
}

// Run runs a member until ctx is done or the member cannot continue.
//
// After a disk failure, Run returns without closing anything, because closing would wait for the disk.
func Run(ctx context.Context, c Config) error {
	for {
		m := &member{Config: c, stopBeside: func() {}, fatal: make(chan error, 1), served: make(chan error, 1), reopen: make(chan struct{})}
		if again, err := m.run(ctx); err != nil || !again {
			return err
		}
	}
}

// member holds everything that one start has opened.
type member struct {
	Config
	listener   net.Listener
	replica    *replica.Replica
	server     *storagenode.Server
	stopBeside func()
	fatal      chan error    // receives at most one error
	reopen     chan struct{} // closed on replica.ErrReopen
	served     chan error    // receives the result of the server's Serve
}

// run reports whether a repair needs another start.
func (m *member) run(ctx context.Context) (again bool, err error) {
	if err := m.unlessFatal(m.start); err != nil {
		return false, err
	}
	select {
	case <-ctx.Done():
		return false, m.unlessFatal(m.stop)
	case <-m.reopen:
		return ctx.Err() == nil, m.unlessFatal(m.stop)
	case err := <-m.fatal:
		return false, m.ended(err)
	case err := <-m.served:
		return false, errors.Join(err, m.unlessFatal(m.stop))
	}
}

// unlessFatal runs do and returns its error. If the member fails meanwhile, it returns at
// once, because do may wait for a hung disk.
func (m *member) unlessFatal(do func() error) error {
	done := make(chan error, 1)
	go func() { done <- do() }()
	select {
	case err := <-done:
		return err
	case err := <-m.fatal:
		return m.ended(err)
	}
}

func (m *member) ended(err error) error {
	return fmt.Errorf("member %s cannot continue: %w", m.ID, err)
}

// start opens the port before the data directory. The replica needs the address, and a
// second member on the same port must leave no trace.
func (m *member) start() error {
	s, err := m.Prepare()
	if err != nil {
		return err
	}
	m.listener = s.Listener
	s.Replica.Logger, s.Replica.OnFatal = m.Log, m.onFatal
	if m.replica, err = replica.OpenOrRepair(s.Replica); err != nil {
		m.listener.Close()
		return err
	}
	m.server = storagenode.New(m.replica, s.Server)
	if s.Beside != nil {
		if m.stopBeside, err = s.Beside(m.server); err != nil {
			m.listener.Close()
			return errors.Join(err, m.replica.Close())
		}
	}
	go func() { m.served <- m.server.Serve(m.listener) }()
	return nil
}

func (m *member) onFatal(err error) {
	if errors.Is(err, replica.ErrReopen) {
		close(m.reopen)
		return
	}
	select {
	case m.fatal <- err:
	default:
	}
}

// stop transfers leadership, so that the shard does not have to wait for an election, and closes everything.
func (m *member) stop() error {
	if m.replica.IsLeader() && m.StopGrace > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), m.StopGrace)
		if id, err := m.replica.TransferLeadership(ctx, ""); err != nil {
			m.Log.Info("leadership was not handed over", "reason", err)
		} else {
			m.Log.Info("leadership handed over", "to", id)
		}
		cancel()
	}
	m.server.Stop()
	m.listener.Close() // Serve may not have taken it yet
	m.stopBeside()
	err := m.replica.Close()
	m.Log.Info("stopped")
	return err
}
