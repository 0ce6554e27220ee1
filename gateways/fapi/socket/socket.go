// Package socket serves one WebSocket client: it queues the messages of the client's streams and answers its requests.
// All memory per client is bounded.
package socket

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/coder/websocket"
	"golang.org/x/time/rate"
)

const (
	// requestBytesMax bounds a client's message. requestRate bounds its messages per second, with bursts of twice as many.
	requestBytesMax = 32 << 10
	requestRate     = 20
	// streamsMax bounds the streams of one client. backlogBytesMax bounds the messages queued for it.
	streamsMax      = 200
	backlogBytesMax = 4 << 20
	// pingEvery is the interval between pings.
	pingEvery = 30 * time.Second
	// reasonBytesMax bounds the reason in a close frame.
	reasonBytesMax = 120
)

// Options configure a Socket.
type Options struct {
	// Combined wraps each message with the name of its stream.
	Combined bool
	// Events are the types of an account's events that the client wants. If there are none, it wants all.
	Events []string
	// ReadMax is how long the client may take to read a message. JoinMax is the timeout of a subscription request.
	ReadMax, JoinMax time.Duration
	// Join subscribes the client to a stream. It returns a function that unsubscribes.
	Join func(ctx context.Context, stream string, s *Socket) (leave func(), err error)
	// Error converts an error for the client.
	Error func(error) any
	// Temporary reports whether Join may succeed after it has returned an error. If it is nil, Join always may.
	Temporary func(error) bool
}

// Socket is a client. Send, End and Refuse are safe for concurrent use.
type Socket struct {
	options Options
	conn    *websocket.Conn

	mu      sync.Mutex
	backlog [][]byte // guarded by mu, like what follows
	bytes   int
	why     string        // the reason for closing, or ""
	refused bool          // connecting again would not help
	news    chan struct{} // has one element when backlog or why have changed

	streams map[string]func() // the unsubscribe function of each stream; only the reading goroutine uses it
}

// New returns a socket. It queues messages until Serve sends them.
func New(o Options) *Socket {
	return &Socket{options: o, news: make(chan struct{}, 1), streams: map[string]func(){}}
}

// Serve accepts a WebSocket connection and serves it until either side closes it. It subscribes to streams before the
// handshake completes, so the client misses nothing from then on.
func (s *Socket) Serve(ctx context.Context, w http.ResponseWriter, r *http.Request, streams []string) {
	defer func() {
		for _, leave := range s.streams {
			leave()
		}
	}()
	if err := s.subscribe(ctx, streams); err != nil {
		s.end(err.Error(), errors.Is(err, errStreams) || s.options.Temporary != nil && !s.options.Temporary(err))
	}
	conn, err := websocket.Accept(w, r, &websocket.AcceptOptions{CompressionMode: websocket.CompressionDisabled})
	if err != nil {
		return // Accept has told the client why
	}
	defer conn.CloseNow()
	conn.SetReadLimit(requestBytesMax)
	s.conn = conn
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		defer cancel()
		s.write(ctx)
	}()
	s.read(ctx)
}

// Wants reports whether the client wants an account's events of a type.
func (s *Socket) Wants(event string) bool {
	return len(s.options.Events) == 0 || slices.Contains(s.options.Events, event)
}

// Send queues a message of a stream. A client that falls too far behind is disconnected, because the protocol cannot
// signal a gap.
func (s *Socket) Send(stream string, text []byte) {
	if s.options.Combined {
		text = slices.Concat([]byte(`{"stream":`), encode(stream), []byte(`,"data":`), text, []byte("}"))
	}
	s.queue(text)
}

func (s *Socket) queue(text []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.why != "" {
		return
	}
	s.backlog = append(s.backlog, text)
	if s.bytes += len(text); s.bytes > backlogBytesMax {
		s.why = "messages are not read fast enough: follow fewer streams"
	}
	s.wake()
}

// End closes the connection once the queued messages are sent, and tells the client why, and to try again.
func (s *Socket) End(why string) { s.end(why, false) }

// Refuse is End for a client that would get the same answer again.
func (s *Socket) Refuse(why string) { s.end(why, true) }

func (s *Socket) end(why string, refused bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.why == "" {
		s.why, s.refused = why, refused
	}
	s.wake()
}

func (s *Socket) wake() {
	select {
	case s.news <- struct{}{}:
	default:
	}
}

