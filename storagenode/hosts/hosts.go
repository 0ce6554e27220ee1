// Package hosts caches addresses, so that members stay reachable during a DNS outage, even in
// a failover. It also keeps a pod to the members of its own namespace.
package hosts

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	"github.com/countinghouse/countinghouse/internal/system/pod"
	"github.com/countinghouse/countinghouse/internal/system/socket"
)

const (
	// If Dial has a cached address, it waits for DNS for at most lookupWaitMax, and for at most 1/lookupWaitDivisor of the
	// time until its deadline.
	lookupWaitMax     = 100 * time.Millisecond
	lookupWaitDivisor = 4
	lookupTimeout     = 5 * time.Second
	// refreshEvery is how often the names that Watch was given are looked up.
	refreshEvery = 30 * time.Second
	// reconnectPause bounds the rate of connections to a host that hangs up each time.
	reconnectPause = 100 * time.Millisecond
	// guessesMax bounds the connections to cached addresses that are tracked per host during a DNS outage.
	guessesMax = 16
)

// DialFunc connects to an IP address and port.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// LookupFunc returns the IP addresses of a host.
type LookupFunc func(ctx context.Context, host string) ([]string, error)

// Book remembers the IP addresses of hosts. All methods may be called from any goroutine.
type Book struct {
	dial      DialFunc
	lookup    LookupFunc
	namespace string // in which members are looked up; "" for the one in their names

	mu      sync.Mutex
	known   map[string][]string // IP addresses by host; guarded by mu
	asking  map[string]*answer  // lookups under way, by host; guarded by mu
	watched map[string]bool     // guarded by mu
	guesses map[string][]guess  // by host, until the next answer; guarded by mu
}

// guess is a connection to a cached address that DNS has not confirmed yet.
type guess struct {
	ip   string
	conn net.Conn
}

// answer is the result of a lookup, valid once done is closed.
type answer struct {
	done chan struct{}
	ips  []string
	err  error
}

// New returns a Book. A nil dial means plain TCP, a nil lookup the system's resolver. In a pod, that finds only the
// members of the pod's namespace; see NamespaceVariable.
func New(dial DialFunc, lookup LookupFunc) *Book {
	if dial == nil {
		dial = func(ctx context.Context, address string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, "tcp", address)
		}
	}
	namespace := ""
	if lookup == nil {
		namespace = ownNamespace()
		lookup = within(namespace, net.DefaultResolver.LookupHost)
		if namespace == "" && pod.IsInside() {
			lookup = withoutMembers(lookup)
		}
	}
	return &Book{
		dial: dial, lookup: lookup, namespace: namespace,
		known: make(map[string][]string), asking: make(map[string]*answer), watched: make(map[string]bool),
		guesses: make(map[string][]guess),
	}
}

// Dial connects to host:port, or to unix:PATH. If DNS does not answer, it uses the last known address, and
// closes the connection later if the host has moved. A host that DNS reports as unknown has no
// address.
func (b *Book) Dial(ctx context.Context, address string) (net.Conn, error) {
	if path, isSocket := socket.PathOf(address); isSocket {
		return path.Dial(ctx)
	}
	if !Named(address) {
		return b.dial(ctx, address)
	}
	host, port, _ := net.SplitHostPort(address)
	ips, remembered, err := b.find(ctx, host)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	var errs []error
	for i, ip := range ips {
		conn, err := b.dialFirstOf(ctx, len(ips)-i, net.JoinHostPort(ip, port))
		if err == nil {
			if remembered {
				b.guessed(host, guess{ip, conn})
			}
			return conn, nil
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
}

// dialFirstOf dials address, the first of n left to try. It uses at most 1/n of the time until ctx's deadline.
func (b *Book) dialFirstOf(ctx context.Context, n int, address string) (net.Conn, error) {
	if deadline, ok := ctx.Deadline(); ok && n > 1 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/time.Duration(n))
		defer cancel()
	}
	return b.dial(ctx, address)
}

