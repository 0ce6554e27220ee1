package pgserver

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"regexp"
	"runtime/debug"
	"strings"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lake/pgserver/access"
)

const (
	// messageBytesMax bounds the size of a client's message.
	messageBytesMax = 16 << 20
	// loginBytesMax bounds it before the client is authenticated.
	loginBytesMax = 10 << 10
	scramSHA256   = "SCRAM-SHA-256"
)

func (s *Server) serve(conn net.Conn) {
	defer conn.Close()
	defer func() { // a panic in one session must not end the others
		if p := recover(); p != nil {
			s.config.Log.Error("a session panicked and was closed; please report this", "client", conn.RemoteAddr().String(), "panic", p, "stack", string(debug.Stack()))
		}
	}()
	leave := context.AfterFunc(s.ctx, func() { conn.Close() })
	defer leave()
	c := &session{server: s, conn: conn, socket: conn, backend: pgproto3.NewBackend(conn, conn), activity: activity{Start: time.Now()}}
	_ = conn.SetDeadline(time.Now().Add(loginTimeout))
	startup, err := c.greet()
	if err == nil && startup == nil {
		return // it was a cancel request
	}
	if err == nil {
		err = c.login(startup)
	}
	if err != nil {
		s.config.Log.Info("a client was not let in", "client", conn.RemoteAddr().String(), "error", err)
		c.fatal(err)
		return
	}
	s.arrived(conn)
	defer s.remove(c)
	s.metrics.accepted.Inc()
	s.config.Log.Info("a client is connected", "client", conn.RemoteAddr().String(), "user", c.user, "application", c.settings.get("application_name"))
	_ = conn.SetDeadline(time.Time{})
	c.run()
}

// greet reads the messages before the login and starts TLS if the client requests it and
// the server has a certificate. It returns nil after a cancel request.
func (c *session) greet() (*pgproto3.StartupMessage, error) {
	config := c.server.config.Access.ServerTLS()
	for {
		m, err := c.backend.ReceiveStartupMessage()
		if err != nil {
			return nil, err
		}
		switch m := m.(type) {
		case *pgproto3.CancelRequest:
			c.server.cancel(m.ProcessID, m.SecretKey)
			return nil, nil
		case *pgproto3.GSSEncRequest:
			if _, err := c.conn.Write([]byte("N")); err != nil {
				return nil, err
			}
		case *pgproto3.SSLRequest:
			if config == nil || c.tls != nil {
				if _, err := c.conn.Write([]byte("N")); err != nil {
					return nil, err
				}
				continue
			}
			if _, err := c.conn.Write([]byte("S")); err != nil {
				return nil, err
			}
			encrypted := tls.Server(c.conn, config)
			if err := encrypted.Handshake(); err != nil {
				return nil, err
			}
			c.conn, c.tls, c.backend = encrypted, encrypted, pgproto3.NewBackend(encrypted, encrypted)
		case *pgproto3.StartupMessage:
			if config != nil && c.tls == nil {
				return nil, &failure{code: invalidAuthorization, message: "the connection is not encrypted", hint: "Connect with sslmode=require."}
			}
			return m, nil
		}
	}
}

// login authenticates the client and sends the parameters that it expects.
func (c *session) login(m *pgproto3.StartupMessage) error {
	c.backend.SetMaxBodyLen(loginBytesMax)
	c.user = m.Parameters["user"]
	if err := c.authenticate(); err != nil {
		c.server.metrics.denials.Inc()
		return err
	}
	c.backend.SetMaxBodyLen(messageBytesMax)
	if name := m.Parameters["database"]; name != databaseName && name != c.user && name != "" {
		return &failure{code: invalidCatalogName, message: "there is no database " + quoteName(name), hint: "The only one is " + databaseName + "."}
	}
	c.settings = newSettings(c.server.config, c.server.engine.Zone)
	c.settings.user, c.settings.checkSkipped = c.user, c.server.engine.CheckSkipped
	if err := c.settings.logIn(startupSettings(m.Parameters)); err != nil {
		return err
	}
	if !c.server.add(c) {
		return &failure{code: tooManyConnections, message: "there are too many connections", hint: "Close some, or raise the limit of the server."}
	}
	c.backend.Send(&pgproto3.AuthenticationOk{})
	c.reportSettings()
	c.backend.Send(&pgproto3.BackendKeyData{ProcessID: c.id, SecretKey: c.key})
	return nil
}

