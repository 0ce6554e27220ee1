// Package session keeps up the sessions of FIX 4.4 with clients that connect: logons, sequence numbers, heartbeats,
// gaps and resends. What else clients send it gives to the application.
//
// A session outlives its connections, and, if it is kept in a file, the process. What the application reports while there is no
// connection gets numbers, and is sent when the client asks for what it lacks.
package session

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fix/journal"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
)

const (
	// messageBytesMax bounds the body of a client's message.
	messageBytesMax = 64 << 10
	// SessionsMax bounds the sessions that are known, with or without a connection.
	SessionsMax = 64
	// loginSessionsMax bounds those of one login, so that nobody keeps others out.
	loginSessionsMax = 16
	// SessionKept is how long a session is known after its connection has ended.
	SessionKept = 24 * time.Hour
	// logonMax is how long a new connection may take to log on.
	logonMax = 10 * time.Second
	// compIDBytesMax bounds the name of a client.
	compIDBytesMax = 64
	// heartbeatMax bounds HeartBtInt, in seconds.
	heartbeatMax = 600
	// acceptAgain is the pause after a connection could not be taken.
	acceptAgain = 100 * time.Millisecond
)

// Login says who has logged on.
type Login struct {
	// Name is whom the session belongs to: nobody else can go on with it.
	Name string
	// Valid returns an error once the login is not good any more. It is asked every few seconds.
	Valid func() error
	// Holder is the application's.
	Holder any
}

// Config describes a server.
type Config struct {
	// CompID is the name of this end.
	CompID string
	// TLS is nil for connections without it.
	TLS *tls.Config
	// Login checks the sender of a Logon. state is nil without TLS. The client is told an error's text.
	Login func(state *tls.ConnectionState, logon wire.Message) (*Login, error)
	// Begin returns what takes the messages of a new session.
	Begin func(*Session) Application
	// Sessions keeps them for another process that goes on with them, nil for nobody.
	Sessions *journal.Dir
	// Refused counts a client or message that was turned away, by one of Refusals.
	Refused func(reason string)
	Log     *slog.Logger
}

// Refusals are the reasons with which Config.Refused is called: bytes that are no message, a logon that failed, a
// sequence number that was too low, a client that does not read.
var Refusals = []string{"malformed", "logon", "sequence", "slow"}

// Application takes the messages of one session.
type Application interface {
	// LoggedOn is called when the client has connected, before its messages.
	LoggedOn(l *Login, s Start)
	// Take is called with each message that is the application's, one after the other. waited is how long it has waited for
	// the ones before.
	Take(m wire.Message, waited time.Duration)
	// Forgotten is called when the session has ended for good.
	Forgotten()
}

// Start says how a session goes on with a connection.
type Start struct {
	// Anew is whether both ends count from 1 on, so that the client may have missed what was sent before.
	Anew bool
	// Before is what another process has sent in the session, if this one goes on with it. It has not sent what has happened since.
	Before *Before
}

// Before is what another process has sent in a session, and its notes.
type Before struct {
	Since   time.Time         // when the session began
	Cursors map[string]uint64 // by stream: the position of the last report; see Session.Execution
	Notes   []string
}

// Server has the sessions. Its methods are safe for concurrent use.
type Server struct {
	config          Config
	received, given atomic.Uint64

	mu       sync.Mutex
	sessions map[string]*Session   // by login and SenderCompID; guarded by mu, like what follows
	conns    map[net.Conn]struct{} // that are served
	stopped  bool
	serving  sync.WaitGroup
}

// New returns a server.
func New(c Config) *Server {
	return &Server{config: c, sessions: map[string]*Session{}, conns: map[net.Conn]struct{}{}}
}

// Messages returns how many messages have come, and how many were sent.
func (s *Server) Messages() (received, sent uint64) { return s.received.Load(), s.given.Load() }

// Sessions returns how many sessions are known, and how many of them have a connection.
func (s *Server) Sessions() (known, connected int) {
	for _, one := range s.all() {
		known++
		if one.Connected() {
			connected++
		}
	}
	return known, connected
}

func (s *Server) all() []*Session {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := make([]*Session, 0, len(s.sessions))
	for _, one := range s.sessions {
		out = append(out, one)
	}
	return out
}

