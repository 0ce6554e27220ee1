package fapi

import (
	"context"
	"math"
	"net/http"
	"strings"
	"sync"
	"time"

	"github.com/countinghouse/countinghouse/gateways/fapi/errcode"
	"github.com/countinghouse/countinghouse/gateways/fapi/prices"
	"github.com/countinghouse/countinghouse/gateways/fapi/socket"
	"github.com/countinghouse/countinghouse/gateways/tape"
)

// topicsMax bounds the topics, and bookTopicsMax those of a book: each of them costs one stream from the exchange.
const (
	topicsMax     = 4096
	bookTopicsMax = 128
)

// topics holds the topics that have subscribers. All subscribers of a topic share one source.
type topics struct {
	server *Server
	mu     sync.Mutex
	known  map[string]*topic // guarded by mu
}

// topic is a source of messages, such as the changes of a book.
type topic struct {
	name string
	end  context.CancelFunc
	book *book // nil unless the topic is a book's

	mu      sync.Mutex
	readers map[reader]struct{} // guarded by mu
}

// reader is a subscribed connection and the stream name that it used. A topic can have several names.
type reader struct {
	*socket.Socket
	stream string
}

// source makes a topic's messages until ctx ends. An error ends the connections that follow it.
type source func(ctx context.Context, t *topic) error

// publish sends a message to all readers.
func (t *topic) publish(message any) {
	text := encode(message)
	t.mu.Lock()
	defer t.mu.Unlock()
	for r := range t.readers {
		r.Send(r.stream, text)
	}
}

// join subscribes a connection to a stream. It returns a function that unsubscribes.
func (a *topics) join(ctx context.Context, stream string, k *socket.Socket) (func(), error) {
	name, from, b, err := a.server.source(ctx, stream)
	if err != nil {
		return nil, err
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	t := a.known[name]
	if t == nil {
		if err := a.room(name); err != nil {
			return nil, err
		}
		if a.known == nil {
			a.known = map[string]*topic{}
		}
		ctx, cancel := context.WithCancel(a.server.running)
		t = &topic{name: name, end: cancel, book: b, readers: map[reader]struct{}{}}
		a.known[name] = t
		defer func() { go a.run(ctx, t, from) }() // start after the first reader is registered
	}
	r := reader{k, stream}
	t.mu.Lock()
	t.readers[r] = struct{}{}
	t.mu.Unlock()
	return func() { a.leave(t, r) }, nil
}

// room returns an error if a further topic does not fit. REQUIRES: mu held.
func (a *topics) room(name string) error {
	if len(a.known) >= topicsMax {
		return errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "%d different streams are followed already: try again later", topicsMax)
	}
	if !ofBook(name) {
		return nil
	}
	books := 0
	for other := range a.known {
		if ofBook(other) {
			books++
		}
	}
	if books >= bookTopicsMax {
		return errcode.FailWith(http.StatusServiceUnavailable, errcode.Busy, "%d different streams of books are followed already: try again later", bookTopicsMax)
	}
	return nil
}

func ofBook(topic string) bool {
	_, kind, _ := strings.Cut(topic, "@")
	return kind == "depth" || tops[kind] != 0
}

func (a *topics) run(ctx context.Context, t *topic, from source) {
	err := a.server.contain(func() error { return from(ctx, t) })
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known[t.name] == t {
		delete(a.known, t.name)
	}
	t.end()
	t.mu.Lock()
	defer t.mu.Unlock()
	for r := range t.readers {
		r.End("the stream has a gap, begin again: " + errcode.Of(err).Msg)
	}
}

func (a *topics) leave(t *topic, r reader) {
	a.mu.Lock()
	defer a.mu.Unlock()
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.readers, r)
	if len(t.readers) == 0 {
		t.end()
		if a.known[t.name] == t {
			delete(a.known, t.name)
		}
	}
}

