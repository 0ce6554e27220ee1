// Package ports reserves loopback ports for servers whose address must be known before they listen, or must survive
// their restart. Listening on port 0 and closing the listener does not do: the kernel may give the same port to the next
// listener or to an outgoing connection.
package ports

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"syscall"
)

// The ports lie below the range that Linux uses for outgoing connections. So no client
// can take the port of a stopped server before the server is restarted.
const (
	firstPort = 20000
	lastPort  = 31999
	portTries = 1000
)

// Set holds reserved ports. A port stays reserved while its server is down, so no other
// Set on this machine gets it.
//
// A reservation is a socket that is bound but never listens. Linux lets several sockets
// bind to a port if all have SO_REUSEADDR and none listens yet (socket(7)). net.Listen
// sets this option on the server's socket. To find a free port, hold binds without the
// option, which fails if anybody else is bound to the port, including another
// reservation. It sets the option afterwards.
//
// The zero Set is ready, and safe for concurrent use.
type Set struct {
	mu   sync.Mutex
	held map[string]int // file descriptor by host:port
}

// Free finds n unused addresses and reserves them.
func (p *Set) Free(n int) ([]string, error) {
	addresses := make([]string, 0, n)
	for range portTries {
		if len(addresses) == n {
			return addresses, nil
		}
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+rand.IntN(lastPort-firstPort+1))
		if p.hold(address, false) == nil {
			addresses = append(addresses, address)
		}
	}
	return nil, fmt.Errorf("found %d free loopback ports of %d between %d and %d", len(addresses), n, firstPort, lastPort)
}

// Keep reserves the previous address of a server. If somebody else listens there, Keep
// succeeds, and the server reports the error when it starts.
func (p *Set) Keep(address string) error {
	if err := p.hold(address, true); err != nil && !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	return nil
}

// Claim reserves a well-known address, unless somebody listens there or another Set has claimed it. Unlike with Free, the
// remains of closed connections do not matter, so a program that is started again at once gets its address again.
func (p *Set) Claim(address string) bool {
	fd, err := syscall.Socket(syscall.AF_UNIX, syscall.SOCK_DGRAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return false
	}
	// The claim is a socket in the abstract namespace (unix(7)), whose name ends with the process.
	name := "@countinghouse/" + address
	if err = syscall.Bind(fd, &syscall.SockaddrUnix{Name: name}); err == nil {
		err = tryListening(address)
	}
	if err != nil {
		_ = syscall.Close(fd)
		return false
	}
	p.note(name, fd)
	return true
}

// tryListening leaves the port free. If another program takes it then, the real listener reports that.
func tryListening(address string) error {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	defer l.Close()
	socket, err := l.(*net.TCPListener).SyscallConn()
	if err != nil {
		return err
	}
	// Closing is not enough: a child process that is just starting has a copy of the socket, which would go on listening.
	return socket.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RDWR) })
}

// hold reserves an address. If shared, other sockets may be bound to it without
// listening, such as those of closed connections.
func (p *Set) hold(address string, shared bool) error {
	ap, err := netip.ParseAddrPort(address)
	if err != nil || !ap.Addr().Is4() {
		return fmt.Errorf("%q is not an IPv4 host:port", address)
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("reserve %s: %w", address, err)
	}
	reuse := func() error { return syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) }
	if shared {
		err = reuse()
	}
	if err == nil {
		err = syscall.Bind(fd, &syscall.SockaddrInet4{Addr: ap.Addr().As4(), Port: int(ap.Port())})
	}
	if err == nil && !shared {
		err = reuse()
	}
	if err != nil {
		_ = syscall.Close(fd)
		return fmt.Errorf("reserve %s: %w", address, err)
	}
	p.note(address, fd)
	return nil
}

func (p *Set) note(address string, fd int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held == nil {
		p.held = map[string]int{}
	}
	if old, ok := p.held[address]; ok {
		_ = syscall.Close(old)
	}
	p.held[address] = fd
}

// Release gives up all reservations. Servers that listen are not affected.
func (p *Set) Release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, fd := range p.held {
		_ = syscall.Close(fd)
	}
	p.held = nil
}

// Test is the part of testing.TB that For needs.
type Test interface {
	Helper()
	Fatal(args ...any)
	Cleanup(func())
}

// For returns an address that is reserved until the test ends. Connections to it are refused while nobody listens.
func For(t Test) string {
	t.Helper()
	var p Set
	t.Cleanup(p.Release)
	free, err := p.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	return free[0]
}
