package warehouse

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"
)

func TestARequestThatS3NeverAnswersEnds(t *testing.T) {
	defer func(d time.Duration) { answerTimeout = d }(answerTimeout)
	answerTimeout = 50 * time.Millisecond
	silent := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	defer silent.Close()
	for name, value := range map[string]string{
		"AWS_ENDPOINT_URL_S3": silent.URL, "AWS_REGION": "test", "AWS_ACCESS_KEY_ID": "a", "AWS_SECRET_ACCESS_KEY": "b", "AWS_MAX_ATTEMPTS": "1",
	} {
		t.Setenv(name, value)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	l, err := Open(ctx, "s3://bucket/lake", Options{})
	if err == nil {
		err = l.Remove(ctx, "s3://bucket/lake/file")
	}
	if err == nil || ctx.Err() != nil {
		t.Errorf("got %v", err)
	}
}
