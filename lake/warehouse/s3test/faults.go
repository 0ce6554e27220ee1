package s3test

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
)

// Fault says what happens to a request.
type Fault int

// The faults. After each, the client does not know whether its request was carried out.
const (
	None    Fault = iota
	Lost          // carried out, but the connection breaks before the response
	Late          // the connection breaks, and the request is carried out later
	Hanging       // carried out, but never answered
	Last          // carried out, then Plan.Kill ends the client before the response
)

func (f Fault) String() string { return [...]string{"none", "lost", "late", "hanging", "last"}[f] }

// Plan says which request to a bucket gets which fault.
type Plan struct {
	Fault Fault
	At    int // number of the request, counted from 1
	// Writes counts only the requests that can change the bucket.
	Writes bool
	// LateBy is how many requests later a Late one is carried out. If fewer requests
	// follow, Release carries it out.
	LateBy int
	// Kill ends the client after its Last request.
	Kill func()
	// Hangs, if set, is called when a Hanging request begins to hang.
	Hangs func()
}

// Proxy forwards requests to a server. It is safe for concurrent use.
type Proxy struct {
	URL string

	to      *Server
	mu      sync.Mutex
	buckets map[string]*traffic
}

// traffic is the state of a bucket's requests.
type traffic struct {
	plan     Plan
	requests int
	late     func() // the Late request, until it is carried out
}

// NewProxy starts a proxy in front of a server.
func NewProxy(t testing.TB, to *Server) *Proxy {
	t.Helper()
	p := &Proxy{to: to, buckets: make(map[string]*traffic)}
	s := httptest.NewServer(p)
	t.Cleanup(s.Close)
	p.URL = s.URL
	return p
}

// Plan sets the fault for a bucket and starts counting its requests.
func (p *Proxy) Plan(bucket string, plan Plan) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.buckets[bucket] = &traffic{plan: plan}
}

// Release carries out a pending Late request, ends the fault, and returns the number of
// requests.
func (p *Proxy) Release(bucket string) int {
	p.mu.Lock()
	b := p.buckets[bucket]
	late := b.late
	b.late, b.plan = nil, Plan{}
	n := b.requests
	p.mu.Unlock()
	if late != nil {
		late()
	}
	return n
}

// ServeHTTP implements http.Handler.
func (p *Proxy) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		return
	}
	forward := func(ctx context.Context) (*http.Response, error) { return p.forward(ctx, r, body) }
	fault, late := p.next(r, forward)
	if late != nil {
		late()
	}
	if fault == Late {
		hangUp(w)
		return
	}
	response, err := forward(r.Context())
	if err != nil {
		hangUp(w)
		return
	}
	defer response.Body.Close()
	switch fault {
	case Lost:
		hangUp(w)
		return
	case Hanging:
		if hangs := p.planOf(r).Hangs; hangs != nil {
			hangs()
		}
		<-r.Context().Done()
		return
	case Last:
		p.planOf(r).Kill()
		hangUp(w)
		return
	}
	for name, values := range response.Header {
		w.Header()[name] = values
	}
	w.WriteHeader(response.StatusCode)
	_, _ = io.Copy(w, response.Body)
}

// next counts a request. It returns the fault of the request, and a Late request that is
// due.
func (p *Proxy) next(r *http.Request, forward func(context.Context) (*http.Response, error)) (f Fault, late func()) {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.buckets[bucket]
	if b == nil || b.plan.Writes && (r.Method == http.MethodGet || r.Method == http.MethodHead) {
		return None, nil
	}
	b.requests++
	if b.late != nil && b.requests == b.plan.At+b.plan.LateBy {
		late, b.late = b.late, nil
	}
	if b.requests != b.plan.At {
		return None, late
	}
	if b.plan.Fault == Late {
		b.late = func() {
			if response, err := forward(context.Background()); err == nil {
				response.Body.Close()
			}
		}
	}
	return b.plan.Fault, late
}

func (p *Proxy) planOf(r *http.Request) Plan {
	bucket, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.buckets[bucket].plan
}

// forward sends the request with its headers, so that its signature stays valid.
func (p *Proxy) forward(ctx context.Context, r *http.Request, body []byte) (*http.Response, error) {
	out, err := http.NewRequestWithContext(ctx, r.Method, p.to.URL+r.URL.RequestURI(), bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	out.Header, out.Host = r.Header.Clone(), r.Host
	if p.to.handler == nil {
		return http.DefaultTransport.RoundTrip(out)
	}
	response := httptest.NewRecorder() // this saves half of the connections
	p.to.handler.ServeHTTP(response, out)
	return response.Result(), nil
}

func hangUp(w http.ResponseWriter) {
	if connection, _, err := http.NewResponseController(w).Hijack(); err == nil {
		connection.Close()
	}
}
