package socket

import (
	"context"
	"errors"
	"net"
	"os"
	"syscall"
)

// Listen makes the socket, which only this user and root can open. It replaces an earlier one, so the caller must be the only
// server of that path. Closing the listener removes the socket.
func (p Path) Listen() (net.Listener, error) {
	if err := p.Remove(); err != nil {
		return nil, err
	}
	name, dir, err := p.shorten()
	if err != nil {
		return nil, err
	}
	config := net.ListenConfig{Control: keepToOwner}
	l, err := config.Listen(context.Background(), p.Network(), name)
	if err != nil {
		return nil, errors.Join(p.named(err), dir.Close())
	}
	return listener{l, p, dir}, nil
}

// keepToOwner runs before bind, which gives the file the socket's mode. So the file is never open to others.
func keepToOwner(_, _ string, socket syscall.RawConn) error {
	var refused error
	err := socket.Control(func(fd uintptr) { refused = syscall.Fchmod(int(fd), 0o600) })
	return errors.Join(err, refused)
}

type listener struct {
	net.Listener
	path Path
	dir  *os.File // keeps the short name valid, by which the Listener removes the file
}

// Addr returns the socket's Path.
func (l listener) Addr() net.Addr { return l.path }

// Close implements net.Listener.
func (l listener) Close() error {
	defer l.dir.Close()
	return l.Listener.Close()
}
