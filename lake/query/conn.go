package query

import (
	"context"
	"errors"
	"fmt"
	"time"

	bindings "github.com/duckdb/duckdb-go-bindings"
	"github.com/duckdb/duckdb-go/v2"
)

// interruptAgain is the pause between interrupts of a call that continues after its
// context has ended. DuckDB loses an interrupt that comes just before the work begins.
const interruptAgain = 100 * time.Millisecond

// openNative returns a second handle of a database that duckdb-go has open. duckdb-go
// collects each result in memory, outside the memory limit, before it returns the first
// row. Conn uses the C library directly, which can stream.
func openNative(name string) (db bindings.Database, err error) {
	var config bindings.Config
	defer bindings.DestroyConfig(&config)
	if bindings.CreateConfig(&config) == bindings.StateError || bindings.SetConfig(config, "duckdb_api", "go") == bindings.StateError {
		return db, errors.New("DuckDB refuses its configuration")
	}
	var message string
	if bindings.GetOrCreateFromCache(duckdb.GetInstanceCache(), name, &db, config, &message) == bindings.StateError {
		return db, errors.New(message)
	}
	return db, nil
}

// Conn is a connection that streams its results. It holds only a few megabytes of a
// result in memory. One result can be open at a time. Conn is not goroutine-safe.
type Conn struct {
	window
	conn bindings.Connection
}

// idleMax is how many closed connections the engine keeps, so that the next ones find their views defined.
const idleMax = 8

// Connect opens a connection. The caller closes it.
func (e *Engine) Connect() (*Conn, error) {
	if c := e.takeIdle(); c != nil {
		return c, nil
	}
	return e.connectBare()
}

func (e *Engine) takeIdle() (c *Conn) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if n := len(e.idle); n > 0 {
		c, e.idle = e.idle[n-1], e.idle[:n-1]
	}
	return c
}

// connectBare opens a connection without views. For the engine's own queries, the caller ends it with disconnect.
func (e *Engine) connectBare() (*Conn, error) {
	var conn bindings.Connection
	if bindings.Connect(e.native, &conn) == bindings.StateError {
		return nil, errors.New("DuckDB opens no more connections")
	}
	return newConn(e.newWindow(), conn), nil
}

func newConn(w window, conn bindings.Connection) *Conn {
	c := &Conn{window: w, conn: conn}
	c.exec, c.text = c.execute, c.queryText
	return c
}

// Close ends the connection. Its result must be closed first.
func (c *Conn) Close() {
	if c.conn.Ptr == nil {
		return
	}
	e := c.engine
	// Any statement makes DuckDB free what it holds of the last one.
	err := c.execute(context.Background(), "SET SESSION TimeZone = "+quote(e.zone.String()))
	c.letGo()
	next := newConn(c.window, c.conn)
	next.zone, c.conn = e.zone, bindings.Connection{}
	isKept := err == nil && e.keepIdle(next)
	if !isKept {
		next.disconnect()
	}
}

func (e *Engine) keepIdle(c *Conn) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.closed || len(e.idle) == idleMax {
		return false
	}
	e.idle = append(e.idle, c)
	return true
}

func (c *Conn) disconnect() {
	bindings.Disconnect(&c.conn)
	c.close()
}

func (c *Conn) execute(ctx context.Context, statement string) error {
	return c.interruptible(ctx, func() error {
		var r bindings.Result
		defer bindings.DestroyResult(&r)
		if bindings.Query(c.conn, statement, &r) == bindings.StateError {
			return newError(bindings.ResultError(&r))
		}
		return nil
	})
}

// stream starts one of the engine's own queries, without checking it.
func (c *Conn) stream(ctx context.Context, query string, args ...*string) (*Result, error) {
	r := &Result{conn: c, ctx: ctx}
	return r.started(r.startUnchecked(query, args))
}

// streamRows is stream for a SELECT over files. DuckDB binds it only once; see Result.run.
func (c *Conn) streamRows(ctx context.Context, query string) (*Result, error) {
	return c.stream(ctx, "FROM query($1)", &query)
}

// queryText is window.text.
func (c *Conn) queryText(ctx context.Context, query, argument string) (text string, err error) {
	r, err := c.stream(ctx, query, &argument)
	if err != nil {
		return "", err
	}
	defer r.Close()
	for { // to the end, or Close would interrupt the transaction
		vectors, rows, err := r.Next()
		if err != nil || rows == 0 {
			return text, err
		}
		text = string(vectors[0].Bytes(0))
	}
}

// interruptible calls DuckDB and interrupts the call when ctx ends.
func (c *Conn) interruptible(ctx context.Context, call func() error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	done, left := make(chan struct{}), make(chan struct{})
	stop := context.AfterFunc(ctx, func() {
		defer close(left)
		again := time.NewTicker(interruptAgain)
		defer again.Stop()
		for {
			bindings.Interrupt(c.conn)
			select {
			case <-done:
				return
			case <-again.C:
			}
		}
	})
	err := call()
	close(done)
	if !stop() {
		<-left // otherwise it could interrupt the next call
	}
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", context.Cause(ctx), err)
	}
	return err
}

func newError(message string) error {
	return translated(&duckdb.Error{Msg: outerLine.ReplaceAllString(message, "")})
}
