package warehouse

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

// slowLink takes a pause for each byte of an upload and of a download. It answers every request with the same object.
type slowLink struct {
	pause  time.Duration
	object string
}

type slowReader struct {
	io.Reader
	ctx   context.Context
	pause time.Duration
}

func (r slowReader) Read(p []byte) (int, error) {
	select {
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	case <-time.After(r.pause):
		return iotest.OneByteReader(r.Reader).Read(p)
	}
}

func (l *slowLink) RoundTrip(r *http.Request) (*http.Response, error) {
	answer := io.NopCloser(slowReader{strings.NewReader(l.object), r.Context(), l.pause})
	if r.Method == http.MethodPut {
		if _, err := io.ReadAll(slowReader{r.Body, r.Context(), l.pause}); err != nil {
			return nil, err
		}
		answer = http.NoBody
	}
	return &http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Body: answer}, nil
}

func TestOnlyAStallEndsATransfer(t *testing.T) {
	l := open(t, bucket(t, s3test.Memory(t)))
	link, client := &slowLink{object: strings.Repeat("x", 100)}, l.aws.HTTPClient.(*http.Client)
	transport := client.Transport.(reporting)
	transport.RoundTripper = link
	client.Transport = transport
	for name, transfer := range map[string]func(context.Context) error{
		"upload": func(ctx context.Context) error { return l.PutCheckpoint(ctx, 1, []byte(link.object)) },
		"download": func(ctx context.Context) error {
			_, err := l.Get(ctx, l.CheckpointPath(1))
			return err
		},
	} {
		for pause, stalls := range map[time.Duration]bool{29 * time.Second: false, 31 * time.Second: true} {
			synctest.Test(t, func(t *testing.T) {
				link.pause = pause
				ctx, cancel := WithStallTimeout(t.Context(), 30*time.Second)
				defer cancel()
				if err := transfer(ctx); (err != nil) != stalls || errors.Is(context.Cause(ctx), context.DeadlineExceeded) != stalls {
					t.Errorf("%s with a byte every %v: %v, because of %v", name, pause, err, context.Cause(ctx))
				}
			})
		}
	}
}
