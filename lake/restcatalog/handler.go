package restcatalog

import (
	"context"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/countinghouse/countinghouse/lake/internal/venue"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

const (
	// bodyBytesMax bounds the size of a request. The largest ones expire snapshots, with
	// 20 bytes for each.
	bodyBytesMax = 8 << 20
	// requestTimeout bounds the time of a request, in case the storage hangs.
	requestTimeout = time.Minute
)

// Options say who may use a catalog, and for what.
type Options struct {
	// Token is what clients must send as "Authorization: Bearer TOKEN". If empty,
	// everybody may use the catalog.
	Token string
	// AllowAppends lets clients add rows, such as a history from before this exchange.
	// Then nothing prevents duplicate records.
	AllowAppends bool
	Log          *slog.Logger // default: discarded
}

// Handler serves the catalog under /v1. It is safe for concurrent use.
type Handler struct {
	options Options
	only    *warehouse.Lake // either this is set,
	venue   *venue.Venue    // or this
	metrics *meters
	mux     *http.ServeMux
}

// New returns a handler for a lake. It fails if another catalog manages the lake's
// tables. Clients can attach to that catalog.
func New(lake *warehouse.Lake, o Options) (*Handler, error) {
	if !lake.HasOwnCatalog() {
		return nil, fmt.Errorf("lake %s: another catalog manages its tables; attach to that one", lake.Root())
	}
	return newHandler(lake, nil, o), nil
}

// ForClusters returns a handler with a namespace for each cluster's lake.
func ForClusters(v *venue.Venue, o Options) *Handler {
	return newHandler(nil, v, o)
}

func newHandler(only *warehouse.Lake, v *venue.Venue, o Options) *Handler {
	if o.Log == nil {
		o.Log = slog.New(slog.DiscardHandler)
	}
	h := &Handler{options: o, only: only, venue: v, metrics: newMeters(), mux: http.NewServeMux()}
	for _, e := range served() {
		h.mux.Handle(e.pattern(), h.bounded(e.operation, e.serve))
	}
	for pattern, reason := range refused {
		h.mux.Handle(pattern, h.bounded("refused", func(*Handler, http.ResponseWriter, *http.Request) error {
			return &failure{http.StatusForbidden, "ForbiddenException", reason}
		}))
	}
	h.mux.Handle("/", h.bounded("unknown", func(_ *Handler, _ http.ResponseWriter, r *http.Request) error {
		return &failure{http.StatusNotFound, "NotFoundException", fmt.Sprintf("this catalog has no endpoint %s %s", r.Method, r.URL.Path)}
	}))
	return h
}

// Collector returns the catalog's metrics.
func (h *Handler) Collector() prometheus.Collector { return h.metrics }

// ServeHTTP implements http.Handler.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) { h.mux.ServeHTTP(w, r) }

// operation answers a request. If it returns an error, it must not have written a
// response.
type operation func(h *Handler, w http.ResponseWriter, r *http.Request) error

// bounded authenticates the client, limits the request's size and time, and sends errors.
func (h *Handler) bounded(name string, serve operation) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		began := time.Now()
		connection := http.NewResponseController(w)
		_ = connection.SetReadDeadline(began.Add(requestTimeout)) // fails for a ResponseWriter without a connection
		_ = connection.SetWriteDeadline(began.Add(2 * requestTimeout))
		defer func() { _ = connection.SetWriteDeadline(time.Time{}) }()
		ctx, cancel := context.WithTimeout(r.Context(), requestTimeout)
		defer cancel()
		r = r.WithContext(ctx)
		r.Body = http.MaxBytesReader(w, r.Body, bodyBytesMax)

		answer := &statusWriter{ResponseWriter: w, code: http.StatusOK}
		err := h.authorise(r)
		if err == nil {
			err = serve(h, answer, r)
		}
		if err != nil {
			h.fail(answer, r, err)
		}
		h.metrics.requests.WithLabelValues(name, strconv.Itoa(answer.code)).Inc()
		h.metrics.seconds.WithLabelValues(name).Observe(time.Since(began).Seconds())
	})
}

// statusWriter records the status code.
type statusWriter struct {
	http.ResponseWriter
	code int
}

func (w *statusWriter) WriteHeader(code int) {
	w.code = code
	w.ResponseWriter.WriteHeader(code)
}

func (h *Handler) authorise(r *http.Request) error {
	if h.options.Token == "" {
		return nil
	}
	got, want := sha256.Sum256([]byte(r.Header.Get("Authorization"))), sha256.Sum256([]byte("Bearer "+h.options.Token))
	if subtle.ConstantTimeCompare(got[:], want[:]) == 1 {
		return nil
	}
	return &failure{http.StatusUnauthorized, "NotAuthorizedException", "send the catalog's token as a bearer token"}
}

// failure is an error of the protocol.
type failure struct {
	code    int
	kind    string
	message string
}

func (f *failure) Error() string { return f.message }

func (h *Handler) fail(w http.ResponseWriter, r *http.Request, err error) {
	var f *failure
	if !errors.As(err, &f) {
		h.options.Log.Error("a request to the catalog failed", "method", r.Method, "path", r.URL.Path, "error", err)
		f = &failure{http.StatusServiceUnavailable, "ServiceUnavailableException", err.Error()}
	}
	if f.code == http.StatusUnauthorized {
		w.Header().Set("WWW-Authenticate", "Bearer")
	}
	reply(w, f.code, map[string]any{"error": map[string]any{"message": f.message, "type": f.kind, "code": f.code}})
}

// reply sends a value as JSON. It ignores errors, because they mean that the client has
// disconnected.
func reply(w http.ResponseWriter, code int, v any) {
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(v)
}
