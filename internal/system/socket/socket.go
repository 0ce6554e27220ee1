// Package socket has the Unix sockets on which the parts of one user's programs talk. Unlike a port on loopback, such a socket
// is closed to the machine's other users.
package socket

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
)

// Path is the file of a socket.
type Path string

const scheme = "unix:"

// PathOf reads an address of the form unix:PATH.
func PathOf(address string) (path Path, isSocket bool) {
	file, isSocket := strings.CutPrefix(address, scheme)
	isPort := strings.Trim(file, "0123456789") == "" // a host may be called unix
	return Path(file), isSocket && !isPort
}

// String returns the address that PathOf reads.
func (p Path) String() string { return scheme + string(p) }

// Network makes a Path a net.Addr.
func (Path) Network() string { return "unix" }

// Beside takes a relative path as one from the directory that really holds a file. All links to that file give the same result.
func (p Path) Beside(file string) (Path, error) {
	if filepath.IsAbs(string(p)) {
		return p, nil
	}
	file, err := filepath.Abs(file)
	if err != nil {
		return "", err
	}
	file, err = filepath.EvalSymlinks(file)
	return Path(filepath.Join(filepath.Dir(file), string(p))), err
}

// shorten returns a name for the socket that fits into the 108 bytes of an address. It is valid until dir is closed.
func (p Path) shorten() (name string, dir *os.File, err error) {
	dir, err = os.Open(filepath.Dir(string(p)))
	if err != nil {
		return "", nil, err
	}
	return fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), filepath.Base(string(p))), dir, nil
}

// named puts the socket's own path into an error of package net, in place of the short name.
func (p Path) named(err error) error {
	if failed, isOfNet := errors.AsType[*net.OpError](err); isOfNet {
		failed.Addr = &net.UnixAddr{Net: p.Network(), Name: string(p)}
	}
	return err
}

// Dial connects to the socket.
func (p Path) Dial(ctx context.Context) (net.Conn, error) {
	name, dir, err := p.shorten()
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	conn, err := new(net.Dialer).DialContext(ctx, p.Network(), name)
	return conn, p.named(err)
}

// Remove deletes a socket that a killed process has left. It leaves a file of any other kind.
func (p Path) Remove() error {
	info, err := os.Lstat(string(p))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	if info.Mode().Type() != fs.ModeSocket {
		return fmt.Errorf("%s is no socket: move it away", string(p))
	}
	return os.Remove(string(p))
}
