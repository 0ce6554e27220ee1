package web

import (
	"net/http"
	"net/url"
	"testing"
	"unicode/utf8"

	"connectrpc.com/connect"
	"connectrpc.com/vanguard"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "github.com/countinghouse/countinghouse/exchange/exchangepb"
)

// A body is read, or refused with a text that can be sent: a status must be UTF-8.
func FuzzBody(f *testing.F) {
	for _, seed := range []string{`{"instrument": "IF2501", "volume": 1}`, `{"price": 3900}`, `{"side": "买"}`, `{"sid": null}`} {
		f.Add([]byte(seed))
	}
	codec := &strictJSON{&vanguard.JSONCodec{}}
	f.Fuzz(func(t *testing.T, body []byte) {
		if err := codec.Unmarshal(body, &pb.SubmitRequest{}); err != nil && (connect.CodeOf(err) != connect.CodeInvalidArgument || !utf8.ValidString(err.Error())) {
			t.Errorf("%q: %q", body, err)
		}
	})
}

// The same holds for a query. A malformed filter must be refused, because a request without it would mean all instruments.
func FuzzQuery(f *testing.F) {
	for _, seed := range []string{"account=1&instrument=IF2501&current=true", "instrument=IF2501;", "instrument=%zz", "%ff=1"} {
		f.Add(seed)
	}
	r := &route{in: (&pb.LiveOrdersRequest{}).ProtoReflect().Type()}
	f.Fuzz(func(t *testing.T, query string) {
		got, err := r.request(&http.Request{URL: &url.URL{RawQuery: query}})
		if _, malformed := url.ParseQuery(query); err == nil && malformed != nil {
			t.Errorf("%q became {%v}", query, got)
		}
		if err != nil && (status.Code(err) != codes.InvalidArgument || !utf8.ValidString(err.Error())) {
			t.Errorf("%q: %q", query, err)
		}
	})
}