// guessed tracks a connection to a cached address until the next lookup confirms or refutes it.
func (b *Book) guessed(host string, g guess) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if known := b.known[host]; known != nil && !slices.Contains(known, g.ip) {
		g.conn.Close() // the answer has come meanwhile
		return
	}
	if l := b.guesses[host]; len(l) == guessesMax {
		b.guesses[host] = l[1:] // the oldest connection has long been closed
	}
	b.guesses[host] = append(b.guesses[host], g)
}

// find returns the IP addresses of a host, and whether they come from the cache.
func (b *Book) find(ctx context.Context, host string) (ips []string, remembered bool, err error) {
	a, known := b.ask(host)
	patience := lookupTimeout
	if len(known) > 0 {
		patience = lookupWaitMax
		if deadline, ok := ctx.Deadline(); ok {
			patience = min(patience, time.Until(deadline)/lookupWaitDivisor)
		}
	}
	timer := time.NewTimer(patience)
	defer timer.Stop()
	select {
	case <-a.done:
		if a.err != nil && len(known) > 0 && !unknown(a.err) {
			return known, true, nil
		}
		return a.ips, false, a.err
	case <-timer.C:
		if len(known) > 0 {
			return known, true, nil
		}
		return nil, false, fmt.Errorf("look up %s: no answer for %v", host, patience)
	case <-ctx.Done():
		return nil, false, ctx.Err()
	}
}

// unknown reports whether a name server says that there is no such host.
func unknown(err error) bool {
	var e *net.DNSError
	return errors.As(err, &e) && e.IsNotFound
}

// ask joins or starts a lookup of a host, and also returns its cached result. The lookup
// outlives its caller and updates the cache.
func (b *Book) ask(host string) (a *answer, known []string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if a = b.asking[host]; a == nil {
		a = &answer{done: make(chan struct{})}
		b.asking[host] = a
		go b.run(host, a)
	}
	return a, b.known[host]
}

func (b *Book) run(host string, a *answer) {
	ctx, cancel := context.WithTimeout(context.Background(), lookupTimeout)
	defer cancel()
	a.ips, a.err = b.lookup(ctx, host)
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case a.err == nil:
		b.known[host] = a.ips
		for _, g := range b.guesses[host] {
			if !slices.Contains(a.ips, g.ip) {
				g.conn.Close()
			}
		}
		delete(b.guesses, host)
	case unknown(a.err):
		delete(b.known, host)
	}
	delete(b.asking, host)
	close(a.done)
}

// Watch sets the addresses to resolve in advance, resolves them, and forgets all other hosts.
func (b *Book) Watch(addresses []string) {
	b.mu.Lock()
	clear(b.watched)
	for _, address := range addresses {
		if host, _, err := net.SplitHostPort(address); err == nil && net.ParseIP(host) == nil {
			b.watched[host] = true
		}
	}
	for host := range b.known {
		if !b.watched[host] {
			delete(b.known, host)
		}
	}
	maps.DeleteFunc(b.guesses, func(host string, _ []guess) bool { return !b.watched[host] })
	b.mu.Unlock()
	b.refresh()
}

func (b *Book) refresh() {
	b.mu.Lock()
	hosts := make([]string, 0, len(b.watched))
	for host := range b.watched {
		hosts = append(hosts, host)
	}
	b.mu.Unlock()
	for _, host := range hosts {
		b.ask(host)
	}
}

// Run resolves the watched hosts periodically until ctx is done.
func (b *Book) Run(ctx context.Context) {
	ticker := time.NewTicker(refreshEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			b.refresh()
		case <-ctx.Done():
			return
		}
	}
}

// Named reports whether host:port has a name that must be looked up.
func Named(address string) bool {
	if _, isSocket := socket.PathOf(address); isSocket {
		return false
	}
	host, _, err := net.SplitHostPort(address)
	return err == nil && host != "" && net.ParseIP(host) == nil
}

// KeepConnected reconnects conn whenever it is idle, until it is closed. So a host that restarts at another address is
// found at once, and not during the next failover, when DNS may be down.
func KeepConnected(conn *grpc.ClientConn) {
	for state := conn.GetState(); state != connectivity.Shutdown; state = conn.GetState() {
		if state == connectivity.Idle {
			time.Sleep(reconnectPause)
			conn.Connect()
		}
		conn.WaitForStateChange(context.Background(), state)
	}
}