// Serve lets clients connect until l is closed.
func (s *Server) Serve(l net.Listener) error {
	for {
		c, err := l.Accept()
		if errors.Is(err, net.ErrClosed) {
			return nil
		}
		if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) || errors.Is(err, syscall.ENOBUFS) || errors.Is(err, syscall.ENOMEM) {
			s.config.Log.Error("a FIX client can not connect at the moment", "error", err)
			time.Sleep(acceptAgain)
			continue
		}
		if err != nil {
			return err
		}
		if !s.enter(c) {
			_ = c.Close() // the server stops
			continue
		}
		go func() {
			defer s.leave(c)
			s.serve(c)
		}()
	}
}

func (s *Server) enter(c net.Conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopped {
		return false
	}
	s.conns[c] = struct{}{}
	s.serving.Add(1)
	return true
}

func (s *Server) leave(c net.Conn) {
	_ = c.Close() // what matters was sent
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
	s.serving.Done()
}

// Stop logs all clients out, and waits up to grace for them. The listener must be closed already.
func (s *Server) Stop(grace time.Duration) {
	s.mu.Lock()
	s.stopped = true
	s.mu.Unlock()
	for _, one := range s.all() {
		one.Logout("the gateway stops")
	}
	ended := make(chan struct{})
	go func() {
		s.serving.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(grace):
	}
	s.mu.Lock()
	for c := range s.conns {
		_ = c.Close() // it had its time
	}
	s.mu.Unlock()
	<-ended
	for _, one := range s.all() {
		one.app.Forgotten()
	}
}

// serve keeps up a connection from its logon to its end.
func (s *Server) serve(c net.Conn) {
	_ = c.SetDeadline(time.Now().Add(logonMax)) // an error shows when it is used
	var state *tls.ConnectionState
	if s.config.TLS != nil {
		secure := tls.Server(c, s.config.TLS)
		ctx, cancel := context.WithTimeout(context.Background(), logonMax)
		defer cancel()
		if err := secure.HandshakeContext(ctx); err != nil {
			s.refuse("logon", "a FIX client did not connect", "address", c.RemoteAddr(), "error", err)
			return
		}
		now := secure.ConnectionState()
		c, state = secure, &now
	}
	in := wire.NewReader(c, messageBytesMax)
	first, err := in.Read()
	wrong, is := errors.AsType[*wire.Malformed](err)
	for ; is && wrong.Garbled; wrong, is = errors.AsType[*wire.Malformed](err) {
		first, err = in.Read()
	}
	if err != nil && !is {
		return // it has left, or taken too long
	}
	var one *Session
	l := newLink(c)
	if err == nil {
		_ = c.SetDeadline(time.Time{}) // before the session has the link: a Logout sets one that must stay
		one, err = s.logon(l, state, first)
	}
	if err != nil {
		s.refuse("logon", "a FIX client was not let in", "address", c.RemoteAddr(), "client", first.Get(tags.SenderCompID), "error", err)
		s.turnAway(c, one, first, err.Error())
		return
	}
	defer one.leave(l)
	go l.write(one)
	one.read(l, in)
}

func (s *Server) refuse(reason, what string, about ...any) {
	s.config.Refused(reason)
	s.config.Log.Info(what, about...)
}

// turnAway tells a client why it may not log on. one is its session, nil if nobody knows who it is. Common libraries count each
// Logout, whatever its number, and would then miss a report. So a client that has a session elsewhere is told nothing.
func (s *Server) turnAway(c net.Conn, one *Session, first wire.Message, why string) {
	number := int64(1)
	if one != nil {
		number = one.pass()
	} else if n, ok := wire.Number(first.Get(tags.MsgSeqNum)); ok && n > 1 {
		return
	}
	client := first.Get(tags.SenderCompID)
	if client == "" {
		client = "?"
	}
	var body wire.Body
	body.Add(tags.Text, why)
	_ = c.SetDeadline(time.Now().Add(lingerMax))
	_, _ = c.Write(wire.Frame(s.header("5", client, number, time.Now()), body))
	// A connection that is closed while there is something to read may lose what was written last.
	_, _ = io.CopyN(io.Discard, c, messageBytesMax)
}

// header returns the first fields of a message to a client.
func (s *Server) header(kind, client string, number int64, at time.Time) wire.Body {
	var b wire.Body
	b.Add(tags.MsgType, kind)
	b.Int(tags.MsgSeqNum, number)
	b.Add(tags.SenderCompID, s.config.CompID)
	b.Add(tags.SendingTime, Time(at))
	b.Add(tags.TargetCompID, client)
	return b
}

// Time writes a time as FIX does.
func Time(t time.Time) string { return t.UTC().Format("20060102-15:04:05.000") }

