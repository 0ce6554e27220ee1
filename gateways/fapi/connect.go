package fapi

import (
	"cmp"
	"context"
	"crypto/hmac"
	"encoding/json"
	"errors"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/listenkey"
	"github.com/countinghouse/countinghouse/gateways/fapi/socket"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
)

// encode marshals a message. That cannot fail for the types used here.
func encode(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

// connect serves a WebSocket connection until either side ends it.
func (s *Server) connect(w http.ResponseWriter, r *http.Request) {
	names, listenKey := streamsOf(r)
	var err error
	if listenKey != "" {
		_, err = s.listener(r.Context(), listenKey)
	} else {
		err = s.options.Access.Market(r)
	}
	if err != nil {
		f := errcode.Of(err)
		answer(w, f.Status, f)
		return
	}
	k := socket.New(socket.Options{
		Combined: strings.HasSuffix(r.URL.Path, "/stream"), ReadMax: s.options.ReadMax, JoinMax: s.options.CallMax, Join: s.join, Error: socketError,
		Temporary: temporary, Events: eventsOf(r),
	})
	s.sockets.Add(1)
	defer s.sockets.Add(-1)
	defer context.AfterFunc(s.running, func() { k.End("the gateway stops: connect again") })()
	for i, name := range names {
		names[i] = s.withoutStraySlashes(r.Context(), name)
	}
	k.Serve(r.Context(), w, r, names)
}

// withoutStraySlashes drops the slashes before a stream's name, unless they belong to an instrument, such as /ES.
func (s *Server) withoutStraySlashes(ctx context.Context, stream string) string {
	if symbol, _, _ := strings.Cut(stream, "@"); strings.HasPrefix(symbol, "/") {
		if _, err := s.ofStream(ctx, symbol); err != nil && errcode.Of(err).Code == errcode.Symbol {
			return strings.TrimLeft(stream, "/")
		}
	}
	return stream
}

// join subscribes a connection to a stream. The name of an account's stream is its listen key.
func (s *Server) join(ctx context.Context, stream string, k *socket.Socket) (leave func(), err error) {
	if !listenkey.Is(stream) {
		return s.topics.join(ctx, stream, k)
	}
	t, err := s.listener(ctx, stream)
	if err != nil {
		return nil, err
	}
	if !t.join(k, stream) {
		k.End("the exchange's events have a gap: connect again")
	}
	joined, cancel := context.WithCancel(s.running)
	go s.whileValid(joined, k, stream)
	return func() { cancel(); t.leave(k) }, nil
}

// temporary reports whether a client may get another answer to the same subscription.
func temporary(err error) bool {
	code := errcode.Of(err).Status
	return code >= http.StatusInternalServerError || code == http.StatusTooManyRequests
}

// socketError converts an error for a WebSocket message.
func socketError(err error) any {
	var f *errcode.Failure
	if _, fromExchange := status.FromError(err); !fromExchange && !errors.As(err, &f) {
		return errcode.Fail(errcode.Invalid, "%v", err)
	}
	if f != nil { // err may say more, such as which streams it concerns
		return errcode.Fail(f.Code, "%s", strings.Replace(err.Error(), f.Error(), f.Msg, 1))
	}
	return errcode.Of(err)
}

func isStream(name string) bool { return listenkey.Is(name) || strings.ContainsAny(name, "@!") }

// endsStream matches the last part of a stream's name, or a whole listen key.
var endsStream = regexp.MustCompile(`[@!]|\.[0-9a-f]{32}/$`)

// splitStreams cuts a list at the slashes that end a stream's name. The others belong to an instrument's name.
func splitStreams(list string) (names []string) {
	name := ""
	for part := range strings.SplitAfterSeq(list, "/") {
		if name += part; endsStream.MatchString(part) {
			names, name = append(names, strings.TrimSuffix(name, "/")), ""
		}
	}
	names = append(names, name)
	for i, name := range names {
		if bare := strings.TrimLeft(name, "/"); strings.HasPrefix(bare, "!") || !strings.Contains(bare, "@") { // it names no instrument
			names[i] = bare
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}

// streamsOf returns which streams a connection's URL names, and its listen key.
func streamsOf(r *http.Request) (names []string, listenKey string) {
	query := r.URL.Query()
	for _, list := range slices.Concat(query["listenKey"], query["streams"]) {
		names = append(names, splitStreams(list)...)
	}
	_, inPath, _ := strings.Cut(r.URL.Path, "/ws/") // KeyOf is called before routing
	for _, name := range splitStreams(inPath) {
		if isStream(name) { // any other name only labels the connection
			names = append(names, name)
		}
	}
	if i := slices.IndexFunc(names, listenkey.Is); i >= 0 {
		listenKey = names[i]
	}
	return names, cmp.Or(query.Get("listenKey"), listenKey)
}

// eventsOf returns the types of an account's events that a connection's URL asks for.
func eventsOf(r *http.Request) []string {
	return strings.FieldsFunc(strings.Join(r.URL.Query()["events"], "/"), func(c rune) bool { return c == '/' || c == ',' })
}

// KeyOf returns a request's API key, from its header or its listen key, or "".
func KeyOf(r *http.Request) string {
	if key := r.Header.Get(keyHeader); key != "" {
		return key
	}
	_, listenKey := streamsOf(r)
	key, _, _ := strings.Cut(listenKey, ".")
	return key
}

// listener returns the trader of a listen key.
func (s *Server) listener(ctx context.Context, listenKey string) (*trader, error) {
	h, err := s.listens(listenKey)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, s.options.CallMax)
	defer cancel()
	return s.trader(ctx, h.Account)
}

// listens returns the holder of a listen key.
func (s *Server) listens(listenKey string) (*Holder, error) {
	apiKey, _, _ := strings.Cut(listenKey, ".")
	h, err := s.holder(apiKey, pb.MarketData_Executions_FullMethodName)
	if err == nil && !hmac.Equal([]byte(listenKey), []byte(listenkey.Of(apiKey, h.Secret))) {
		err = errcode.FailWith(http.StatusUnauthorized, errcode.ListenKey, "This listenKey does not exist.")
	}
	return h, err
}

// recheckEvery is how often the key of an account's connection is checked again.
const recheckEvery = 2 * time.Second

func (s *Server) whileValid(ctx context.Context, k *socket.Socket, listenKey string) {
	for sleep.For(ctx, recheckEvery) {
		if _, err := s.listens(listenKey); err != nil {
			k.Refuse("the API key is not valid any more")
			return
		}
	}
}

func (s *Server) listenKey(r *request) (any, error) {
	return object{"listenKey": listenkey.Of(r.apiKey, r.holder.Secret)}, nil
}

// closeListenKey ends the key's streams at this gateway. The key itself is good as long as its API key.
func (s *Server) closeListenKey(r *request) (any, error) {
	t, err := s.trader(r, r.holder.Account)
	if err != nil {
		return nil, err
	}
	closed := listenkey.Of(r.apiKey, r.holder.Secret)
	t.mu.Lock()
	defer t.mu.Unlock()
	for k, listenKey := range t.sockets {
		if listenKey == closed {
			k.End("the listen key was closed")
		}
	}
	return object{}, nil
}
