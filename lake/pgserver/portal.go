package pgserver

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strconv"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/countinghouse/countinghouse/lake/query"
)

// sendGrace is how long a client may take to accept rows after its statement has timed
// out. Then the server closes the connection: such a client would not read an error
// either.
const sendGrace = 5 * time.Second

// bufferMax is the size up to which a portal keeps its buffer for the next rows.
const bufferMax = 4 << 20

// portal is a statement with its parameter values. It reads rows from the engine only as
// fast as the client takes them.
type portal struct {
	session *session
	of      *statement
	values  []*string
	formats []int16
	// fetchedAs, unless it is empty, has the formats of the running FETCH, which override those of a cursor.
	fetchedAs []int16
	skips     bool // a MOVE is running
	// holds is set for a cursor WITH HOLD, and isHeld once its transaction has committed.
	holds, isHeld bool
	declared      uint64      // the number of a cursor in its session
	use           *settingUse // set once a statement that uses settings has begun

	ctx    context.Context
	cancel context.CancelCauseFunc
	conn   *query.Conn   // set while there is a result
	result *query.Result // nil before the first row and after the last

	copier   *copier // set once a COPY has begun
	encoders []encoder
	vectors  []query.Vector
	next     int // row of vectors to send next
	rows     int // in vectors
	finished bool
	buffer   []byte
}

func (c *session) newPortal(s *statement, values []*string, formats []int16) *portal {
	p := &portal{session: c, of: s, values: values, formats: formats}
	if s.copy != nil {
		p.formats = []int16{s.copy.code()}
	}
	p.ctx, p.cancel = context.WithCancelCause(c.server.ctx)
	return p
}

// columns returns the columns of a statement, nil if it returns no rows.
func (s *statement) columns() []query.Column {
	switch {
	case s.copy != nil:
		return nil
	case s.query != nil:
		return s.query.Columns
	case s.command != nil:
		return s.command.columns
	}
	return nil
}

// formats returns the column formats of a command, and nil for other statements.
func (s *statement) formats() []int16 {
	if s.command != nil {
		return s.command.formats
	}
	return nil
}

func (p *portal) columns() []query.Column { return p.of.columns() }

// close ends the statement and returns its engine connection to the session.
func (p *portal) close() {
	p.cancel(nil)
	if p.result != nil {
		p.result.Close()
		p.result = nil
		p.session.server.metrics.running.Dec()
	}
	if p.use != nil {
		p.use.end()
	}
	if p.conn != nil {
		p.session.spare = append(p.session.spare, p.conn)
		p.conn = nil
	}
}

// execute sends up to rowsMax rows, or all if rowsMax is 0.
func (p *portal) execute(rowsMax int) error {
	c := p.session
	switch {
	case p.of.command != nil && p.of.command.cursor != nil:
		if err := c.openCursor(p.of.command.cursor, p.values); err != nil {
			return err
		}
		fallthrough
	case p.of.command != nil:
		return c.runCommand(p.of.command, p.formats)
	case p.of.query == nil:
		c.backend.Send(&pgproto3.EmptyQueryResponse{})
		return nil
	case c.state == failed:
		return errFailed
	case p.of.copy != nil:
		return p.copyAll()
	}
	sent, err := p.fetch(rowsMax)
	if err != nil {
		return err
	}
	if !p.finished {
		c.backend.Send(&pgproto3.PortalSuspended{})
		return nil
	}
	c.backend.Send(&pgproto3.CommandComplete{CommandTag: []byte("SELECT " + strconv.Itoa(sent))})
	return nil
}

// copyAll runs a COPY, which the protocol cannot suspend.
func (p *portal) copyAll() error {
	if p.ctx.Err() != nil {
		return &failure{code: "55000", message: "this COPY has run already", hint: "Bind its statement again."}
	}
	sent, err := p.fetch(0)
	if err != nil {
		return err
	}
	p.copier.end(p.session.backend)
	p.session.backend.Send(&pgproto3.CommandComplete{CommandTag: []byte("COPY " + strconv.Itoa(sent))})
	return nil
}

// fetch sends up to rowsMax rows, or all if rowsMax is 0, and returns their number.
func (p *portal) fetch(rowsMax int) (sent int, err error) {
	err = p.session.timed(p.ctx, p.cancel, func() (err error) {
		sent, err = p.send(rowsMax)
		return p.use.cause(err)
	})
	if !p.skips {
		p.session.server.metrics.rows.Add(float64(sent))
	}
	if err != nil || p.finished {
		p.close()
	}
	return sent, err
}

