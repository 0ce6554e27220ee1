// Package sqlhttp passes a statement from an HTTP request to the SQL server, which only reads.
//
// Each request has a connection of its own, so no setting outlasts it. The result is gathered before the answer begins, so a
// statement that fails at its last row still gets an error status. Only a long CSV is sent in parts; see reply.
package sqlhttp

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

// Path takes statements by POST.
const Path = "/v1/sql"

const (
	requestBytesMax = 256 << 10
	rowsMax         = 100_000
	resultBytesMax  = 16 << 20
	callsMax        = 8 // whose statements run, or whose results are being sent

	turnWait      = 2 * time.Second  // for one of those calls to end
	loginWait     = 5 * time.Second  // for the SQL server
	statementWait = time.Minute      // from the login to the last row, or to the first part
	partsWait     = 15 * time.Minute // from the first part to the last
	transferWait  = 30 * time.Second // for a request's body, and for the caller to take the answer
)

// Server is the http.Handler of Path.
type Server struct {
	url   func() string
	turns chan struct{} // has a token for each call
	dial  pgconn.DialFunc
}

// New returns a server. url returns the SQL server's URL, which may have a password, and so is in no message.
func New(url func() string) *Server {
	return &Server{url: url, turns: make(chan struct{}, callsMax)}
}

// ServeHTTP answers with the result as JSON or CSV.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	q, err := questionOf(w, r)
	if err == nil {
		err = s.awaitTurn(r.Context())
	}
	if err != nil {
		httpapi.Refuse(w, err)
		return
	}
	defer func() { <-s.turns }()
	ctx, cancel := context.WithCancelCause(r.Context())
	defer cancel(nil)
	to := newReply(w, q.wantsCSV, cancel)
	defer to.limit.Stop()
	text, err := s.ask(ctx, q, to)
	if err != nil {
		to.fail(err)
		return
	}
	to.finish(text)
}

// Check returns why the SQL server lets nobody in, or nil.
func (s *Server) Check(ctx context.Context) error {
	conn, err := s.connect(ctx, nil)
	if err == nil {
		_ = conn.Close(ctx) // it has answered
	}
	return err
}

func (s *Server) awaitTurn(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, turnWait)
	defer cancel()
	select {
	case s.turns <- struct{}{}:
		return nil
	case <-ctx.Done():
		return status.Errorf(codes.ResourceExhausted, "%d statements are running over HTTP: call again, or use a PostgreSQL client", callsMax)
	}
}

var errSilent = status.Error(codes.Unavailable, "the SQL server does not answer: it is starting, or the log says why it has stopped")

func (s *Server) connect(ctx context.Context, settings map[string]string) (*pgconn.PgConn, error) {
	config, err := configOf(s.url())
	if err != nil {
		return nil, status.Error(codes.Internal, "the SQL server's address cannot be used: check the environment's variables that begin with PG")
	}
	config.RuntimeParams = settings
	if s.dial != nil {
		config.DialFunc = s.dial
	}
	ctx, cancel := context.WithTimeout(ctx, loginWait)
	defer cancel()
	conn, err := pgconn.ConnectConfig(ctx, config)
	if refusal, is := errors.AsType[*pgconn.PgError](err); is {
		return nil, statusOf(refusal)
	}
	if err != nil {
		return nil, errSilent
	}
	return conn, nil
}

// configOf overrides variables such as PGSSLMODE, which a user has set for other databases.
func configOf(address string) (*pgconn.Config, error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	options := u.Query()
	for name, value := range map[string]string{"sslmode": "prefer", "target_session_attrs": "any"} {
		if !options.Has(name) {
			options.Set(name, value)
		}
	}
	u.RawQuery = options.Encode()
	config, err := pgconn.ParseConfig(u.String())
	if err != nil {
		return nil, err
	}
	config.MaxProtocolMessageBodyLen = resultBytesMax
	return config, nil
}

// ask returns the rest of the answer's body. If ctx ends first, pgconn asks the SQL server to cancel the statement.
func (s *Server) ask(ctx context.Context, q *question, to *reply) ([]byte, error) {
	conn, err := s.connect(ctx, q.settings)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	text, err := run(ctx, conn, q, to)
	if _, isExplained := status.FromError(err); isExplained {
		return text, err
	}
	if refusal, is := errors.AsType[*pgconn.PgError](err); is {
		refusal.Message += placeIn(q.sql, int(refusal.Position))
		return nil, statusOf(refusal)
	}
	if _, isLong := errors.AsType[*pgproto3.ExceededMaxBodyLenErr](err); isLong {
		return nil, invalid("a row has more than %d MiB: use a PostgreSQL client", resultBytesMax>>20)
	}
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return nil, status.Errorf(codes.DeadlineExceeded, "the statement was cancelled after %.0f s: add a condition on time, or use a PostgreSQL client", statementWait.Seconds())
	}
	return nil, status.Error(codes.Unavailable, "the connection to the SQL server has ended before the result: call again")
}

func run(ctx context.Context, conn *pgconn.PgConn, q *question, to *reply) ([]byte, error) {
	statement, err := conn.Prepare(ctx, "", q.sql, nil)
	switch {
	case err != nil:
		return nil, err
	case strings.TrimSpace(q.sql) == "":
		return nil, status.Error(codes.InvalidArgument, "send one query, such as: select 1")
	case len(statement.Fields) == 0: // such as SET, which would have no effect, and COPY, whose rows would be missed
		return nil, status.Error(codes.InvalidArgument, "send one query, such as: select 1. For settings and CSV, add ?timeZone=, ?skipClusters= or ?format=csv")
	case len(statement.ParamOIDs) != len(q.parameters):
		return nil, status.Errorf(codes.InvalidArgument, "the statement has %d parameters, and the request %d: send %s", len(statement.ParamOIDs), len(q.parameters), jsonForm)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	rows := conn.ExecPrepared(ctx, "", q.parameters, nil, nil)
	result := newResult(q, rows.FieldDescriptions(), to.sendPart)
	for rows.NextRow() {
		if full := result.add(rows.Values()); full != nil {
			cancel()
			_, _ = rows.Close() // it reports the cancellation
			if q.maxRows == 0 {
				return nil, full
			}
			return result.end(true), nil
		}
	}
	if _, err := rows.Close(); err != nil {
		return nil, err
	}
	return result.end(false), nil
}

// placeIn words an error's position, which counts characters from 1. It returns "" for none.
func placeIn(sql string, position int) string {
	if position < 1 {
		return ""
	}
	characters := []rune(sql)
	lines := strings.Split(string(characters[:min(position-1, len(characters))]), "\n")
	return fmt.Sprintf(", in line %d, column %d", len(lines), utf8.RuneCountInString(lines[len(lines)-1])+1)
}

// codesByState maps the beginnings of SQLSTATEs to gRPC codes. All others mean a fault of the statement.
var codesByState = map[string]codes.Code{
	"08":    codes.Unavailable,       // the connection
	"28":    codes.Unavailable,       // our own login, which is no fault of the caller
	"53300": codes.ResourceExhausted, // too many clients
	"57":    codes.Unavailable,       // the server stops
	"58":    codes.Unavailable,       // a file or a cluster cannot be read
	"XX":    codes.Internal,
}

func statusOf(e *pgconn.PgError) error {
	code := codes.InvalidArgument
	for state, c := range codesByState {
		if strings.HasPrefix(e.Code, state) {
			code = c
		}
	}
	message := strings.TrimSpace(fmt.Sprintf("%s (SQLSTATE %s)\n%s", e.Message, e.Code, e.Hint))
	return status.Error(code, strings.ToValidUTF8(message, "?"))
}
