package session

import (
	"errors"
	"time"
)

// A Logon may come for a session that has a connection. Either a second client uses the same identity, or the client has
// lost its connection in a way that this end has not noticed. The connection stays if it shows a sign of life.

const (
	// closeWait is how long the end of a connection may lag behind the client's next Logon.
	closeWait = 250 * time.Millisecond
	// resetQuiet is how long a connection must have been silent before a Logon with a reset has it tested. Unlike one that
	// continues the sequence numbers, such a Logon does not show that it comes from the same client.
	resetQuiet = 5 * time.Second
	// probeMax is how long the connection may take to answer. With resetQuiet, it stays below the 10 s for which QuickFIX
	// waits for the answer to a Logon.
	probeMax = 2 * time.Second
)

var errConnected = errors.New("SenderCompID (49): another connection is logged on with it")

// vacate returns nil once the session has no connection. It ends a dead one for a Logon that would be accepted.
func (s *Session) vacate(g greeting) error {
	s.mu.Lock()
	old := s.link
	s.mu.Unlock()
	if old == nil {
		return nil
	}
	before, _ := old.heard()
	if old.endsWithin(closeWait) {
		return nil
	}
	if !old.over() {
		s.mu.Lock()
		err := s.fits(g)
		s.mu.Unlock()
		if err != nil || s.alive(old, before, g.reset) {
			return errConnected
		}
		old.abandon()
	}
	<-old.done
	return nil
}

// alive reports whether a connection stays open and delivers more than before messages. It sends a TestRequest if needed.
func (s *Session) alive(l *link, before uint64, reset bool) bool {
	if _, quiet := l.heard(); reset && l.endsWithin(resetQuiet-quiet) {
		return false
	}
	if now, _ := l.heard(); now == before {
		s.mu.Lock()
		s.testRequest()
		s.mu.Unlock()
	}
	for !l.endsWithin(probeMax) { // the answer is not read while an earlier message is being handled
		if now, quiet := l.heard(); now > before || quiet >= probeMax {
			return now > before && !l.over()
		}
	}
	return false
}
