package warehouse

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/lake/warehouse/s3test"
)

func TestARequestThatS3NeverAnswersEnds(t *testing.T) {
	t.Run("no header", func(t *testing.T) { stalls(t, func(http.ResponseWriter) {}) })
	t.Run("half a body", func(t *testing.T) {
		stalls(t, func(w http.ResponseWriter) {
			w.Header().Set("Content-Length", "1000")
			w.(http.Flusher).Flush()
		})
	})
}

// stalls reads a file from a server that falls silent after begin.
func stalls(t *testing.T, begin func(http.ResponseWriter)) {
	defer func(d time.Duration) { answerTimeout = d }(answerTimeout)
	answerTimeout = 50 * time.Millisecond
	silent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if begin(w); r.Method != http.MethodHead {
			<-r.Context().Done()
		}
	}))
	defer silent.Close()
	s3test.Use(t, silent.URL)
	t.Setenv("AWS_MAX_ATTEMPTS", "1")
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	l, err := Open(ctx, "s3://bucket/lake", Options{})
	if err == nil {
		_, err = l.Get(ctx, "s3://bucket/lake/file")
	}
	if err == nil || ctx.Err() != nil {
		t.Errorf("got %v", err)
	}
}
