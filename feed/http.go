package feed

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/feedwire"
	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

// Pattern is the route of the feed as server-sent events.
const Pattern = "GET /v1/feed"

const lastEventID = "Last-Event-ID"

// writeWait is how long an HTTP client may take to read the events that have gathered.
const writeWait = 30 * time.Second

// holdWait is how long the answer to a client that reconnects waits for an event or a refusal.
const holdWait = time.Second

// eventStream is a consumer of server-sent events.
type eventStream struct {
	*httpapi.Events

	mu       sync.Mutex // guards what follows, and the writes
	gathered []byte
	hasBegun bool
	hasNews  bool // it has taken a transaction with events
	isHeld   bool // it has only positions so far, and sends nothing
}

// hold keeps the status of the answer open. An EventSource reconnects whenever a stream with status 200 ends, so it stops only
// if the error that has ended its last stream comes as the status of the next. The caller ends the hold with release.
func (e *eventStream) hold() (release func()) {
	e.isHeld = true
	timer := time.AfterFunc(holdWait, func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		if e.isHeld {
			e.isHeld = false
			_ = e.send() // if it fails, so does the next write
		}
	})
	return func() {
		timer.Stop()
		e.mu.Lock()
		defer e.mu.Unlock()
		e.isHeld = false
	}
}

func (e *eventStream) take(t *feedpb.Transaction) error {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.hasNews = e.hasNews || len(t.Events) > 0
	e.isHeld = e.isHeld && !e.hasNews
	b := append(append(e.gathered, "id: "...), t.Position...)
	if len(t.Events) == 0 {
		b = append(b, "\nevent: position"...)
	}
	b = appendJSON(append(b, "\ndata: "...), t)
	e.gathered = append(b, "\n\n"...)
	if len(e.gathered) < gatheredBytes {
		return nil
	}
	return e.send()
}

// appendJSON copies the position past the encoder. It needs no escapes, and a common one can be longer than the rest.
func appendJSON(b []byte, t *feedpb.Transaction) []byte {
	position, start := t.Position, len(b)+len(`{"position":"`)
	t.Position = ""
	b = append(feedwire.AppendTransactionJSON(b, t), position...)
	copy(b[start+len(position):], b[start:])
	copy(b[start:], position)
	return b
}

func (e *eventStream) flush() error {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.send()
}

func (e *eventStream) send() error {
	if len(e.gathered) == 0 || e.isHeld {
		return nil
	}
	err := e.SendEncoded(e.gathered)
	e.gathered, e.hasBegun = emptied(e.gathered), true
	return err
}

// ServeHTTP sends each transaction as one event, whose id is its position.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req, err := requestOf(r)
	if err != nil {
		httpapi.Refuse(w, err)
		return
	}
	events := &eventStream{Events: httpapi.NewEvents(w, writeWait)}
	release := func() {}
	reconnects := r.Header.Get(lastEventID) != ""
	if reconnects {
		release = events.hold()
	}
	err = s.serve(r.Context(), req, events)
	release()
	isRefused := err != nil && status.Code(err) != codes.Unavailable // an EventSource reconnects only after status 200
	if isRefused && !events.hasBegun {
		httpapi.Refuse(w, err)
		return
	}
	isAtEnd := err == nil && req.UntilNow && !events.hasNews
	if reconnects && isAtEnd && !events.hasBegun {
		w.WriteHeader(http.StatusNoContent) // it tells an EventSource to stop
		return
	}
	_ = events.flush() // the stream ends either way
	if err != nil {
		_ = events.Send("error", []byte(httpapi.StatusText(err)))
	}
}

// requestOf refuses unknown and empty parameters, so that a misspelled filter does not select everything.
func requestOf(r *http.Request) (*feedpb.FollowRequest, error) {
	query, err := url.ParseQuery(r.URL.RawQuery)
	if err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "the query is malformed: %v", err)
	}
	req := new(feedpb.FollowRequest)
	for name, given := range query {
		text := strings.Join(given, ",")
		values := strings.Split(text, ",")
		switch name {
		case "after":
			req.After = text
		case "instrument":
			values = given
			req.Instruments = append(req.Instruments, given...)
		case "instruments":
			req.Instruments = append(req.Instruments, values...)
		case "clusters", "cluster":
			req.Clusters = append(req.Clusters, values...)
		case "types", "type":
			req.Types = append(req.Types, values...)
		case "accounts", "account":
			req.Accounts, err = appendNumbers(req.Accounts, values)
		case "accountTexts", "account_texts":
			req.AccountTexts = append(req.AccountTexts, values...)
		case "accountText", "account_text":
			values = given
			req.AccountTexts = append(req.AccountTexts, given...)
		case "untilNow", "until_now":
			req.UntilNow, err = strconv.ParseBool(text)
		case "corrections":
			req.Corrections, err = strconv.ParseBool(text)
		default:
			return nil, status.Errorf(codes.InvalidArgument, "%.40q is no parameter: use after, clusters, instruments, accounts, accountTexts, types, corrections or untilNow", name)
		}
		if err != nil || name != "after" && slices.Contains(values, "") {
			return nil, status.Errorf(codes.InvalidArgument, "%s: %.40q is no valid value", name, text)
		}
	}
	req.After = cmp.Or(r.Header.Get(lastEventID), req.After) // a client reconnects with its first URL
	return req, nil
}

func appendNumbers(to []uint64, texts []string) ([]uint64, error) {
	for _, text := range texts {
		n, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			return nil, err
		}
		to = append(to, n)
	}
	return to, nil
}
