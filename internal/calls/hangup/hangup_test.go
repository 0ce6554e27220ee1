package hangup

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// The server begins to read only after the client has written, like a process that wakes.
func TestAnHTTPRequestRunsOnlyIfItsCallerStillWaits(t *testing.T) {
	for _, c := range []struct {
		name    string
		hangsUp bool
		want    codes.Code
	}{{"waits", false, codes.OK}, {"has hung up", true, codes.Canceled}} {
		t.Run(c.name, func(t *testing.T) {
			l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			const callers = 32
			for range callers {
				conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", l.Addr().String())
				if err != nil {
					t.Fatal(err)
				}
				defer conn.Close()
				fmt.Fprint(conn, "POST / HTTP/1.1\r\nHost: x\r\nContent-Length: 2\r\n\r\n{}")
				if c.hangsUp {
					conn.Close()
				}
			}
			results := make(chan error, callers)
			server := &http.Server{Handler: http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				io.Copy(io.Discard, r.Body)
				results <- Check(r.Context())
			})}
			go server.Serve(Listen(l))
			defer server.Close()
			for range callers {
				if err := <-results; status.Code(err) != c.want {
					t.Errorf("got %v, want %v", err, c.want)
				}
			}
		})
	}
}

func TestOtherConnectionsHaveOnlyTheirContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	before := Check(ctx)
	cancel()
	if after := Check(ctx); before != nil || status.Code(after) != codes.Canceled {
		t.Errorf("%v, and then %v", before, after)
	}
}
