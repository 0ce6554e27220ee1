package fix

import (
	"context"
	"crypto/tls"
	_ "embed" // for Dictionary
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/singleflight"
	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/gateways/fix/books"
	"github.com/countinghouse/countinghouse/gateways/fix/journal"
	"github.com/countinghouse/countinghouse/gateways/fix/past"
	"github.com/countinghouse/countinghouse/gateways/fix/received"
	"github.com/countinghouse/countinghouse/gateways/fix/session"
	"github.com/countinghouse/countinghouse/gateways/fix/tags"
	"github.com/countinghouse/countinghouse/gateways/fix/wire"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Dictionary is a data dictionary for the libraries of the QuickFIX family: an XML file of all messages that the gateway
// takes and sends.
//
//go:embed FIX44.xml
var Dictionary []byte

// CompID is the exchange's CompID in every session.
const CompID = "COUNTINGHOUSE"

// Access says who may do what.
type Access interface {
	// TLS returns the configuration of connections, nil for none.
	TLS() *tls.Config
	// Login authenticates a client by its certificate or by the credentials in its Logon. state is nil without TLS.
	Login(state *tls.ConnectionState, username, password string) (*Holder, error)
}

// Holder is an authenticated client.
type Holder struct {
	// Name identifies the client and its role. Sessions belong to this name.
	Name string
	// Account is the only one that the holder may trade for, 0 for all of its participant.
	Account uint64
	// May returns an error if the holder may not call a method of the exchange.
	May func(method string) error
	// Operator names a holder that is an operator to the exchange. It is zero for others.
	Operator record.Act
}

// Options configure a Server.
type Options struct {
	// Exchange is the connection to the exchange.
	Exchange grpc.ClientConnInterface
	// Storage reads the shards.
	Storage *client.Client
	// Lake has the trimmed records of orders. It may be nil.
	Lake *feed.LakeServer
	// Tapes have the trades.
	Tapes  *tape.Set
	Access Access
	// Sessions is the directory in which sessions are stored, so that they survive a restart; empty for none.
	Sessions string
	// Rate is how many messages a second a client may send, on average.
	Rate int
	Log  *slog.Logger
}

// Server serves clients. It is safe for concurrent use.
type Server struct {
	options  Options
	entry    pb.OrderEntryClient
	market   pb.MarketDataClient
	accounts pb.AccountsClient
	sessions *session.Server
	kept     *journal.Dir // sessions
	metrics  metrics

	listed   *listed.List
	past     past.Reader
	records  records
	books    *books.Set
	answers  atomic.Uint64 // for ids of reports that have no record
	searches chan struct{} // semaphore for searches of the shards

	probing singleflight.Group
	down    sync.Map // by shard: the time at which it last did not answer

	endsWait, recallWait time.Duration // endsMax and recallMax, except in tests

	opening sync.Once // sets what follows, at the first logon
	feed    *final.Feed
	era     context.Context // ends when the known orders may be void; see keepHistory
	endEra  context.CancelFunc
	release func() // ends keepHistory

	running context.Context // ends what follows the exchange and the shards
	stop    context.CancelFunc
	working sync.WaitGroup
}

// New returns a server.
func New(o Options) (*Server, error) {
	if o.Storage == nil {
		return nil, errors.New("execution reports are made from the records of the shards: give the gateway --shards")
	}
	s := &Server{
		options: o, entry: pb.NewOrderEntryClient(batch.Over(o.Exchange)), market: pb.NewMarketDataClient(o.Exchange), accounts: pb.NewAccountsClient(o.Exchange),
		endsWait: endsMax, recallWait: recallMax,
	}
	if o.Sessions != "" {
		var err error
		if s.kept, err = journal.Open(o.Sessions, session.SessionKept, session.SessionsMax, o.Log); err != nil {
			return nil, err
		}
	}
	s.metrics = newMetrics(s)
	s.forget()
	s.past = past.Reader{Storage: o.Storage, Lake: o.Lake, Log: o.Log, Recent: s.recent, Live: func(account, id uint64) *state { return s.follower(account).exact(id) }}
	s.books = books.New(s.market)
	s.searches = make(chan struct{}, searchersMax)
	s.sessions = session.New(session.Config{
		CompID: CompID, TLS: o.Access.TLS(), Login: s.login, Begin: s.begin, Sessions: s.kept,
		Refused: func(reason string) { s.metrics.refused.WithLabelValues(reason).Inc() }, Log: o.Log,
	})
	return s, nil
}

// Serve lets clients connect until l is closed.
func (s *Server) Serve(l net.Listener) error { return s.sessions.Serve(l) }

// Stop logs all clients out, and waits up to grace for them. The listener must be closed already.
func (s *Server) Stop(grace time.Duration) {
	s.opening.Do(func() { s.release = func() {} })
	s.release()
	late := time.AfterFunc(grace, s.stop) // cancels calls that still wait for the exchange
	defer late.Stop()
	s.sessions.Stop(grace)
	s.stop()
	s.working.Wait()
	if err := s.kept.Close(); err != nil {
		s.options.Log.Warn("the directory of FIX sessions is not closed", "error", err)
	}
}

// login is what a client has logged on with.
type login struct {
	*Holder
	received received.Reports // the reports that the client already has
	cancels  bool             // its orders end with the connection
}

// login checks the sender of a Logon.
func (s *Server) login(state *tls.ConnectionState, m wire.Message) (*session.Login, error) {
	username, password := m.Get(tags.Username), m.Get(tags.Password)
	h, err := s.options.Access.Login(state, username, password)
	if err == nil {
		err = h.May(pb.MarketData_Instruments_FullMethodName)
	}
	if err != nil {
		return nil, err
	}
	has, err := received.FromLogon(m)
	if err == nil && !has.Until.IsZero() && h.Account == 0 {
		err = errors.New("RawData (96): only a login for one account can ask for its reports")
	}
	if err != nil {
		return nil, err
	}
	cancels, err := wantsCancels(m, h)
	if err != nil {
		return nil, err
	}
	if !s.open() {
		return nil, errStops
	}
	s.confirm(s.running, s.recallWait) // so that a stored session of another history does not resume
	return &session.Login{Name: fmt.Sprintf("%s, account %d", h.Name, h.Account), Holder: &login{h, has, cancels}, Valid: func() error {
		now, err := s.options.Access.Login(state, username, password)
		if err == nil && (now.Name != h.Name || now.Account != h.Account) {
			err = errors.New("the login stands for somebody else now: log on again")
		}
		return err
	}}, nil
}
