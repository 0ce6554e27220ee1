package query

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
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

// Define runs statements that define schemas, views and macros for all sessions and
// connections. Each statement ends with a semicolon at the end of a line. Define does not
// check them: they must not come from users.
func (e *Engine) Define(ctx context.Context, script string) error {
	return execAll(ctx, func(ctx context.Context, statement string) error {
		_, err := e.db.ExecContext(ctx, statement)
		return err
	}, strings.Split(script, ";\n"))
}

// Conn is a connection that streams its results. It holds only a few megabytes of a
// result in memory. One result can be open at a time. Conn is not goroutine-safe.
type Conn struct {
	window
	conn bindings.Connection
}

// Connect opens a connection. The caller closes it.
func (e *Engine) Connect() (*Conn, error) {
	c, err := e.connectBare()
	if err != nil {
		return nil, err
	}
	if err := c.execute(context.Background(), numericMacros); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// connectBare opens a connection for the engine's own queries.
func (e *Engine) connectBare() (*Conn, error) {
	c := &Conn{}
	if bindings.Connect(e.native, &c.conn) == bindings.StateError {
		return nil, errors.New("DuckDB opens no more connections")
	}
	c.window = window{engine: e, key: rand.Text(), zone: e.zone, exec: c.execute, text: c.queryText}
	return c, nil
}

// Close ends the connection. Its result must be closed first.
func (c *Conn) Close() {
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
	return r.started(c.interruptible(ctx, func() error {
		var p bindings.PreparedStatement
		defer bindings.DestroyPrepare(&p)
		if bindings.Prepare(c.conn, query, &p) == bindings.StateError {
			return newError(bindings.PrepareError(p))
		}
		return r.start(p, args)
	}))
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
	return translated(&duckdb.Error{Msg: message})
}
