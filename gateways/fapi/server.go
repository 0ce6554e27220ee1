package fapi

import (
	"context"
	"encoding/json"
	"log/slog"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/exchange/batch"
	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/signature"
	"github.com/countinghouse/countinghouse/gateways/internal/final"
	"github.com/countinghouse/countinghouse/gateways/listed"
	"github.com/countinghouse/countinghouse/gateways/tape"
	"github.com/countinghouse/countinghouse/identity/author"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Access says who may do what.
type Access interface {
	// Market returns an error if the sender of a request may not see market data.
	Market(r *http.Request) error
	// Holder returns the owner of an API key, or nil.
	Holder(apiKey string) *Holder
}

// Options configure a Server.
type Options struct {
	// Exchange is the connection to the exchange.
	Exchange grpc.ClientConnInterface
	// Storage reads the shards. Without it there are no trades, no bars, and no order history from before the server's
	// start, and queries and account streams are provisional.
	Storage *client.Client
	// Tapes have the trades; nil without Storage.
	Tapes  *tape.Set
	Access Access
	// CallMax is the timeout of a call. ReadMax is how long a client may take to read a message.
	CallMax, ReadMax time.Duration
	Log              *slog.Logger
}

// Server serves the API. It is safe for concurrent use.
type Server struct {
	options  Options
	entry    pb.OrderEntryClient
	market   pb.MarketDataClient
	accounts pb.AccountsClient

	listed  *listed.List
	topics  topics
	traders traders

	feed        func() *final.Feed // needs Storage, like digests
	digests     func() *tape.Digests
	durable     atomic.Uint64 // global sequence number of a recent durable answer
	finalWait   time.Duration // finalMax, except in tests
	defaultSpan time.Duration // likewise defaultSpan

	sockets atomic.Int64
	running context.Context // ends all streams
	stop    context.CancelFunc
}

// New returns a server. Stop ends its streams.
func New(o Options) *Server {
	s := &Server{
		options: o, entry: pb.NewOrderEntryClient(batch.Over(o.Exchange)), market: pb.NewMarketDataClient(o.Exchange), accounts: pb.NewAccountsClient(o.Exchange),
	}
	s.listed = listed.New(s.market, o.Log, strings.ToLower) // streams have names in lower case only
	s.running, s.stop = context.WithCancel(context.Background())
	s.feed, s.finalWait, s.defaultSpan = sync.OnceValue(s.openFeed), finalMax, defaultSpan
	s.digests = sync.OnceValue(func() *tape.Digests { return tape.NewDigests(s.running, o.Storage, s.feed()) })
	s.topics.server, s.traders.server = s, s
	s.traders.loads, s.traders.updates = make(chan struct{}, loadsMax), make(chan struct{}, loadsMax)
	return s
}

// Stop ends all streams.
func (s *Server) Stop() { s.stop() }

// Sockets returns how many WebSocket connections are open.
func (s *Server) Sockets() int { return int(s.sockets.Load()) }

// Followed returns how many accounts are followed, and how many different streams.
func (s *Server) Followed() (accounts, streams int) {
	s.traders.mu.Lock()
	accounts = len(s.traders.known)
	s.traders.mu.Unlock()
	s.topics.mu.Lock()
	defer s.topics.mu.Unlock()
	return accounts, len(s.topics.known)
}

// who is the authentication that a call requires.
type who int

const (
	anybody who = iota // anybody who may see market data
	keyed              // an API key
	signed             // an API key and a signature
)

// call is an endpoint of the API.
type call struct {
	verb, path string
	who        who
	method     string // the exchange's method that the key's holder must be allowed to call
	known      string // the accepted parameters
	answer     func(*Server, *request) (any, error)
}

const (
	orderKnown  = "symbol orderId origClientOrderId"
	submitKnown = "symbol side positionSide type timeInForce quantity price reduceOnly newClientOrderId newOrderRespType closePosition workingType priceProtect priceMatch selfTradePreventionMode"
	amendKnown  = orderKnown + " side quantity price priceMatch"

	conditionalKnown = "symbol algoId clientAlgoId"
)

var calls = []call{
	{"GET", "/fapi/v1/ping", anybody, "", "", (*Server).ping},
	{"GET", "/fapi/v1/time", anybody, "", "", (*Server).time},
	{"GET", "/fapi/v1/exchangeInfo", anybody, "", "", (*Server).exchangeInfo},
	{"GET", "/fapi/v1/depth", anybody, "", "symbol limit", (*Server).depth},
	{"GET", "/fapi/v1/trades", anybody, "", "symbol limit", (*Server).trades},
	{"GET", "/fapi/v1/aggTrades", anybody, "", "symbol fromId startTime endTime limit", (*Server).aggTrades},
	{"GET", "/fapi/v1/klines", anybody, "", "symbol interval startTime endTime limit", (*Server).klines},
	{"GET", "/fapi/v1/ticker/24hr", anybody, "", "symbol", (*Server).ticker},
	{"GET", "/fapi/v1/ticker/price", anybody, "", "symbol", (*Server).price},
	{"GET", "/fapi/v2/ticker/price", anybody, "", "symbol", (*Server).price},
	{"GET", "/fapi/v1/ticker/bookTicker", anybody, "", "symbol", (*Server).bookTicker},
	{"GET", "/fapi/v1/openInterest", anybody, "", "symbol", (*Server).openInterest},
	{"GET", "/fapi/v1/historicalTrades", anybody, "", "symbol fromId limit", (*Server).trades},
	{"GET", "/fapi/v1/premiumIndex", anybody, "", "symbol", (*Server).premiumIndex},
	{"GET", "/fapi/v1/markPriceKlines", anybody, "", "symbol interval startTime endTime limit", (*Server).klines},
	{"GET", "/fapi/v1/continuousKlines", anybody, "", "pair contractType interval startTime endTime limit", byPair((*Server).klines)},
	{"GET", "/fapi/v1/indexPriceKlines", anybody, "", "pair interval startTime endTime limit", byPair((*Server).klines)},
	{"GET", "/fapi/v1/fundingRate", anybody, "", "symbol startTime endTime limit", (*Server).fundingRate},
	{"GET", "/fapi/v1/fundingInfo", anybody, "", "", (*Server).none},

	{"POST", "/fapi/v1/order", signed, pb.OrderEntry_Submit_FullMethodName, submitKnown, (*Server).submit},
	{"POST", "/fapi/v1/order/test", signed, pb.OrderEntry_Submit_FullMethodName, submitKnown, (*Server).testOrder},
	{"GET", "/fapi/v1/order", signed, pb.OrderEntry_LiveOrders_FullMethodName, orderKnown, (*Server).order},
	{"PUT", "/fapi/v1/order", signed, pb.OrderEntry_Amend_FullMethodName, amendKnown, (*Server).amend},
	{"DELETE", "/fapi/v1/order", signed, pb.OrderEntry_Cancel_FullMethodName, orderKnown, (*Server).cancel},
	{"GET", "/fapi/v1/openOrder", signed, pb.OrderEntry_LiveOrders_FullMethodName, orderKnown, (*Server).openOrder},
	{"GET", "/fapi/v1/openOrders", signed, pb.OrderEntry_LiveOrders_FullMethodName, "symbol", (*Server).openOrders},
	{"DELETE", "/fapi/v1/allOpenOrders", signed, pb.OrderEntry_CancelAll_FullMethodName, "symbol", (*Server).cancelAll},
	{"POST", "/fapi/v1/batchOrders", signed, pb.OrderEntry_Submit_FullMethodName, "batchOrders", (*Server).submitBatch},
	{"PUT", "/fapi/v1/batchOrders", signed, pb.OrderEntry_Amend_FullMethodName, "batchOrders", (*Server).amendBatch},
	{"DELETE", "/fapi/v1/batchOrders", signed, pb.OrderEntry_Cancel_FullMethodName, "symbol orderIdList orderidlist origClientOrderIdList origclientorderidlist", (*Server).cancelBatch},
	{"GET", "/fapi/v1/allOrders", signed, pb.OrderEntry_LiveOrders_FullMethodName, "symbol orderId startTime endTime limit", (*Server).allOrders},
	{"POST", "/fapi/v1/countdownCancelAll", signed, pb.Countdowns_CancelAfter_FullMethodName, "symbol countdownTime", (*Server).countdown},

	{"POST", "/fapi/v1/algoOrder", signed, pb.OrderEntry_Submit_FullMethodName, strings.Replace(submitKnown, "newClientOrderId", "clientAlgoId algoType triggerPrice", 1), conditional((*Server).submit)},
	{"GET", "/fapi/v1/algoOrder", signed, pb.OrderEntry_LiveOrders_FullMethodName, conditionalKnown, conditional((*Server).conditionalOrder)},
	{"DELETE", "/fapi/v1/algoOrder", signed, pb.OrderEntry_Cancel_FullMethodName, conditionalKnown, conditional((*Server).cancelConditional)},
	{"GET", "/fapi/v1/openAlgoOrders", signed, pb.OrderEntry_LiveOrders_FullMethodName, "symbol algoType algoId", conditional((*Server).openOrders)},
	{"GET", "/fapi/v1/allAlgoOrders", signed, pb.OrderEntry_LiveOrders_FullMethodName, "symbol algoId startTime endTime limit", conditional((*Server).allOrders)},
	{"DELETE", "/fapi/v1/algoOpenOrders", signed, pb.OrderEntry_CancelAll_FullMethodName, "symbol", conditional((*Server).cancelAll)},

	{"GET", "/fapi/v1/userTrades", signed, pb.Accounts_Account_FullMethodName, "symbol orderId fromId startTime endTime limit", (*Server).userTrades},
	{"GET", "/fapi/v1/income", signed, pb.Accounts_Account_FullMethodName, "symbol incomeType startTime endTime page limit", (*Server).income},

	{"GET", "/fapi/v2/account", signed, pb.Accounts_Account_FullMethodName, "", v2((*Server).account)},
	{"GET", "/fapi/v3/account", signed, pb.Accounts_Account_FullMethodName, "", (*Server).account},
	{"GET", "/fapi/v2/balance", signed, pb.Accounts_Account_FullMethodName, "", (*Server).balance},
	{"GET", "/fapi/v3/balance", signed, pb.Accounts_Account_FullMethodName, "", (*Server).balance},
	{"GET", "/fapi/v2/positionRisk", signed, pb.Accounts_Account_FullMethodName, "symbol", v2((*Server).positionRisk)},
	{"GET", "/fapi/v3/positionRisk", signed, pb.Accounts_Account_FullMethodName, "symbol", (*Server).positionRisk},
	{"GET", "/fapi/v1/symbolConfig", signed, pb.Accounts_Account_FullMethodName, "symbol", (*Server).symbolConfig},
	{"GET", "/fapi/v1/accountConfig", signed, pb.Accounts_Account_FullMethodName, "", (*Server).accountConfig},
	{"GET", "/fapi/v1/leverageBracket", signed, pb.Accounts_Account_FullMethodName, "symbol", (*Server).leverageBracket},
	{"GET", "/fapi/v1/commissionRate", signed, pb.Accounts_Account_FullMethodName, "symbol", (*Server).commissionRate},
	{"GET", "/fapi/v1/positionSide/dual", signed, pb.Accounts_Account_FullMethodName, "", (*Server).positionMode},
	{"POST", "/fapi/v1/positionSide/dual", signed, pb.Accounts_Account_FullMethodName, "dualSidePosition", (*Server).setPositionMode},
	{"GET", "/fapi/v1/multiAssetsMargin", signed, pb.Accounts_Account_FullMethodName, "", (*Server).assetsMode},
	{"POST", "/fapi/v1/multiAssetsMargin", signed, pb.Accounts_Account_FullMethodName, "multiAssetsMargin", (*Server).setAssetsMode},
	{"POST", "/fapi/v1/marginType", signed, pb.Accounts_Account_FullMethodName, "symbol marginType", (*Server).setMarginType},
	{"POST", "/fapi/v1/leverage", signed, pb.Accounts_Account_FullMethodName, "symbol leverage", (*Server).setLeverage},

	{"POST", "/fapi/v1/listenKey", keyed, pb.MarketData_Executions_FullMethodName, "", (*Server).listenKey},
	{"PUT", "/fapi/v1/listenKey", keyed, pb.MarketData_Executions_FullMethodName, "listenKey", (*Server).listenKey},
	{"DELETE", "/fapi/v1/listenKey", keyed, pb.MarketData_Executions_FullMethodName, "listenKey", (*Server).closeListenKey},

	// python-binance asks the spot API whether it is up. When ccxt loads markets, it asks for spot and coin-margined markets,
	// spot coins and margin pairs. There are none.
	{"GET", "/api/v3/ping", anybody, "", "", (*Server).ping},
	{"GET", "/api/v3/time", anybody, "", "", (*Server).time},
	{"GET", "/api/v3/exchangeInfo", anybody, "", "", (*Server).noMarkets},
	{"GET", "/dapi/v1/exchangeInfo", anybody, "", "", (*Server).noMarkets},
	{"GET", "/sapi/v1/margin/isolated/allPairs", signed, pb.Accounts_Account_FullMethodName, "", (*Server).none},
	{"GET", "/sapi/v1/capital/config/getall", signed, pb.Accounts_Account_FullMethodName, "", (*Server).none},
	{"GET", "/sapi/v1/margin/allPairs", signed, pb.Accounts_Account_FullMethodName, "", (*Server).none},
	{"GET", "/sapi/v1/system/status", anybody, "", "", (*Server).status},
}

// Calls passes the pattern and handler of each REST endpoint to add.
func (s *Server) Calls(add func(pattern string, h http.Handler)) {
	for i := range calls {
		c := &calls[i]
		add(c.verb+" "+c.path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { s.serve(c, w, r) }))
	}
	for _, api := range []string{"/fapi/", "/api/", "/dapi/", "/sapi/"} {
		add(api, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			answer(w, http.StatusNotFound, errcode.Fail(errcode.Path, "Path %s, Method %s is invalid: docs/reference/futures-api.md lists what is supported", r.URL.Path, r.Method))
		}))
	}
}

