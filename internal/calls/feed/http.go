package feed

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/countinghouse/countinghouse/feedpb"
	"github.com/countinghouse/countinghouse/internal/calls/httpapi"
)

// Pattern is the route of the feed as server-sent events.
const Pattern = "GET /v1/feed"

// writeWait is how long an HTTP client may take to read an event.
const writeWait = 30 * time.Second

var inJSON = protojson.MarshalOptions{EmitDefaultValues: true}

// ServeHTTP sends each transaction as one event, whose id is its position.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	req, err := requestOf(r)
	if err != nil {
		httpapi.Refuse(w, err)
		return
	}
	events, begun := httpapi.NewEvents(w, writeWait), false
	err = s.serve(r.Context(), req, func(t *feedpb.Transaction) error {
		text, err := JSON(inJSON, t)
		if err != nil {
			return err
		}
		if begun = true; len(t.Events) == 0 {
			return events.SendWithID(t.Position, "position", text)
		}
		return events.SendWithID(t.Position, "", text)
	})
	switch {
	case err == nil:
	case begun, status.Code(err) == codes.Unavailable: // an EventSource reconnects only after status 200
		_ = events.Send("error", []byte(httpapi.StatusText(err))) // the stream ends either way
	default:
		httpapi.Refuse(w, err)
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
		case "instruments", "instrument":
			req.Instruments = append(req.Instruments, values...)
		case "types", "type":
			req.Types = append(req.Types, values...)
		case "accounts", "account":
			req.Accounts, err = appendNumbers(req.Accounts, values)
		case "accountTexts", "account_texts":
			req.AccountTexts = append(req.AccountTexts, values...)
		case "untilNow", "until_now":
			req.UntilNow, err = strconv.ParseBool(text)
		case "corrections":
			req.Corrections, err = strconv.ParseBool(text)
		default:
			return nil, status.Errorf(codes.InvalidArgument, "%.40q is no parameter: use after, instruments, accounts, accountTexts, types, corrections or untilNow", name)
		}
		if err != nil || name != "after" && slices.Contains(values, "") {
			return nil, status.Errorf(codes.InvalidArgument, "%s: %.40q is no valid value", name, text)
		}
	}
	req.After = cmp.Or(r.Header.Get("Last-Event-ID"), req.After) // a client reconnects with its first URL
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