// encode marshals a message. That cannot fail for the types used here.
func encode(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

// write sends what is queued until the connection ends.
func (s *Socket) write(ctx context.Context) {
	alive := time.NewTicker(pingEvery)
	defer alive.Stop()
	for {
		s.mu.Lock()
		texts, why, refused := s.backlog, s.why, s.refused
		s.backlog, s.bytes = nil, 0
		s.mu.Unlock()
		for _, text := range texts {
			if s.within(ctx, func(ctx context.Context) error { return s.conn.Write(ctx, websocket.MessageText, text) }) != nil {
				return
			}
		}
		if why != "" {
			code := websocket.StatusTryAgainLater
			if refused {
				code = websocket.StatusPolicyViolation
			}
			_ = s.conn.Close(code, strings.ToValidUTF8(why[:min(len(why), reasonBytesMax)], "")) // the client may have left
			return
		}
		select {
		case <-s.news:
		case <-alive.C:
			if s.within(ctx, s.conn.Ping) != nil {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

// within calls do with a timeout of ReadMax.
func (s *Socket) within(ctx context.Context, do func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, s.options.ReadMax)
	defer cancel()
	return do(ctx)
}

// ask is a message of a client.
type ask struct {
	ID     json.RawMessage `json:"id"`
	Method string          `json:"method"`
	Params json.RawMessage `json:"params"`
}

// read answers the client's messages until the connection ends.
func (s *Socket) read(ctx context.Context) {
	pace := rate.NewLimiter(requestRate, 2*requestRate)
	for {
		_, text, err := s.conn.Read(ctx)
		if err != nil {
			return
		}
		if !pace.Allow() {
			s.End(fmt.Sprintf("more than %d messages a second", requestRate))
			continue
		}
		var a ask
		var result any
		if err = json.Unmarshal(text, &a); err != nil {
			err = fmt.Errorf("not JSON like {\"method\": \"SUBSCRIBE\", \"params\": [\"if2501@depth\"], \"id\": 1}: %w", err)
		} else {
			result, err = s.execute(ctx, &a)
		}
		answer := map[string]any{"id": a.ID, "result": result}
		if err != nil {
			answer = map[string]any{"id": a.ID, "error": s.options.Error(err)}
		}
		s.queue(encode(answer))
	}
}

func (s *Socket) execute(ctx context.Context, a *ask) (any, error) {
	var names []string
	if a.Method == "SUBSCRIBE" || a.Method == "UNSUBSCRIBE" {
		if err := json.Unmarshal(a.Params, &names); err != nil {
			return nil, fmt.Errorf("params: %w: send a list of streams", err)
		}
	}
	switch a.Method {
	case "SUBSCRIBE":
		return nil, s.subscribe(ctx, names)
	case "UNSUBSCRIBE":
		for _, name := range names {
			if leave := s.streams[name]; leave != nil {
				leave()
				delete(s.streams, name)
			}
		}
		return nil, nil
	case "LIST_SUBSCRIPTIONS":
		all := make([]string, 0, len(s.streams))
		for name := range s.streams {
			all = append(all, name)
		}
		slices.Sort(all)
		return all, nil
	}
	if strings.Contains(a.Method, ".") { // such as order.place, which other exchanges take here
		return nil, fmt.Errorf("method: %.40q: orders and queries are taken over HTTP, not over WebSocket", a.Method)
	}
	return nil, fmt.Errorf("method: %.40q: use SUBSCRIBE, UNSUBSCRIBE or LIST_SUBSCRIPTIONS", a.Method)
}

var errStreams = fmt.Errorf("more than %d streams: use another connection", streamsMax)

func (s *Socket) subscribe(ctx context.Context, names []string) error {
	if len(s.streams)+len(names) > streamsMax {
		return errStreams
	}
	ctx, cancel := context.WithTimeout(ctx, s.options.JoinMax)
	defer cancel()
	var failed []string
	var first error
	for _, name := range names {
		if s.streams[name] != nil {
			continue
		}
		if leave, err := s.options.Join(ctx, name, s); err != nil {
			failed, first = append(failed, name), cmp.Or(first, err)
		} else {
			s.streams[name] = leave
		}
	}
	if first != nil && len(names) > 1 {
		return fmt.Errorf("%w; these streams were left out: %s", first, strings.Join(failed, ", "))
	}
	return first
}