// logon finds the session of a client that connects, and answers its Logon. If only its number is refused, it returns the session
// with the error.
func (s *Server) logon(l *link, state *tls.ConnectionState, m wire.Message) (*Session, error) {
	client, seconds := m.Get(tags.SenderCompID), m.Get(tags.HeartBtInt)
	every, ok := wire.Number(seconds)
	switch {
	case m.Get(tags.MsgType) != "A":
		return nil, fmt.Errorf("MsgType (35): %.10q: log on first", m.Get(tags.MsgType))
	case client == "" || len(client) > compIDBytesMax:
		return nil, fmt.Errorf("SenderCompID (49): use 1 to %d bytes", compIDBytesMax)
	case m.Get(tags.TargetCompID) != s.config.CompID:
		return nil, fmt.Errorf("TargetCompID (56): %.40q: use %s", m.Get(tags.TargetCompID), s.config.CompID)
	case !ok || every < 1 || every > heartbeatMax:
		return nil, fmt.Errorf("HeartBtInt (108): %.10q: use 1 to %d seconds", seconds, heartbeatMax)
	case m.Get(tags.EncryptMethod) != "0" && m.Get(tags.EncryptMethod) != "":
		return nil, fmt.Errorf("EncryptMethod (98): %.10q: use 0", m.Get(tags.EncryptMethod))
	}
	l.heartbeat = time.Duration(every) * time.Second
	login, err := s.config.Login(state, m)
	if err != nil {
		return nil, err
	}
	one, err := s.open(login, client)
	if err != nil {
		return nil, err
	}
	defer one.arrived()
	return one, one.logon(l, login, m)
}

// open returns the session of a client, a new one if there is none. The caller must call arrived.
func (s *Server) open(login *Login, client string) (*Session, error) {
	key := login.Name + "\x00" + client
	s.mu.Lock()
	defer s.mu.Unlock()
	if one := s.sessions[key]; one != nil {
		one.comes()
		return one, nil
	}
	if s.stopped {
		return nil, errors.New("the gateway stops")
	}
	if err := s.makeRoom(login.Name); err != nil {
		return nil, err
	}
	one := &Session{server: s, owner: login.Name, client: client, coming: 1, file: s.config.Sessions.File(key)}
	one.resume()
	one.app = s.config.Begin(one)
	s.sessions[key] = one
	return one, nil
}

// makeRoom forgets a session if there are too many for another one of a login: the login's own that was left first, if it
// has one without a connection. Only if the login has less than its share, another one's is forgotten, of whoever has the
// most. REQUIRES: mu held.
func (s *Server) makeRoom(login string) error {
	of := map[string]int{}
	for key, one := range s.sessions {
		if left := one.Left(); !left.IsZero() && time.Since(left) > SessionKept {
			s.forget(key)
			continue
		}
		of[one.owner]++
	}
	full := of[login] >= loginSessionsMax
	if !full && len(s.sessions) < SessionsMax {
		return nil
	}
	victim, most, from := "", 0, time.Time{}
	for key, one := range s.sessions {
		left, has := one.Left(), of[one.owner]
		switch {
		case one.owner == login:
			has = SessionsMax + 1 // before all others
		case full:
			continue
		}
		if !left.IsZero() && (has > most || has == most && left.Before(from)) {
			victim, most, from = key, has, left
		}
	}
	switch {
	case victim != "":
		s.forget(victim)
		return nil
	case full:
		return fmt.Errorf("%d clients with this login are connected already: log one of them out, or use another gateway", loginSessionsMax)
	}
	return fmt.Errorf("%d clients are connected already: try again later, or use another gateway", SessionsMax)
}

// forget ends a session for good. REQUIRES: mu held.
func (s *Server) forget(key string) {
	one := s.sessions[key]
	delete(s.sessions, key)
	one.mu.Lock()
	one.file.Remove()
	one.mu.Unlock()
	go one.app.Forgotten() // which may take locks of its own
}

// numberOf returns the value of a tag that is a sequence number, or an error that names it.
func numberOf(m wire.Message, tag int, name string, min int64) (int64, error) {
	n, ok := wire.Number(m.Get(tag))
	if !ok || n < min || n > numberMax {
		return 0, fmt.Errorf("%s (%d): %.20q: use a number from %d to %d", name, tag, m.Get(tag), min, numberMax)
	}
	return n, nil
}

// numberMax bounds sequence numbers: many clients have 32 bits for them.
const numberMax = 1<<31 - 1

// plain makes an error's text fit for one line.
func plain(text string) string { return strings.Join(strings.Fields(text), " ") }