// Streams passes the pattern and handler of each WebSocket endpoint to add.
func (s *Server) Streams(add func(pattern string, h http.Handler)) {
	for _, category := range []string{"", "/public", "/market", "/private"} { // newer clients use these prefixes; each serves all streams
		for _, path := range []string{"/ws", "/ws/{name...}", "/stream"} {
			add("GET "+category+path, http.HandlerFunc(s.connect))
		}
	}
}

func (s *Server) serve(c *call, w http.ResponseWriter, r *http.Request) {
	content, err := s.execute(c, r)
	if err != nil {
		f := errcode.Of(err)
		answer(w, f.Status, f)
		return
	}
	answer(w, http.StatusOK, content)
}

func (s *Server) execute(c *call, r *http.Request) (any, error) {
	ctx, cancel := context.WithTimeout(r.Context(), s.options.CallMax)
	defer cancel()
	values, text, err := signature.Read(r)
	if err != nil {
		return nil, err
	}
	in := &request{Context: ctx, Values: values, signed: text}
	if c.who == anybody {
		err = s.options.Access.Market(r)
	} else {
		in.apiKey = r.Header.Get(keyHeader)
		in.holder, err = s.holder(in.apiKey, c.method)
	}
	if err == nil && c.who == signed {
		in.Context = author.Attach(ctx, in.holder.Operator)
		in.until, err = signature.Verify(values, text, in.holder.Secret, time.Now())
	}
	if err == nil {
		err = in.only(strings.Fields(c.known))
	}
	if err != nil {
		return nil, err
	}
	return c.answer(s, in)
}

