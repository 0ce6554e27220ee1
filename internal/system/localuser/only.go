package localuser

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"golang.org/x/time/rate"
)

// Only returns a listener that hangs up on every other user. It is for a server without keys, which has nothing to ask them.
func (u Users) Only(l net.Listener, log *slog.Logger) net.Listener {
	return &onlyListener{Listener: l, users: u, log: log, warnings: rate.Sometimes{Interval: 10 * time.Second}}
}

type onlyListener struct {
	net.Listener
	users    Users
	log      *slog.Logger
	warnings rate.Sometimes
}

// Accept implements net.Listener.
func (l *onlyListener) Accept() (net.Conn, error) {
	for {
		accepted, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		refusal := l.users.Check(accepted)
		if refusal == nil {
			return accepted, nil
		}
		l.turnAway(accepted, refusal)
	}
}

// turnAway gives the reason in HTTP/1, which a browser or curl shows. That does not block, because the socket's buffer is empty.
func (l *onlyListener) turnAway(conn net.Conn, refusal error) {
	defer conn.Close()
	if errors.Is(refusal, errGone) { // such as a probe of the port
		return
	}
	reason := fmt.Sprintf("%v: its owner can let you in with --%s\n", refusal, Flag)
	fmt.Fprintf(conn, "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Type: text/plain\r\nContent-Length: %d\r\n\r\n%s", len(reason), reason)
	l.warnings.Do(func() {
		l.log.Warn("a connection is refused: to let its user in, give --"+Flag, "address", l.Addr().String(), "reason", refusal)
	})
}
