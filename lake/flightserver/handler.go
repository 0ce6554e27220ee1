package flightserver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/lake/query"
)

// handler answers calls. It keeps no state for clients: the handle of a prepared
// statement contains the whole statement.
type handler struct {
	flightsql.BaseServer
	config  Config
	engine  *query.Engine
	metrics *meters
	slots   chan struct{} // holds one element for each running statement

	running sync.WaitGroup
}

// close waits until all statements have ended. No calls may be running.
func (h *handler) close() {
	h.running.Wait()
}

// begin returns a connection to the engine, and a function that releases it.
func (h *handler) begin() (*query.Conn, func(), error) {
	select {
	case h.slots <- struct{}{}:
	default:
		h.metrics.refused.Inc()
		return nil, nil, status.Error(codes.ResourceExhausted, "too many statements run: try again later")
	}
	c, err := h.engine.Connect()
	if err != nil {
		<-h.slots
		return nil, nil, err
	}
	h.running.Add(1)
	return c, func() { h.end(c) }, nil
}

func (h *handler) end(c *query.Conn) {
	c.Close()
	<-h.slots
	h.running.Done()
}

// skipping returns a context that leaves out the clusters that a header of the call names.
func (h *handler) skipping(ctx context.Context) (context.Context, error) {
	names := strings.Join(metadata.ValueFromIncomingContext(ctx, query.SkipSetting), ",")
	if err := h.engine.CheckSkipped(names); err != nil {
		return nil, h.fail(err)
	}
	return query.Skipping(ctx, names), nil
}

// statement is the content of a handle.
type statement struct {
	Text   string
	Values []*string `json:",omitempty"`
}

func (s statement) handle() []byte {
	b, _ := json.Marshal(s) // strings always marshal
	return b
}

func statementOf(handle []byte) (s statement, err error) {
	if err := json.Unmarshal(handle, &s); err != nil {
		return s, status.Error(codes.InvalidArgument, "the handle is not one of this server")
	}
	return s, nil
}

// prepare describes a statement. If it has values, the columns are those of its result with them.
func (h *handler) prepare(ctx context.Context, text string, values ...*string) (columns, parameters *arrow.Schema, err error) {
	ctx, err = h.skipping(ctx)
	if err != nil {
		return nil, nil, err
	}
	c, end, err := h.begin()
	if err != nil {
		return nil, nil, err
	}
	defer end()
	ctx, cancel := context.WithTimeoutCause(ctx, h.config.StatementTimeout, errTimeout)
	defer cancel()
	s, err := c.Prepare(ctx, text, nil)
	if err != nil {
		return nil, nil, h.fail(err)
	}
	if values != nil {
		if s.Columns, err = c.ColumnsFor(ctx, s, values); err != nil {
			return nil, nil, h.fail(err)
		}
	}
	if columns, err = schemaOf(s.Columns); err != nil {
		return nil, nil, h.fail(err)
	}
	given := make([]query.Column, len(s.Parameters))
	for i, t := range s.Parameters {
		given[i] = query.Column{Name: fmt.Sprintf("$%d", i+1), Type: t}
	}
	parameters, err = schemaOf(given)
	return columns, parameters, err
}

var errTimeout = errors.New("the statement took longer than the server allows: ask for less, for example for a shorter time")

// fail converts an error to the form that clients get.
func (h *handler) fail(err error) error {
	h.metrics.failed.Inc()
	code := codes.InvalidArgument
	switch {
	case errors.Is(err, query.ErrReadOnly):
		code = codes.PermissionDenied
	case errors.Is(err, errTimeout):
		code, err = codes.DeadlineExceeded, errTimeout
	case errors.Is(err, context.Canceled):
		code = codes.Canceled
	case errors.Is(err, query.ErrCluster):
		code = codes.Unavailable
	case errors.Is(err, query.ErrMemory), errors.Is(err, query.ErrSpill), errors.Is(err, query.ErrTooLarge):
		code = codes.ResourceExhausted
	}
	h.config.Log.Debug("a statement failed", "error", err)
	return status.Error(code, err.Error())
}

// run starts a statement and sends its rows in the background.
func (h *handler) run(ctx context.Context, s statement) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	ctx, err := h.skipping(ctx)
	if err != nil {
		return nil, nil, err
	}
	c, end, err := h.begin()
	if err != nil {
		return nil, nil, err
	}
	h.metrics.statements.Inc()
	h.metrics.running.Inc()
	client := ctx // ends when the client disconnects
	ctx, cancel := context.WithTimeoutCause(ctx, h.config.StatementTimeout, errTimeout)
	finish := func() {
		cancel()
		h.metrics.running.Dec()
		end()
	}
	result, schema, err := start(ctx, c, s)
	if err != nil {
		finish()
		return nil, nil, h.fail(err)
	}
	chunks := make(chan flight.StreamChunk)
	go func() {
		defer finish()
		defer result.Close()
		defer close(chunks)
		if err := h.send(ctx, chunks, schema, result); err != nil {
			select {
			case chunks <- flight.StreamChunk{Err: h.fail(err)}:
			case <-client.Done():
			}
		}
	}()
	return schema, chunks, nil
}

func start(ctx context.Context, c *query.Conn, s statement) (*query.Result, *arrow.Schema, error) {
	prepared, err := c.Prepare(ctx, s.Text, nil)
	if err != nil {
		return nil, nil, err
	}
	result, err := c.Run(ctx, prepared, s.Values)
	if err != nil {
		return nil, nil, err
	}
	schema, err := schemaOf(result.Columns)
	if err != nil {
		result.Close()
	}
	return result, schema, err
}

