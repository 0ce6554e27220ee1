package main

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/countinghouse/countinghouse/internal/cli/program"
)

func TestProbe(t *testing.T) {
	var asked atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/never" || asked.Add(1) == 1 {
			http.Error(w, "recovering", http.StatusServiceUnavailable)
		}
	}))
	defer s.Close()
	out, _, err := execute(t, "probe", s.URL+"/readyz", s.URL+"/metrics")
	if err != nil || asked.Load() != 3 || strings.Count(out, "is well") != 2 {
		t.Errorf("%v after %d requests: %s", err, asked.Load(), out)
	}
	for end := time.Now().Add(30 * time.Second); ; { // again if the timeout comes before the answer
		_, _, err = execute(t, "probe", "--timeout", "50ms", s.URL+"/never")
		if !errors.Is(err, context.DeadlineExceeded) || time.Now().After(end) {
			break
		}
	}
	if program.ExitCode(err) != program.ExitUnavailable || !strings.Contains(err.Error(), "503") || !strings.Contains(err.Error(), "recovering") {
		t.Errorf("got %v", err)
	}
	for _, args := range [][]string{{}, {"localhost:80"}, {"ftp://x"}, {"http://x", "--timeout", "0s"}} {
		if _, _, err := execute(t, append([]string{"probe"}, args...)...); program.ExitCode(err) != program.ExitUsage {
			t.Errorf("%v: got %v", args, err)
		}
	}
}

// The error names the server's last answer, also if time runs out during another attempt.
func TestProbeKeepsTheLastAnswer(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var asked atomic.Int32
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if asked.Add(1) > 1 {
			cancel()
			<-r.Context().Done()
		}
		http.Error(w, "recovering", http.StatusServiceUnavailable)
	}))
	defer s.Close()
	if err := probe(ctx, s.URL); err == nil || !strings.Contains(err.Error(), "recovering") {
		t.Errorf("got %v", err)
	}
}
