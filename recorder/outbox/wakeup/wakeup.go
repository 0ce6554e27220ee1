// Package wakeup lets an exchange and its subscriber wake each other, whether or not they share a process. Each has a
// Unix datagram socket in the outbox's directory. A datagram says only "look at the files again", so losing one costs
// time and nothing else.
//
// A named pipe would update its inode with each write, and so wait for the disk. A futex would block a thread that the
// Go scheduler counts as running.
package wakeup

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// pollEvery is how long Wait sleeps if the file system has no sockets.
const pollEvery = time.Millisecond

// Socket is one side's socket. Its methods are safe for concurrent use.
type Socket struct {
	log  *slog.Logger
	peer string
	in   *net.UnixConn // nil if the file system has no sockets
	next atomic.Pointer[chan struct{}]

	mu     sync.Mutex
	dir    int // descriptor; −1 after Close
	out    int // descriptor; the runtime does not poll it, or each datagram would wake its sender, too
	warned bool
}

// Open creates the socket own in dir, in place of any earlier one. So the caller must hold a lock that makes it the only
// user of that name. peer names the other side's socket, which need not exist. If the socket cannot be created, Open
// logs a warning, and Wait polls. Call Close.
func Open(dir, own, peer string, log *slog.Logger) (*Socket, error) {
	s := &Socket{log: log.With("outbox", dir)}
	s.next.Store(new(make(chan struct{})))
	var err error
	if s.dir, err = unix.Open(dir, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0); err != nil {
		return nil, &os.PathError{Op: "open", Path: dir, Err: err}
	}
	if s.out, err = unix.Socket(unix.AF_UNIX, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0); err != nil {
		_ = unix.Close(s.dir)
		return nil, os.NewSyscallError("socket", err)
	}
	_ = unix.SetsockoptInt(s.out, unix.SOL_SOCKET, unix.SO_SNDBUF, 0) // the minimum: a few unread datagrams are enough

	// These paths fit into the 108 bytes of a socket address, and never lead into a directory that has replaced dir.
	own, s.peer = fmt.Sprintf("/proc/self/fd/%d/%s", s.dir, own), fmt.Sprintf("/proc/self/fd/%d/%s", s.dir, peer)
	_ = unix.Unlink(own)
	if s.in, err = net.ListenUnixgram("unixgram", &net.UnixAddr{Name: own}); err != nil {
		s.log.Warn("cannot create a socket in the outbox; polling instead, which is slower and takes more processor time", "error", err)
		return s, nil
	}
	_ = unix.Chmod(own, 0o660) // the peer may be another user of the group
	return s, nil
}

// Wake ends the peer's current or next Wait, and reports whether the peer is listening. It never blocks. Once
// connected, it still reaches the peer if the directory is moved or deleted.
func (s *Socket) Wake() (listening bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dir < 0 {
		return false
	}
	err := s.send()
	if err != nil { // the first call, or the peer has ended
		if err = unix.Connect(s.out, &unix.SockaddrUnix{Name: s.peer}); err == nil {
			err = s.send()
		}
	}
	if err != nil && !errors.Is(err, unix.ENOENT) && !errors.Is(err, unix.ECONNREFUSED) && !s.warned {
		s.warned = true
		s.log.Warn("exchange and subscriber cannot wake each other; delivery may be up to a second late", "error", err)
	}
	return err == nil
}

func (s *Socket) send() error {
	if _, err := unix.Write(s.out, nil); !errors.Is(err, unix.EAGAIN) { // a full queue means that a wake-up is pending
		return err
	}
	return nil
}

// Wait blocks until the peer calls Wake, the socket is closed, or at most recheck has passed. It returns false in the
// last two cases. Only one goroutine may call it at a time.
func (s *Socket) Wait(recheck time.Duration) (woken bool) {
	if s.in == nil {
		time.Sleep(pollEvery)
		return true
	}
	_ = s.in.SetReadDeadline(time.Now().Add(sleep.Left(recheck)))
	var none [1]byte
	_, err := s.in.Read(none[:])
	return err == nil
}

// Broadcast is Wait for many goroutines: when it returns, it closes the channel that Next has returned.
func (s *Socket) Broadcast(recheck time.Duration) {
	s.Wait(recheck)
	s.Ring()
}

// Ring closes the channel that Next has returned. It spares a peer in the same process the way through the kernel.
func (s *Socket) Ring() { close(*s.next.Swap(new(make(chan struct{})))) }

// Next returns the channel that Broadcast closes next. To miss nothing, call it before looking at the files.
func (s *Socket) Next() <-chan struct{} { return *s.next.Load() }

// Close ends a Wait. It leaves the socket's file, because a handover must not wait for the disk. Further calls do nothing.
func (s *Socket) Close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.dir < 0 {
		return
	}
	if s.in != nil {
		_ = s.in.Close()
	}
	_, _ = unix.Close(s.out), unix.Close(s.dir)
	s.dir = -1
}