func (h *handler) send(ctx context.Context, to chan<- flight.StreamChunk, schema *arrow.Schema, from *query.Result) error {
	for {
		vectors, rows, err := from.Next()
		if err != nil || rows == 0 {
			return err
		}
		for begin := 0; begin < rows; {
			end := from.BatchEnd(begin)
			batch := batchOf(schema, vectors, begin, end-begin)
			select {
			case to <- flight.StreamChunk{Data: batch}:
				h.metrics.rows.Add(float64(end - begin))
			case <-ctx.Done():
				batch.Release()
				return context.Cause(ctx)
			}
			begin = end
		}
	}
}

// info tells a client where to get the rows of a result.
func (h *handler) info(d *flight.FlightDescriptor, ticket []byte, schema *arrow.Schema) *flight.FlightInfo {
	return &flight.FlightInfo{
		Endpoint: []*flight.FlightEndpoint{{Ticket: &flight.Ticket{Ticket: ticket}}}, FlightDescriptor: d,
		Schema: flight.SerializeSchema(schema, h.Alloc), TotalRecords: -1, TotalBytes: -1,
	}
}

// GetFlightInfoStatement implements flightsql.Server.
func (h *handler) GetFlightInfoStatement(ctx context.Context, q flightsql.StatementQuery, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	schema, _, err := h.prepare(ctx, q.GetQuery())
	if err != nil {
		return nil, err
	}
	ticket, err := flightsql.CreateStatementQueryTicket(statement{Text: q.GetQuery()}.handle())
	if err != nil {
		return nil, err
	}
	return h.info(d, ticket, schema), nil
}

// GetSchemaStatement implements flightsql.Server.
func (h *handler) GetSchemaStatement(ctx context.Context, q flightsql.StatementQuery, _ *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	schema, _, err := h.prepare(ctx, q.GetQuery())
	if err != nil {
		return nil, err
	}
	return &flight.SchemaResult{Schema: flight.SerializeSchema(schema, h.Alloc)}, nil
}

// DoGetStatement implements flightsql.Server.
func (h *handler) DoGetStatement(ctx context.Context, t flightsql.StatementQueryTicket) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	s, err := statementOf(t.GetStatementHandle())
	if err != nil {
		return nil, nil, err
	}
	return h.run(ctx, s)
}

// CreatePreparedStatement implements flightsql.Server.
func (h *handler) CreatePreparedStatement(ctx context.Context, r flightsql.ActionCreatePreparedStatementRequest) (out flightsql.ActionCreatePreparedStatementResult, err error) {
	out.DatasetSchema, out.ParameterSchema, err = h.prepare(ctx, r.GetQuery())
	out.Handle = statement{Text: r.GetQuery()}.handle()
	return out, err
}

// ClosePreparedStatement implements flightsql.Server.
func (h *handler) ClosePreparedStatement(context.Context, flightsql.ActionClosePreparedStatementRequest) error {
	return nil
}

// DoPutPreparedStatementQuery implements flightsql.Server. It returns a new handle that
// contains the statement and its parameter values.
func (h *handler) DoPutPreparedStatementQuery(_ context.Context, q flightsql.PreparedStatementQuery, r flight.MessageReader, _ flight.MetadataWriter) ([]byte, error) {
	s, err := statementOf(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, err
	}
	rows := int64(0)
	for r.Next() {
		batch := r.RecordBatch()
		if rows += batch.NumRows(); rows > 1 {
			return nil, status.Error(codes.InvalidArgument, "a statement runs with one row of values: send it once for each")
		}
		if batch.NumRows() == 1 {
			if s.Values, err = valuesOf(batch); err != nil {
				return nil, status.Error(codes.InvalidArgument, err.Error())
			}
		}
	}
	return s.handle(), r.Err()
}

// GetFlightInfoPreparedStatement implements flightsql.Server.
func (h *handler) GetFlightInfoPreparedStatement(ctx context.Context, q flightsql.PreparedStatementQuery, d *flight.FlightDescriptor) (*flight.FlightInfo, error) {
	s, err := statementOf(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, err
	}
	schema, _, err := h.prepare(ctx, s.Text, s.Values...)
	if err != nil {
		return nil, err
	}
	return h.info(d, d.Cmd, schema), nil
}

// GetSchemaPreparedStatement implements flightsql.Server.
func (h *handler) GetSchemaPreparedStatement(ctx context.Context, q flightsql.PreparedStatementQuery, _ *flight.FlightDescriptor) (*flight.SchemaResult, error) {
	s, err := statementOf(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, err
	}
	schema, _, err := h.prepare(ctx, s.Text, s.Values...)
	if err != nil {
		return nil, err
	}
	return &flight.SchemaResult{Schema: flight.SerializeSchema(schema, h.Alloc)}, nil
}

// DoGetPreparedStatement implements flightsql.Server.
func (h *handler) DoGetPreparedStatement(ctx context.Context, q flightsql.PreparedStatementQuery) (*arrow.Schema, <-chan flight.StreamChunk, error) {
	s, err := statementOf(q.GetPreparedStatementHandle())
	if err != nil {
		return nil, nil, err
	}
	return h.run(ctx, s)
}