// holder returns the owner of an API key, and an error unless the owner may call method.
func (s *Server) holder(apiKey, method string) (*Holder, error) {
	h := s.options.Access.Holder(apiKey)
	if h == nil {
		return nil, errcode.FailWith(http.StatusUnauthorized, errcode.NoKey, "Invalid API-key: the gateway's file of keys has none like it; make one with gateway new-key --account")
	}
	return h, h.May(method)
}

func (s *Server) ping(*request) (any, error) { return object{}, nil }

func (s *Server) time(*request) (any, error) {
	return object{"serverTime": time.Now().UnixMilli()}, nil
}

// status reports whether the exchange is up.
func (s *Server) status(r *request) (any, error) {
	_, err := s.listed.Known(r, listed.UnknownAgeMax)
	return object{"status": 0, "msg": "normal"}, err
}

func (s *Server) none(*request) (any, error) { return []object{}, nil }

func answer(w http.ResponseWriter, httpStatus int, content any) {
	w.Header().Set("Content-Type", "application/json")
	if httpStatus == http.StatusTooManyRequests || httpStatus == http.StatusServiceUnavailable {
		w.Header().Set("Retry-After", "1")
	}
	w.WriteHeader(httpStatus)
	_ = json.NewEncoder(w).Encode(content) // fails only if the client has left
}

// object is a JSON object.
type object map[string]any

var errNoStorage = errcode.Fail(errcode.NotSupported, "this gateway does not read the shards: ask one that runs with --shards")

// tape returns an instrument's trades, and a function that releases them.
func (s *Server) tape(ctx context.Context, in *pb.Instrument) (*tape.Tape, func(), error) {
	if s.options.Tapes == nil {
		return nil, nil, errNoStorage
	}
	t, done := s.options.Tapes.Open(in.Name, in.LastSeq)
	if t == nil {
		return nil, nil, errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "the trades of %d instruments are followed already: try again later", tape.SetMax)
	}
	select {
	case <-t.Ready():
		return t, done, nil
	case <-t.Abandoned():
		done()
		return s.tape(ctx, in)
	case <-ctx.Done():
		done()
		return nil, nil, errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "the shard does not answer: try again")
	}
}