// send sends rows and returns their number.
func (p *portal) send(rowsMax int) (sent int, err error) {
	if p.finished {
		return 0, nil
	}
	if p.result == nil {
		if err := p.start(); err != nil {
			return 0, err
		}
	}
	p.chooseEncoders()
	begun := time.Now()
	defer func() { p.session.server.metrics.seconds.Observe(time.Since(begun).Seconds()) }()
	for rowsMax == 0 || sent < rowsMax {
		if p.next == p.rows {
			p.next = 0
			if p.vectors, p.rows, err = p.result.Next(); err != nil {
				return sent, err
			}
			if p.rows == 0 {
				p.finished = true
				return sent, nil
			}
		}
		if err := p.makeChanges(); err != nil {
			return sent, err
		}
		to := p.result.BatchEnd(p.next)
		if rowsMax > 0 {
			to = min(to, p.next+rowsMax-sent)
		}
		switch {
		case p.skips:
			p.buffer = p.buffer[:0]
		case p.copier != nil:
			p.buffer = p.copier.appendRows(p.buffer[:0], p.vectors, p.encoders, p.next, to)
		default:
			p.buffer = appendRows(p.buffer[:0], p.vectors, p.encoders, p.next, to)
		}
		if err := p.write(); err != nil {
			return sent, err
		}
		sent, p.next = sent+to-p.next, to
	}
	return sent, nil
}

func (p *portal) chooseEncoders() {
	formats := p.formats
	if len(p.fetchedAs) > 0 {
		formats = p.fetchedAs
	}
	p.encoders = p.encoders[:0]
	for i, column := range p.result.Columns {
		p.encoders = append(p.encoders, encoderOf(column.Type, formatOf(formats, i)))
	}
}

func (p *portal) start() (err error) {
	if p.conn, err = p.session.engine(); err != nil {
		return err
	}
	if err := p.conn.SetZone(p.ctx, p.session.settings.zone); err != nil {
		return err
	}
	at, err := p.session.pin(p.ctx)
	if err != nil {
		return err
	}
	current, err := p.withSettings()
	if err != nil {
		return err
	}
	if began := p.session.began; !began.IsZero() {
		current = current.At(began)
	}
	p.result, err = p.conn.RunAt(p.session.skipping(p.ctx), at, current, p.values)
	if err == nil {
		p.session.server.metrics.running.Inc()
	}
	if err := cmp.Or(p.session.checkAdmitted(), err); err != nil { // only now is it known which clusters were listed
		return err
	}
	if len(p.result.Columns) != len(p.of.query.Columns) {
		return errors.New("the columns have changed since the statement was prepared")
	}
	for i, column := range p.result.Columns {
		if typeOf(column.Type).oid != typeOf(p.of.query.Columns[i].Type).oid {
			return p.typeChanged(i)
		}
	}
	if p.of.copy != nil {
		p.copier = p.of.copy.begin(p.session.backend, p.of.query.Columns)
	}
	return nil
}

// typeChanged returns the error for a column that has another type than the client was told.
func (p *portal) typeChanged(i int) error {
	name := columnName(p.of.query.Columns[i].Name)
	if len(p.values) == 0 {
		return errors.New("the type of column " + name + " has changed since the statement was prepared")
	}
	return &failure{
		code: invalidValue, message: "with these values, column " + name + " has another type than when the statement was prepared",
		hint: "Cast a parameter that has a fraction to numeric, and NaN or Infinity to float8.",
	}
}

// write sends the buffer. A client that reads nothing can block the statement only until
// sendGrace after its timeout.
func (p *portal) write() error {
	c := p.session
	if err := c.backend.Flush(); err != nil { // send pending messages before the rows
		return err
	}
	stop := context.AfterFunc(p.ctx, func() { _ = c.conn.SetWriteDeadline(time.Now().Add(sendGrace)) })
	n, err := c.conn.Write(p.buffer)
	if cap(p.buffer) > bufferMax {
		p.buffer = nil
	}
	if !stop() && err == nil {
		_ = c.conn.SetWriteDeadline(time.Time{})
	}
	c.server.metrics.sentBytes.Add(float64(n))
	if errors.Is(err, os.ErrDeadlineExceeded) {
		c.conn.Close() // a message was sent only in part
	}
	return err
}
