package transport

import (
	"context"
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
)

var (
	// ErrHungUp means that the address accepted a connection and then broke it, as a
	// process does while it ends. The next connection may be refused.
	ErrHungUp = errors.New("the leader's address breaks connections")
	// ErrListening means that the address accepts connections.
	ErrListening = errors.New("the leader's address takes connections")
)

// Probe returns nil if the address refuses connections: then the host is up, and no process listens on the port. It
// returns ErrHungUp if a retry may give a clear answer. Any other error means that a process listens, or that nothing
// is known: nobody answers, or the name does not resolve. Probe keeps a connection open until the peer sends a byte or
// ctx ends.
func (t *Transport) Probe(ctx context.Context, a raft.ServerAddress) error {
	conn, err := t.hosts.Dial(ctx, string(a))
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return nil
	case errors.Is(err, syscall.ECONNRESET):
		return ErrHungUp
	case err != nil:
		return fmt.Errorf("nothing is known of the leader's process: %w", err)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.SetReadDeadline(time.Now()) })() // ends the read when ctx is done
	if _, err = conn.Read(make([]byte, 1)); err == nil || ctx.Err() != nil {
		return ErrListening
	}
	return ErrHungUp
}
