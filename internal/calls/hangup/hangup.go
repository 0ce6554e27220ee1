// Package hangup keeps a server from running a request whose caller has given up on it.
//
// While a process is frozen, its sockets collect requests, and behind them the callers' cancellations. When it wakes, it
// reads a request first, and could run it before it reads the cancellation. The caller has long sent later requests to
// another process by then. So a handler that changes something first lets the server read all that has arrived.
package hangup

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

const (
	// freshFor is how long it counts that a connection had nothing more to read. Within that time, Check costs no system call.
	freshFor = 20 * time.Millisecond
	// waitMax bounds Check's wait. A server of HTTP/1 stops reading if the client has sent its next request already.
	waitMax = 500 * time.Millisecond
)

// Check returns an error with a gRPC code if the caller of a gRPC or HTTP request has hung up. The handler must have read
// the request's body. On a connection that did not come through Listen, Check only looks at ctx.
func Check(ctx context.Context) error {
	if c := connectionOf(ctx); c != nil {
		c.awaitDrained(ctx)
	}
	return status.FromContextError(ctx.Err()).Err()
}

// Listen returns a listener whose connections work with Check. Wrap the TCP listener, before any other wrapper does.
func Listen(l net.Listener) net.Listener { return listener{l} }

type listener struct{ net.Listener }

// Accept implements net.Listener.
func (l listener) Accept() (net.Conn, error) {
	accepted, err := l.Listener.Accept()
	tcp, isTCP := accepted.(*net.TCPConn)
	if !isTCP {
		return accepted, err
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, tcp.Close())
	}
	c := &connection{Conn: tcp, raw: raw}
	c.tryRead = c.readSocket
	return c, nil
}

// connection notes when its server finds nothing to read. Both gRPC and net/http act on all that they have read before
// they read again, so they have then cancelled every request whose caller had given up.
type connection struct {
	net.Conn
	raw syscall.RawConn

	reading sync.Mutex            // held by Read; guards the next four fields
	tryRead func(fd uintptr) bool // readSocket, bound once
	buffer  []byte
	count   int
	err     error

	isWaiting atomic.Bool  // Read has found nothing, and has not tried again
	drainedAt atomic.Int64 // when it last found nothing, in nanoseconds after origin

	mu      sync.Mutex
	drained chan struct{} // closed when Read next finds nothing; nil unless Check has asked
}

// origin is what monotonic times are relative to. It makes a drainedAt of 0 old.
var origin = time.Now().Add(-freshFor)

// Read implements net.Conn.
func (c *connection) Read(into []byte) (int, error) {
	if len(into) == 0 {
		return 0, nil
	}
	c.reading.Lock()
	defer c.reading.Unlock()
	c.buffer = into
	err := c.raw.Read(c.tryRead)
	c.buffer = nil
	switch {
	case err != nil:
		return 0, err
	case c.err != nil:
		return 0, &net.OpError{Op: "read", Net: "tcp", Source: c.Conn.LocalAddr(), Addr: c.RemoteAddr(), Err: os.NewSyscallError("read", c.err)}
	case c.count == 0:
		return 0, io.EOF
	}
	return c.count, nil
}

// readSocket returns false to be called again once the socket is readable.
func (c *connection) readSocket(fd uintptr) bool {
	c.isWaiting.Store(false)
	began := time.Since(origin) // the process may freeze right after the system call
	c.err = syscall.EINTR
	for errors.Is(c.err, syscall.EINTR) {
		c.count, c.err = syscall.Read(int(fd), c.buffer)
	}
	if !errors.Is(c.err, syscall.EAGAIN) {
		return true
	}
	c.drainedAt.Store(int64(began))
	c.isWaiting.Store(true)
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.drained != nil {
		close(c.drained)
		c.drained = nil
	}
	return false
}

// awaitDrained returns once the server has acted on all that has arrived, or ctx has ended.
func (c *connection) awaitDrained(ctx context.Context) {
	if time.Since(origin)-time.Duration(c.drainedAt.Load()) < freshFor {
		return
	}
	next := c.nextDrained()
	now := time.Since(origin)
	if c.isSocketEmpty() && c.isWaiting.Load() { // in this order, or Read could take bytes in between
		c.drainedAt.Store(int64(now))
		return
	}
	limit := time.NewTimer(waitMax)
	defer limit.Stop()
	select {
	case <-next:
	case <-ctx.Done():
	case <-limit.C:
	}
}

func (c *connection) nextDrained() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.drained == nil {
		c.drained = make(chan struct{})
	}
	return c.drained
}

// isSocketEmpty reports whether the socket is open, and has nothing to read.
func (c *connection) isSocketEmpty() bool {
	var peeked error
	err := c.raw.Control(func(fd uintptr) {
		_, _, peeked = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
	})
	return err == nil && errors.Is(peeked, syscall.EAGAIN)
}

// CloseWrite lets net/http deliver a refusal before it closes a connection with unread bytes.
func (c *connection) CloseWrite() error { return c.Conn.(*net.TCPConn).CloseWrite() }

// SyscallConn implements syscall.Conn.
func (c *connection) SyscallConn() (syscall.RawConn, error) { return c.raw, nil }

// localAddr leads from a request to its connection. Both servers give a request only the connection's addresses.
type localAddr struct {
	net.Addr
	of *connection
}

// LocalAddr implements net.Conn.
func (c *connection) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

// connectionOf returns nil if the request did not come through Listen.
func connectionOf(ctx context.Context) *connection {
	address, isHTTP := ctx.Value(http.LocalAddrContextKey).(net.Addr)
	if p, has := peer.FromContext(ctx); has && !isHTTP {
		address = p.LocalAddr
	}
	if wrapper, wraps := address.(interface{ Unwrap() net.Addr }); wraps {
		address = wrapper.Unwrap()
	}
	local, _ := address.(localAddr)
	return local.of
}
