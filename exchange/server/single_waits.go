package server

import (
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// singleWaits counts the single calls that wait for durability, by connection. Each holds one of its connection's streams.
// If they held all while storage is down, no cancel would get through, and all clients of a gateway share a connection.
type singleWaits struct {
	mu sync.Mutex
	of map[net.Addr]connectionWaits
}

type connectionWaits struct {
	calls int
	moved time.Time // when storage last answered one of them, or the first began
}

func (w *singleWaits) enter(client net.Addr) connectionWaits {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.of[client]
	if c.calls == 0 {
		c.moved = time.Now()
	}
	c.calls++
	w.of[client] = c
	return c
}

func (w *singleWaits) leave(client net.Addr, isDurable bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	c := w.of[client]
	c.calls--
	if isDurable {
		c.moved = time.Now()
	}
	w.of[client] = c
	if c.calls == 0 {
		delete(w.of, client)
	}
}

// awaitSingle waits for the durability of a single call that has a slot. Beyond half of a connection's streams, it waits
// only until storage counts as down.
func (s *Server) awaitSingle(ctx context.Context, out *pb.OrderResponse) (*pb.OrderResponse, error) {
	var client net.Addr
	if p, has := peer.FromContext(ctx); has {
		client = p.Addr
	}
	waiting := s.singleWaits.enter(client)
	defer func() { s.singleWaits.leave(client, out.Durable) }()
	var down <-chan time.Time
	if waiting.calls > (s.options.ConnectionStreamsMax+1)/2 {
		down = time.After(storageSilenceMax - time.Since(waiting.moved))
	}
	done := make(chan error, 1)
	s.whenDurable(out.GlobalSeq, 1, func(err error) { done <- err })
	select {
	case err := <-done:
		return setDurability(out, err), nil
	case <-down:
		return s.giveUpWait(out), nil
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
}