func (c *session) authenticate() error {
	rules := &c.server.config.Access
	if c.tls != nil {
		state := c.tls.ConnectionState()
		err := rules.Admits(state)
		if err == nil {
			verify := rules.TLS.ServerConfig().VerifyConnection
			c.trusted = func() error { return verify(state) }
			return nil
		}
		if !errors.Is(err, access.ErrNoCertificate) {
			return &failure{code: invalidAuthorization, message: err.Error()}
		}
	}
	needsPassword, err := rules.NeedsPassword(func() error { return rules.Users.Check(c.socket) })
	if err != nil {
		return &failure{code: invalidAuthorization, message: err.Error()}
	}
	if !needsPassword {
		return nil
	}
	if err := c.checkPassword(); err != nil {
		return &failure{code: invalidPassword, message: "login of " + quoteName(c.user) + ": " + err.Error()}
	}
	return nil
}

// checkAdmitted refuses a certificate that may not read a cluster that was added since the login.
func (c *session) checkAdmitted() error {
	hasCertificate := c.tls != nil && len(c.tls.ConnectionState().PeerCertificates) > 0
	if !hasCertificate {
		return nil
	}
	if err := c.server.config.Access.Admits(c.tls.ConnectionState()); err != nil {
		return &failure{code: insufficientRight, message: err.Error()}
	}
	return nil
}

func (c *session) checkPassword() error {
	c.backend.Send(&pgproto3.AuthenticationSASL{AuthMechanisms: []string{scramSHA256}})
	m, err := c.ask(pgproto3.AuthTypeSASL)
	if err != nil {
		return err
	}
	first, ok := m.(*pgproto3.SASLInitialResponse)
	if !ok || first.AuthMechanism != scramSHA256 {
		return errors.New("the client does not use " + scramSHA256)
	}
	exchange, answer, err := c.server.config.Access.Begin(c.user, first.Data)
	if err != nil {
		return err
	}
	c.backend.Send(&pgproto3.AuthenticationSASLContinue{Data: answer})
	if m, err = c.ask(pgproto3.AuthTypeSASLContinue); err != nil {
		return err
	}
	last, ok := m.(*pgproto3.SASLResponse)
	if !ok {
		return errors.New("the client breaks the login off")
	}
	if answer, err = exchange.Finish(last.Data); err != nil {
		return err
	}
	if rules := &c.server.config.Access; rules.FollowsPasswords() {
		c.trusted = func() error { return rules.CheckUnchanged(c.user, exchange) }
	}
	c.backend.Send(&pgproto3.AuthenticationSASLFinal{Data: answer})
	return nil
}

// ask sends all pending messages to the client and returns its answer.
func (c *session) ask(kind uint32) (pgproto3.FrontendMessage, error) {
	if err := c.backend.Flush(); err != nil {
		return nil, err
	}
	if err := c.backend.SetAuthType(kind); err != nil {
		return nil, err
	}
	return c.backend.Receive()
}

// White space separates options, unless a backslash escapes it.
var optionWord, escapedCharacter = regexp.MustCompile(`(?s)(?:\\.|\S)+`), regexp.MustCompile(`(?s)\\(.)`)

// startupSettings returns the settings among the startup parameters. This includes
// settings in options, such as "-c statement_timeout=1min".
func startupSettings(parameters map[string]string) map[string]string {
	out := make(map[string]string)
	for name, value := range parameters {
		switch name {
		case "user", "database", "replication":
		case "options":
			for _, word := range optionWord.FindAllString(value, -1) {
				setting := strings.TrimLeft(strings.TrimPrefix(escapedCharacter.ReplaceAllString(word, "$1"), "-c"), "-")
				if name, value, ok := strings.Cut(setting, "="); ok {
					out[strings.ReplaceAll(name, "-", "_")] = value
				}
			}
		default:
			if !strings.HasPrefix(name, "_pq_.") {
				out[name] = value
			}
		}
	}
	return out
}
