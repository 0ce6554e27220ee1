package fapi

import (
	"context"
	"crypto/hmac"
	"encoding/json"
	"errors"
	"net/http"
	"path"
	"strings"
	"time"

	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/listenkey"
	"github.com/countinghouse/countinghouse/gateways/fapi/socket"
	"github.com/countinghouse/countinghouse/internal/sleep"
)

// encode marshals a message. That cannot fail for the types used here.
func encode(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

// connect serves a WebSocket connection until either side ends it.
func (s *Server) connect(w http.ResponseWriter, r *http.Request) {
	names, listenKey := streamsOf(r)
	t, err := s.listener(r, listenKey)
	if err == nil && t == nil {
		err = s.options.Access.Market(r)
	}
	if err != nil {
		f := errcode.Of(err)
		answer(w, f.Status, f)
		return
	}
	k := socket.New(socket.Options{
		Combined: strings.HasSuffix(r.URL.Path, "/stream"), ReadMax: s.options.ReadMax, JoinMax: s.options.CallMax, Join: s.topics.join, Error: socketError,
	})
	s.sockets.Add(1)
	defer s.sockets.Add(-1)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(s.running, func() { k.End("the gateway stops: connect again") })()
	if t != nil {
		if !t.join(k, listenKey) {
			k.End("the exchange's events have a gap: connect again")
		}
		defer t.leave(k)
		go s.whileValid(ctx, k, listenKey)
	}
	k.Serve(ctx, w, r, names)
}

// socketError converts an error for a WebSocket message.
func socketError(err error) any {
	var f *errcode.Failure
	if _, fromExchange := status.FromError(err); !fromExchange && !errors.As(err, &f) {
		return errcode.Fail(errcode.Invalid, "%v", err)
	}
	return errcode.Of(err)
}

// streamsOf returns which streams a connection's URL names, and its listen key.
func streamsOf(r *http.Request) (names []string, listenKey string) {
	name := r.PathValue("name")
	if all := r.URL.Query().Get("streams"); all != "" {
		names = strings.Split(all, "/")
	}
	switch listenKey = r.URL.Query().Get("listenKey"); {
	case listenKey != "":
	case listenkey.Is(name):
		listenKey = name
	case strings.ContainsRune(name, '@'):
		names = append(names, name)
	}
	return names, listenKey // any other name only labels the connection
}

// KeyOf returns a request's API key, from its header or its listen key, or "".
func KeyOf(r *http.Request) string {
	if key := r.Header.Get(keyHeader); key != "" {
		return key
	}
	listenKey := r.URL.Query().Get("listenKey")
	if last := path.Base(r.URL.Path); listenKey == "" && listenkey.Is(last) {
		listenKey = last
	}
	key, _, _ := strings.Cut(listenKey, ".")
	return key
}

// listener returns the trader of a listen key, nil if there is no key.
func (s *Server) listener(r *http.Request, listenKey string) (*trader, error) {
	if listenKey == "" {
		return nil, nil
	}
	h, err := s.listens(listenKey)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.options.CallMax)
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
			k.End("the API key is not valid any more")
			return
		}
	}
}
