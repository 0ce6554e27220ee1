package ingest

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"time"
)

const (
	recordBytes = 128
	replicas    = 3

	openTimeout  = 30 * time.Second
	pollInterval = 2 * time.Millisecond

	// followerTimeout is long, so that followers start no election on a busy machine. The intended leader uses
	// leaderTimeout, so it starts its election long before they do.
	followerTimeout = 5 * time.Second
	leaderTimeout   = 500 * time.Millisecond
)

// cluster is a running system under test, with three members for each shard.
type cluster interface {
	// Submit sends a batch of whole records and calls done once, from any goroutine, when the batch is acknowledged or
	// rejected. One goroutine per shard calls it; it may block. Every call gets the same buffer, which must not be
	// changed. An implementation that stores the batch must copy it.
	Submit(shard int, batch []byte, done func(error))
	// Stored returns how many records of a shard can be read at its leader.
	Stored(shard int) (int, error)
	// Close stops all members. No batch is in flight when it is called.
	Close() error
}

// system describes a system under test and how to start it.
type system struct {
	name    string
	ours    bool
	durable string // what is on disk when a batch is acknowledged
	note    string
	// open starts a cluster below an empty directory and waits until each shard has
	// a leader.
	open func(ctx context.Context, dir string, shards int) (cluster, error)
}

// await polls until the condition holds. It is for systems that offer no notification.
func await(ctx context.Context, what string, condition func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	tick := time.NewTicker(pollInterval)
	defer tick.Stop()
	for !condition() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			return fmt.Errorf("wait for %s: %w", what, ctx.Err())
		}
	}
	return nil
}

func splitPort(address string) (host string, port int, err error) {
	a, err := netip.ParseAddrPort(address)
	return a.Addr().String(), int(a.Port()), err
}

// joinErrors calls every function in closes and joins their errors.
func joinErrors(closes []func() error) error {
	var errs []error
	for _, c := range closes {
		errs = append(errs, c())
	}
	return errors.Join(errs...)
}