// source returns the name and the source of a stream's topic.
func (s *Server) source(ctx context.Context, stream string) (name string, from source, b *book, err error) {
	if event := tickerEvents[strings.TrimSuffix(strings.TrimPrefix(stream, "!"), "@arr")]; event != "" {
		return stream, func(ctx context.Context, t *topic) error { return s.tickers(ctx, event, t.publish) }, nil, nil
	}
	if strings.HasPrefix(stream, "!markPrice@arr") {
		return "!markPrice@arr", s.marks(""), nil, nil
	}
	if stream == "!bookTicker" {
		return stream, s.followAllTops, nil, nil
	}
	parts := strings.Split(stream, "@")
	if len(parts) < 2 {
		return "", nil, nil, errcode.Fail(errcode.Invalid, "stream %.60q: use a name like if2501@depth", stream)
	}
	symbol, kind, contractType := parts[0], parts[1], ""
	if strings.HasPrefix(kind, "continuousKline_") {
		symbol, contractType = cutContractType(symbol)
	}
	in, err := s.ofStream(ctx, symbol)
	if err != nil {
		return "", nil, nil, err
	}
	name = in.Name + "@" + kind
	switch {
	case kind == "depth":
		b = newBook(in)
		return name, func(ctx context.Context, t *topic) error { return s.followBook(ctx, b, t.publish) }, b, nil
	case kind == "depth5" || kind == "depth10" || kind == "depth20" || kind == "bookTicker":
		return name, func(ctx context.Context, t *topic) error { return s.followTop(ctx, in, kind, t.publish) }, nil, nil
	case kind == "markPrice":
		return name, s.marks(in.Name), nil, nil
	case tickerEvents[kind] != "":
		return name, func(ctx context.Context, t *topic) error {
			return s.followTicker(ctx, in.Name, tickerEvents[kind], t.publish)
		}, nil, nil
	case kind == "trade" || kind == "aggTrade":
		now, err := s.now(ctx, in.Name)
		if err != nil {
			return "", nil, nil, err
		}
		return name, s.tapeSource(in, func(ctx context.Context, from *tape.Tape, t *topic) error {
			return followTrades(ctx, in, kind, from, now.LastSeq, t.publish)
		}), nil, s.needsTapes()
	case strings.HasPrefix(kind, "kline_") || contractType != "":
		_, interval, _ := strings.Cut(kind, "_")
		from, err = s.barSource(in, interval, contractType)
		return name + contractType, from, nil, err
	}
	return "", nil, nil, errcode.Fail(errcode.NotSupported, "stream %.100q is unknown: use depth, depth5, depth10, depth20, bookTicker, trade, aggTrade, kline_<interval>, "+
		"markPrice, ticker, miniTicker, or <pair>_perpetual@continuousKline_<interval>", stream)
}

func (s *Server) needsTapes() error {
	if s.options.Tapes == nil {
		return errNoStorage
	}
	return nil
}

// tapeSource returns a source that reads an instrument's trades.
func (s *Server) tapeSource(in *instrument, follow func(context.Context, *tape.Tape, *topic) error) source {
	return func(ctx context.Context, t *topic) error {
		now, err := s.now(ctx, in.Name) // for an up-to-date LastSeq
		if err != nil {
			return err
		}
		from, done, err := s.tape(ctx, now.Instrument)
		if err != nil {
			return err
		}
		defer done()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		go func() {
			select {
			case <-from.Abandoned():
				cancel()
			case <-ctx.Done():
			}
		}()
		return follow(ctx, from, t)
	}
}

// followTrades publishes each trade after seq.
func followTrades(ctx context.Context, in *instrument, kind string, from *tape.Tape, seq uint64, publish func(any)) error {
	for {
		next, changed := from.After(seq, math.MaxInt)
		if from.Forgot(seq) {
			return errcode.Fail(errcode.Busy, "more trades came at once than the gateway keeps")
		}
		for i := range next {
			message := prices.With(prices.Trade(in, &next[i]), "e", kind)
			message["s"], message["E"], message["t"] = in.Name, time.Now().UnixMilli(), next[i].TradeID
			if kind == "trade" {
				message["X"] = "MARKET"
			}
			publish(message)
			seq = next[i].Seq
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
