// Package pgserver answers PostgreSQL clients, such as psql, Grafana and DBeaver, over
// version 3 of PostgreSQL's protocol. Statements are DuckDB's SQL over the tables of
// lake/query. Only queries are allowed.
//
// Clients also query PostgreSQL's system catalogs. Views with the same names answer them,
// see catalog.sql. A few constructs that DuckDB does not know are translated, see
// translate.go. DuckDB gets everything else as the client wrote it.
package pgserver

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
)

// Config says who may connect, and sets the limits. A field with its zero value gets its
// default.
type Config struct {
	// Access says who may connect.
	Access access.Rules
	// ConnectionsMax bounds the number of connected clients; default 100.
	ConnectionsMax int
	// StatementTimeout ends statements unless the client sets statement_timeout; default
	// 5 minutes.
	StatementTimeout time.Duration
	// StatementTimeoutMax is the longest statement_timeout that a client may set; default
	// 1 hour.
	StatementTimeoutMax time.Duration
	// IdleTimeout closes the connections of clients that send nothing; default 1 hour.
	IdleTimeout time.Duration
	// Log receives connections and failures; default: discarded.
	Log *slog.Logger
}

func (c Config) withDefaults() Config {
	if c.ConnectionsMax == 0 {
		c.ConnectionsMax = 100
	}
	if c.StatementTimeout == 0 {
		c.StatementTimeout = 5 * time.Minute
	}
	if c.StatementTimeoutMax == 0 {
		c.StatementTimeoutMax = time.Hour
	}
	c.StatementTimeoutMax = max(c.StatementTimeoutMax, c.StatementTimeout)
	if c.IdleTimeout == 0 {
		c.IdleTimeout = time.Hour
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

const (
	// loginTimeout bounds the time from connecting until the login is complete.
	loginTimeout = 30 * time.Second
	// loginsMax bounds the connections that have not logged in yet. One more closes the oldest, so that idle
	// connections cannot keep users out.
	loginsMax = 256
	// acceptPause is the wait for a free file descriptor.
	acceptPause = 100 * time.Millisecond
	// trustPoll is how often the certificates of connected clients are verified again.
	trustPoll = time.Second
)

// Server answers clients. It is safe for concurrent use.
type Server struct {
	config  Config
	engine  *query.Engine
	catalog *catalog
	metrics *meters

	ctx  context.Context // ends with the server
	stop context.CancelFunc
	done sync.WaitGroup // everything that Close waits for

	mu        sync.Mutex
	listeners map[net.Listener]struct{}
	arriving  []net.Conn          // not logged in yet, oldest first
	sessions  map[uint32]*session // by the process ID that a cancel request contains
}

// New returns a server that runs queries on an engine. The engine must outlive it.
func New(engine *query.Engine, config Config) (*Server, error) {
	defined, err := defineCatalog(context.Background(), engine)
	if err != nil {
		return nil, fmt.Errorf("system catalogs: %w", err)
	}
	return newServer(engine, defined, config), nil
}

func newServer(engine *query.Engine, defined *catalog, config Config) *Server {
	s := &Server{
		config: config.withDefaults(), engine: engine, catalog: defined, metrics: newMeters(),
		listeners: make(map[net.Listener]struct{}), sessions: make(map[uint32]*session),
	}
	s.ctx, s.stop = context.WithCancel(context.Background())
	s.done.Go(s.watchClients)
	if s.config.Access.TLS != nil || s.config.Access.FollowsPasswords() {
		s.done.Go(s.watchTrust)
	}
	return s
}

// ErrClosed is returned by Serve after Close.
var ErrClosed = errors.New("the SQL server is closed")

// Serve answers the clients of a listener until Close, which closes the listener.
func (s *Server) Serve(l net.Listener) error {
	if err := s.config.Access.Check(l.Addr()); err != nil {
		return err
	}
	if !s.listen(l) {
		l.Close()
		return ErrClosed
	}
	for {
		conn, err := l.Accept()
		if s.ctx.Err() != nil {
			if err == nil {
				conn.Close()
			}
			return ErrClosed
		}
		if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
			sleep.For(s.ctx, acceptPause)
			continue
		}
		if err != nil {
			return err
		}
		s.begin(conn)
	}
}

func (s *Server) listen(l net.Listener) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.listeners[l] = struct{}{}
	return s.ctx.Err() == nil
}

// begin serves a connection in a goroutine that Close waits for, unless the server is closed.
func (s *Server) begin(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		conn.Close()
		return
	}
	if s.arriving = append(s.arriving, conn); len(s.arriving) > loginsMax {
		s.metrics.refused.Inc()
		s.arriving[0].Close()
		s.arriving = slices.Delete(s.arriving, 0, 1)
	}
	s.done.Go(func() {
		defer s.arrived(conn)
		s.serve(conn)
	})
}

// arrived notes that a connection has logged in or ended.
func (s *Server) arrived(conn net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.arriving = slices.DeleteFunc(s.arriving, func(c net.Conn) bool { return c == conn })
}

// Close ends all connections and statements, and waits until they have ended.
func (s *Server) Close() {
	s.mu.Lock()
	s.stop()
	for l := range s.listeners {
		l.Close()
	}
	s.mu.Unlock()
	s.done.Wait()
}

// add registers a session with the process ID and key that cancel requests must contain.
// It fails if there are too many.
func (s *Server) add(c *session) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.sessions) >= s.config.ConnectionsMax {
		s.metrics.refused.Inc()
		return false
	}
	c.key = make([]byte, 4)
	_, _ = rand.Read(c.key) // never fails
	for c.id = 1; s.sessions[c.id] != nil; c.id++ {
	}
	s.sessions[c.id] = c
	s.metrics.connections.Set(float64(len(s.sessions)))
	return true
}

func (s *Server) remove(c *session) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.sessions, c.id)
	s.metrics.connections.Set(float64(len(s.sessions)))
}

// cancel ends the running statement of a session if the key is correct.
func (s *Server) cancel(id uint32, key []byte) {
	s.mu.Lock()
	c := s.sessions[id]
	s.mu.Unlock()
	if c != nil && subtle.ConstantTimeCompare(c.key, key) == 1 {
		c.interrupt(errCanceled)
	}
}

// watchTrust closes connections whose client certificate has expired or is no longer
// trusted.
func (s *Server) watchTrust() {
	ticker := time.NewTicker(trustPoll)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-s.ctx.Done():
			return
		}
		s.mu.Lock()
		for _, c := range s.sessions {
			if c.trusted != nil && c.trusted() != nil {
				s.config.Log.Info("a connection ends: its client's certificate or password is not valid any more", "client", c.conn.RemoteAddr().String())
				c.conn.Close()
			}
		}
		s.mu.Unlock()
	}
}
