// Package flightserver answers clients of Arrow Flight SQL, such as the ADBC and JDBC
// drivers, from the tables of lake/query. Results travel as columns, which is much
// cheaper than PostgreSQL's protocol. It suits clients that read many rows.
package flightserver

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"runtime/debug"
	"time"

	"github.com/apache/arrow-go/v18/arrow/flight"
	"github.com/apache/arrow-go/v18/arrow/flight/flightsql"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/prometheus/client_golang/prometheus"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/query"
)

// Config says who may connect, and sets the limits. A field with its zero value gets its
// default.
type Config struct {
	// Access says who may connect.
	Access access.Rules
	// StatementsMax bounds the number of running statements; default 20. A statement runs
	// until the client has taken all its rows. Further statements are rejected.
	StatementsMax int
	// StatementTimeout ends statements; default 5 minutes.
	StatementTimeout time.Duration
	// Log receives failures; default: discarded.
	Log *slog.Logger
}

// Server answers clients. It is safe for concurrent use.
type Server struct {
	config  Config
	grpc    *grpc.Server
	handler *handler
}

// New returns a server that runs queries on an engine. The engine must outlive it.
func New(engine *query.Engine, config Config) (*Server, error) {
	if config.StatementsMax == 0 {
		config.StatementsMax = 20
	}
	if config.StatementTimeout == 0 {
		config.StatementTimeout = 5 * time.Minute
	}
	if config.Log == nil {
		config.Log = slog.New(slog.DiscardHandler)
	}
	h := &handler{config: config, engine: engine, metrics: newMeters(), slots: make(chan struct{}, config.StatementsMax)}
	h.Alloc = memory.DefaultAllocator
	for id, value := range serverInfo {
		if err := h.RegisterSqlInfo(id, value); err != nil {
			return nil, err
		}
	}
	g := newGate(config.Access)
	options := append(surviving(config.Log), grpc.ChainUnaryInterceptor(g.unary), grpc.ChainStreamInterceptor(g.stream))
	if config.Access.Host != nil {
		return nil, errors.New("a certificate in Access.Host is only for PostgreSQL's clients: give Access.TLS")
	}
	if rules := &config.Access; rules.TLS != nil {
		options = append(options, grpc.Creds(rules.TLS.Credentials(rules.ServerTLS())))
	}
	s := &Server{config: config, grpc: grpc.NewServer(options...), handler: h}
	flight.RegisterFlightServiceServer(s.grpc, flightsql.NewFlightServer(h))
	return s, nil
}

// surviving returns interceptors that turn a panic into the error of its call. The library panics at some malformed
// messages.
func surviving(log *slog.Logger) []grpc.ServerOption {
	catch := func(method string, err *error) {
		if p := recover(); p != nil {
			log.Error("a call panicked", "method", method, "panic", p, "stack", string(debug.Stack()))
			*err = status.Error(codes.Internal, "the request could not be handled; the server's log has the details")
		}
	}
	return []grpc.ServerOption{
		grpc.ChainUnaryInterceptor(func(ctx context.Context, in any, info *grpc.UnaryServerInfo, next grpc.UnaryHandler) (_ any, err error) {
			defer catch(info.FullMethod, &err)
			return next(ctx, in)
		}),
		grpc.ChainStreamInterceptor(func(server any, s grpc.ServerStream, info *grpc.StreamServerInfo, next grpc.StreamHandler) (err error) {
			defer catch(info.FullMethod, &err)
			return next(server, s)
		}),
	}
}

// Serve answers the clients of a listener until Close, which closes the listener.
func (s *Server) Serve(l net.Listener) error {
	if err := s.config.Access.Check(l.Addr()); err != nil {
		return err
	}
	if s.config.Access.TLS == nil {
		l = s.config.Access.Users.Listen(l)
	}
	if err := s.grpc.Serve(l); err != nil && !errors.Is(err, grpc.ErrServerStopped) {
		return err
	}
	return nil
}

// Close ends all connections and statements, and waits until they have ended.
func (s *Server) Close() {
	s.grpc.Stop()
	s.handler.close()
}

// Collector returns the server's metrics.
func (s *Server) Collector() prometheus.Collector { return s.handler.metrics }

// serverInfo tells clients what the server supports.
var serverInfo = map[flightsql.SqlInfo]any{
	flightsql.SqlInfoFlightSqlServerName: "Countinghouse", flightsql.SqlInfoFlightSqlServerVersion: "1", flightsql.SqlInfoFlightSqlServerArrowVersion: "18",
	flightsql.SqlInfoFlightSqlServerReadOnly: true, flightsql.SqlInfoFlightSqlServerSql: true, flightsql.SqlInfoFlightSqlServerSubstrait: false,
	flightsql.SqlInfoFlightSqlServerTransaction: int32(flightsql.SqlTransactionNone), flightsql.SqlInfoFlightSqlServerCancel: false,
	flightsql.SqlInfoFlightSqlServerStatementTimeout: int32(0), flightsql.SqlInfoFlightSqlServerTransactionTimeout: int32(0),
	flightsql.SqlInfoDDLCatalog: false, flightsql.SqlInfoDDLSchema: false, flightsql.SqlInfoDDLTable: false,
	flightsql.SqlInfoIdentifierCase: int64(flightsql.SqlCaseSensitivityCaseInsensitive), flightsql.SqlInfoIdentifierQuoteChar: `"`,
	flightsql.SqlInfoQuotedIdentifierCase: int64(flightsql.SqlCaseSensitivityCaseInsensitive),
}
