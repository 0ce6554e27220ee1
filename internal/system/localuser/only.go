package localuser

import (
	"errors"
	"fmt"
	"log/slog"
	"net"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"
)

// Only returns a listener that turns away every other user. It is for a server without keys, which has nothing to ask them.
func (u Users) Only(l net.Listener, log *slog.Logger) net.Listener {
	only := &onlyListener{Listener: l, users: u, log: log, warnings: rate.Sometimes{Interval: 10 * time.Second}}
	only.refusing.SetLimit(refusalsMax)
	return only
}

type onlyListener struct {
	net.Listener
	users    Users
	log      *slog.Logger
	warnings rate.Sometimes
	refusing errgroup.Group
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

// turnAway gives the reason, and does not block.
func (l *onlyListener) turnAway(conn net.Conn, refusal error) {
	if errors.Is(refusal, errGone) { // such as a probe of the port
		_ = conn.Close()
		return
	}
	l.warnings.Do(func() {
		l.log.Warn("a connection is refused: to let its user in, give --"+Flag, "address", l.Addr().String(), "reason", refusal)
	})
	reason := fmt.Sprintf("%v: its owner can let you in with --%s", refusal, Flag)
	if errors.Is(refusal, ErrUnknown) { // it may be the owner, whose client tries again after a broken connection
		refuseAtOnce(conn, reason)
		return
	}
	isAnswered := l.refusing.TryGo(func() error {
		refuse(conn, reason)
		return nil
	})
	if !isAnswered {
		refuseAtOnce(conn, reason)
	}
}
