package pgserver

import (
	"errors"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// gonePoll is how often the server checks whether clients with running statements are
// still connected.
const gonePoll = time.Second

var errGone = errors.New("the client has closed its connection")

// watchClients cancels statements whose client has disconnected. While a statement runs, nothing reads from its
// connection, so nothing else would notice.
func (s *Server) watchClients() {
	ticker := time.NewTicker(gonePoll)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-s.ctx.Done():
			return
		}
		s.mu.Lock()
		var list []*session
		for _, c := range s.sessions {
			list = append(list, c)
		}
		s.mu.Unlock()
		for _, c := range list {
			if c.busy() && gone(c.socket) {
				c.interrupt(errGone)
			}
		}
	}
}

func (c *session) busy() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.running != nil
}

// gone reports whether the peer has closed the connection and no data is left to read.
func gone(conn net.Conn) bool {
	socket, ok := conn.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return false
	}
	closed := false
	err = raw.Control(func(fd uintptr) {
		n, _, err := unix.Recvfrom(int(fd), make([]byte, 1), unix.MSG_PEEK|unix.MSG_DONTWAIT)
		closed = n == 0 && err == nil || errors.Is(err, unix.ECONNRESET)
	})
	return closed || err != nil
}
