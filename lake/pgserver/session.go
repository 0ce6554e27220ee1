package pgserver

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/countinghouse/countinghouse/lake/query"
	"github.com/countinghouse/countinghouse/lake/query/sqltext"
)

const (
	statementsMax = 1000 // prepared statements of a session
	portalsMax    = 8    // open portals of a session; each has a connection to the engine
	unflushedMax  = 256  // messages whose short answers are kept until the client asks for them
)

// The transaction states of PostgreSQL's protocol. Clients cannot write, so a
// transaction consists only of its state.
const (
	idle          = 'I'
	inTransaction = 'T'
	failed        = 'E'
)

type session struct {
	server  *Server
	conn    net.Conn
	socket  net.Conn  // conn without TLS
	tls     *tls.Conn // nil without TLS
	trusted func() error
	backend *pgproto3.Backend
	user    string
	id      uint32
	key     []byte

	settings   *settings
	state      byte
	began      time.Time     // set in a transaction that may have several statements
	isReady    bool          // the client has sent nothing since ReadyForQuery
	pinned     *query.Pinned // what the transaction reads, if it reads one state
	savepoints []savepoint
	declared   uint64 // counts cursors
	statements map[string]*statement
	portals    map[string]*portal
	spare      []*query.Conn // connections to the engine without a portal
	types      *pgtype.Map

	mu       sync.Mutex
	running  context.CancelCauseFunc // ends the running statement; nil if none runs
	activity activity
}

// statement is a prepared statement. Either command or query is set. Both are nil for an
// empty statement.
type statement struct {
	command    *command
	query      *query.Statement
	parameters []uint32    // type OIDs
	copy       *copyFormat // set if the query's rows are sent as those of COPY
	source     *source     // set if the query uses settings
	sent, path string      // a query before its translation, and the search path that it was prepared for

	// Of one that Parse has prepared:
	text     string // see shown
	prepared time.Time
}

// run answers messages until the client disconnects or violates the protocol.
func (c *session) run() {
	c.state, c.types = idle, pgtype.NewMap()
	c.statements, c.portals = make(map[string]*statement), make(map[string]*portal)
	defer c.release()
	if c.ready() != nil {
		return
	}
	skip := false // after an error, until the next Sync
	for n := 1; ; n++ {
		patience, expired := c.patience()
		_ = c.conn.SetReadDeadline(time.Now().Add(patience))
		m, err := c.backend.Receive()
		if err != nil {
			c.leave(err, expired)
			return
		}
		c.isReady = false
		switch m := m.(type) {
		case *pgproto3.Terminate:
			return
		case *pgproto3.Sync:
			skip = false
			if c.state == idle {
				c.closePortals()
			}
			err = c.ready()
		case *pgproto3.Query:
			if err = c.simpleQuery(m.String); err != nil {
				c.fail(err)
			}
			if c.closePortal(""); c.state == idle {
				c.closePortals()
			}
			err = c.ready()
		case *pgproto3.Flush:
			err = c.backend.Flush()
		default:
			if skip {
				continue
			}
			if err = c.extended(m); err != nil {
				c.fail(err)
				skip = true
			}
			if _, long := m.(*pgproto3.Describe); skip || long || n%unflushedMax == 0 {
				err = c.backend.Flush()
			}
		}
		if err != nil || c.server.ctx.Err() != nil {
			return
		}
	}
}

// leave tells the client why its connection is closed, unless the client has closed it.
func (c *session) leave(err, expired error) {
	var long *pgproto3.ExceededMaxBodyLenErr
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		c.server.metrics.idle.Inc()
		c.fatal(expired)
	case errors.As(err, &long):
		c.fatal(&failure{code: limitExceeded, message: err.Error()})
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, net.ErrClosed):
	default:
		c.fatal(&failure{code: protocolViolation, message: err.Error()})
	}
}

// fatal reports an error after which the connection is closed.
func (c *session) fatal(err error) {
	_ = c.conn.SetWriteDeadline(time.Now().Add(time.Second))
	c.backend.Send(failureOf(err).response("FATAL"))
	_ = c.backend.Flush() // the client may be gone
}

func (c *session) ready() error {
	_ = c.conn.SetWriteDeadline(time.Time{}) // a canceled statement may have left a deadline
	if c.state == idle {
		c.enter(idle, true)
	}
	c.isReady = true
	c.noteIdle()
	c.warnOfZone()
	c.reportSettings()
	c.backend.Send(&pgproto3.ReadyForQuery{TxStatus: c.state})
	return c.backend.Flush()
}

// fail reports an error to the client. An open transaction becomes failed.
func (c *session) fail(err error) {
	f := failureOf(err)
	c.server.metrics.failed.Inc()
	switch f {
	case errCanceled:
		c.server.metrics.canceled.Inc()
	case errTimeout:
		c.server.metrics.timedOut.Inc()
	}
	if f.code == internalError {
		c.server.config.Log.Warn("a statement failed", "user", c.user, "error", err)
	}
	c.backend.Send(f.response("ERROR"))
	if c.state == idle {
		c.enter(idle, false)
	} else {
		c.state = failed
	}
}

