package sidecar

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"google.golang.org/grpc/health"

	"github.com/countinghouse/countinghouse/internal/cli/program"
	"github.com/countinghouse/countinghouse/writer"
)

func TestProbes(t *testing.T) {
	s := &server{healthy: health.NewServer()}
	s.engine = &seat{server: s}
	probes := s.probes(program.Registry())
	expect := func(h http.Handler, code int, text string) {
		t.Helper()
		answer := httptest.NewRecorder()
		h.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/", nil))
		if answer.Code != code || !strings.Contains(answer.Body.String(), text) {
			t.Errorf("%d %.200s, want %d %s", answer.Code, answer.Body, code, text)
		}
	}
	expect(probes.Ready, http.StatusServiceUnavailable, "it starts")
	expect(probes.Stoppable, http.StatusOK, "STOPPABLE")
	expect(probes.Metrics, http.StatusOK, "countinghouse_writer_ready 0")

	w := must(writer.Open(t.Context(), writer.Options{Dir: t.TempDir()}))
	s.engine.sit(w)
	s.announced.Store(true)
	expect(probes.Ready, http.StatusOK, "")
	expect(probes.Metrics, http.StatusOK, "countinghouse_writer_published_records 1")
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	expect(probes.Ready, http.StatusServiceUnavailable, "closed")
	expect(probes.Stoppable, http.StatusOK, "STOPPABLE")
}