// release closes the session's portals and connections to the engine.
func (c *session) release() {
	c.closeEveryPortal()
	c.unpin()
	for _, conn := range c.spare {
		conn.Close()
	}
}

// closePortals closes the portals that end with a transaction.
func (c *session) closePortals() {
	for name, p := range c.portals {
		if !p.isHeld {
			c.closePortal(name)
		}
	}
}

func (c *session) closeEveryPortal() {
	for name := range c.portals {
		c.closePortal(name)
	}
}

func (c *session) closePortal(name string) {
	if p := c.portals[name]; p != nil {
		p.close()
		delete(c.portals, name)
	}
}

// engine returns an unused connection to the engine.
func (c *session) engine() (*query.Conn, error) {
	if n := len(c.spare); n > 0 {
		conn := c.spare[n-1]
		c.spare = c.spare[:n-1]
		return conn, nil
	}
	return c.server.engine.Connect()
}

// skipping returns a context that leaves out the clusters that the session has named, and has its search path.
func (c *session) skipping(ctx context.Context) context.Context {
	ctx = query.Searching(ctx, schemasOf(c.settings.get(searchPath)))
	return query.Skipping(ctx, c.settings.get(query.SkipSetting))
}

func (c *session) interrupt(why error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running != nil {
		c.running(why)
	}
}

// timed calls f. If the client cancels the statement or the statement timeout expires meanwhile, timed calls cancel,
// which ends ctx. If f fails and ctx has ended, timed returns the cause in place of f's error.
func (c *session) timed(ctx context.Context, cancel context.CancelCauseFunc, f func() error) error {
	timer := time.AfterFunc(c.settings.timeout, func() { cancel(errTimeout) })
	defer timer.Stop()
	set := func(running context.CancelCauseFunc) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.running = running
	}
	set(cancel)
	defer set(nil)
	err := f()
	if cause := context.Cause(ctx); err != nil && cause != nil {
		return cause
	}
	return err
}

// prepare prepares the statement that the tokens form.
func (c *session) prepare(tokens []sqltext.Token, parameters []uint32) (*statement, error) {
	if len(tokens) == 0 {
		return &statement{}, nil
	}
	if known, err := c.commandOf(tokens); known != nil && known.cursor != nil {
		return c.prepareCursor(known, parameters)
	} else if known != nil || err != nil {
		return &statement{command: known}, err
	}
	if c.state == failed {
		return nil, errFailed
	}
	if tokens[0].Is("copy") {
		return c.prepareCopy(tokens[1:], parameters)
	}
	if isTypeLookup(tokens) {
		tokens, parameters = sqltext.Tokens(typeLookup), []uint32{pgtype.OIDArrayOID}
	}
	return c.prepareQuery(tokens, parameters)
}

// prepareQuery prepares a statement that the engine runs.
func (c *session) prepareQuery(tokens []sqltext.Token, parameters []uint32) (*statement, error) {
	types := make([]string, len(parameters))
	for i, oid := range parameters {
		types[i] = declaredType(c.types, oid)
	}
	conn, err := c.engine()
	if err != nil {
		return nil, err
	}
	defer func() { c.spare = append(c.spare, conn) }()
	ctx, cancel := context.WithCancelCause(c.server.ctx)
	defer cancel(nil)
	s := &statement{sent: sqltext.Join(tokens), path: c.settings.get(searchPath)}
	err = c.timed(ctx, cancel, func() (err error) {
		text, err := c.translate(tokens)
		if err != nil {
			return err
		}
		if strings.Contains(text, misplacedSet) {
			return errMisplacedSet
		}
		if strings.Contains(text, settingsKey) {
			s.source = &source{text: text, types: types}
			var use *settingUse
			text, use = c.useSettings(text)
			defer use.end()
		}
		if s.query, err = conn.Prepare(c.skipping(ctx), text, types); err != nil {
			c.server.config.Log.Debug("a statement was refused", "user", c.user, "error", err, "statement", s.sent, "translated", text)
			return withOffset(ctx, conn, err, s.sent)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for i, p := range s.query.Parameters {
		oid := typeOf(p).oid
		if i < len(parameters) && parameters[i] != 0 && parameters[i] != pgtype.UnknownOID {
			oid = parameters[i]
		}
		s.parameters = append(s.parameters, oid)
	}
	return s, nil
}

var errFailed = &failure{code: failedTransaction, message: "the transaction has failed", hint: "End it by ROLLBACK."}

func statementsOf(text string) ([][]sqltext.Token, error) {
	if len(text) > query.TextBytesMax {
		return nil, query.ErrLong
	}
	return sqltext.Statements(sqltext.Tokens(text)), nil
}

// simpleQuery runs all statements of a text.
func (c *session) simpleQuery(text string) error {
	c.noteActive(shown(text))
	all, err := statementsOf(text)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		c.backend.Send(&pgproto3.EmptyQueryResponse{})
	}
	if len(all) > 1 {
		c.noteBegin()
	}
	for _, tokens := range all {
		c.server.metrics.statements.Inc()
		s, err := c.prepare(tokens, nil)
		if err != nil {
			return withPosition(err, text)
		}
		if len(s.parameters) > 0 {
			return &failure{code: "42P02", message: "there is no parameter $1", hint: "Parameters need the extended protocol."}
		}
		p := c.newPortal(s, nil, nil)
		c.describe(p.columns(), s.formats(), false)
		err = p.execute(0)
		p.close()
		if err != nil {
			return err
		}
	}
	return nil
}

// describe sends the columns of a result. If there are none, it sends NoData, but only if the argument none is true.
func (c *session) describe(columns []query.Column, formats []int16, none bool) {
	switch {
	case columns != nil:
		c.backend.Send(rowDescription(columns, formats))
	case none:
		c.backend.Send(&pgproto3.NoData{})
	}
}

func (c *session) extended(m pgproto3.FrontendMessage) error {
	switch m := m.(type) {
	case *pgproto3.Parse:
		return c.parse(m)
	case *pgproto3.Bind:
		return c.bind(m)
	case *pgproto3.Describe:
		if m.ObjectType == 'P' {
			p, err := c.portal(m.Name)
			if err != nil {
				return err
			}
			c.describe(p.columns(), p.formats, true)
			return nil
		}
		s, err := c.statement(m.Name)
		if err != nil {
			return err
		}
		c.backend.Send(&pgproto3.ParameterDescription{ParameterOIDs: s.parameters})
		c.describe(s.columns(), s.formats(), true)
		return nil
	case *pgproto3.Execute:
		c.server.metrics.statements.Inc()
		p, err := c.portal(m.Portal)
		if err != nil {
			return err
		}
		c.noteActive(p.of.text)
		return p.execute(int(m.MaxRows))
	case *pgproto3.Close:
		if m.ObjectType == 'P' {
			c.closePortal(m.Name)
		} else {
			delete(c.statements, m.Name)
		}
		c.backend.Send(&pgproto3.CloseComplete{})
		return nil
	}
	return &failure{code: featureNotSupported, message: "the server does not know this message"}
}

func (c *session) statement(name string) (*statement, error) {
	if s := c.statements[name]; s != nil {
		return s, nil
	}
	return nil, &failure{code: invalidStatementName, message: "there is no prepared statement " + quoteName(name)}
}

func (c *session) portal(name string) (*portal, error) {
	if p := c.portals[name]; p != nil {
		return p, nil
	}
	return nil, &failure{code: invalidCursorName, message: "there is no portal " + quoteName(name)}
}

func (c *session) parse(m *pgproto3.Parse) error {
	text := shown(m.Query)
	c.noteActive(text)
	all, err := statementsOf(m.Query)
	if err != nil {
		return err
	}
	if len(all) > 1 {
		return &failure{code: syntaxError, message: "send one statement at a time: a prepared statement can not have several"}
	}
	if _, replaces := c.statements[m.Name]; !replaces && len(c.statements) >= statementsMax {
		return &failure{code: limitExceeded, message: "there are too many prepared statements", hint: "Close some, for example by DEALLOCATE ALL."}
	}
	var tokens []sqltext.Token
	if len(all) == 1 {
		tokens = all[0]
	}
	s, err := c.prepare(tokens, m.ParameterOIDs)
	if err != nil {
		return withPosition(err, m.Query)
	}
	s.text, s.prepared = text, time.Now()
	c.statements[m.Name] = s
	c.backend.Send(&pgproto3.ParseComplete{})
	return nil
}

func (c *session) bind(m *pgproto3.Bind) error {
	s, err := c.statement(m.PreparedStatement)
	if err == nil {
		s, err = c.underPath(s)
	}
	if err != nil {
		return err
	}
	if len(m.Parameters) != len(s.parameters) {
		return &failure{code: protocolViolation, message: "the number of values is not that of parameters"}
	}
	values := make([]*string, len(m.Parameters))
	for i, b := range m.Parameters {
		if values[i], err = parameterText(c.types, s.parameters[i], formatOf(m.ParameterFormatCodes, i), b); err != nil {
			return &failure{code: invalidText, message: err.Error()}
		}
	}
	c.closePortal(m.DestinationPortal)
	// pgproto3 reuses the memory of a message, so copy the formats.
	if err := c.open(m.DestinationPortal, c.newPortal(s, values, append([]int16(nil), m.ResultFormatCodes...))); err != nil {
		return err
	}
	c.backend.Send(&pgproto3.BindComplete{})
	return nil
}

// open registers a portal under a name.
func (c *session) open(name string, p *portal) error {
	if len(c.portals) >= portalsMax {
		p.close()
		return &failure{code: limitExceeded, message: "there are too many open portals", hint: "Close result sets that are not read any more."}
	}
	c.portals[name] = p
	return nil
}
