package client

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/countinghouse/countinghouse/internal/system/ports"
)

// nameServer resolves one name to an address that the test can change.
type nameServer struct {
	mu      sync.Mutex
	name    string
	address [4]byte // zero: there is no such name
	asked   chan struct{}
	lookups int // address queries, for any name
}

// startNameServer points the process's resolver at a test server.
func startNameServer(t *testing.T, name string) *nameServer {
	t.Helper()
	conn, err := net.ListenPacket("udp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := &nameServer{name: name + ".", asked: make(chan struct{}, 1)}
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.serve(conn)
	}()
	own := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "udp", conn.LocalAddr().String())
	}}
	t.Cleanup(func() {
		net.DefaultResolver = own
		conn.Close()
		<-done
	})
	return s
}

func (s *nameServer) serve(conn net.PacketConn) {
	b := make([]byte, 1500)
	for {
		n, from, err := conn.ReadFrom(b)
		if err != nil {
			return
		}
		var m dnsmessage.Message
		if m.Unpack(b[:n]) != nil || len(m.Questions) != 1 {
			continue
		}
		if answer, err := s.answer(m); err == nil {
			_, _ = conn.WriteTo(answer, from)
		}
	}
}

func (s *nameServer) answer(m dnsmessage.Message) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	q := m.Questions[0]
	m.Header = dnsmessage.Header{ID: m.ID, Response: true, Authoritative: true, RecursionAvailable: true}
	m.Additionals = nil
	if q.Name.String() != s.name || s.address == [4]byte{} {
		m.RCode = dnsmessage.RCodeNameError
	} else if q.Type == dnsmessage.TypeA {
		m.Answers = []dnsmessage.Resource{{
			Header: dnsmessage.ResourceHeader{Name: q.Name, Type: q.Type, Class: q.Class, TTL: 3600},
			Body:   &dnsmessage.AResource{A: s.address},
		}}
	}
	if q.Type == dnsmessage.TypeA {
		s.lookups++
		select {
		case s.asked <- struct{}{}:
		default:
		}
	}
	return m.Pack()
}

func (s *nameServer) set(address [4]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.address = address
}

// The client resolves a member's name on every connect, and ignores the TTL. The name does not exist while the pod starts, and
// has a new address after each restart.
func TestNamesAreLookedUpAtEachConnection(t *testing.T) {
	names := startNameServer(t, "s1-0.s1-peers.trading.svc")
	g := &group{grown: make(chan struct{})}
	first := g.start(t, "a", ports.For(t))
	_, port, err := net.SplitHostPort(first.address)
	if err != nil {
		t.Fatal(err)
	}
	g.leader = first
	c := dialGroup(t, []Member{{ID: "a", Address: net.JoinHostPort("s1-0.s1-peers.trading.svc", port)}}, 1)

	opened := make(chan error, 1)
	go func() {
		_, err := c.OpenStream(bounded(t), testSymbol, 1)
		opened <- err
	}()
	<-names.asked // the name does not exist yet
	names.set([4]byte{127, 0, 0, 1})
	if err := <-opened; err != nil {
		t.Fatalf("the name that was missing at first: %v", err)
	}

	// Restart: the name gets a new address, and the old one is gone.
	second := g.start(t, "a", net.JoinHostPort("127.0.0.2", port))
	g.lead(second)
	names.set([4]byte{127, 0, 0, 2})
	first.server.Stop()
	if _, err := c.OpenStream(bounded(t), testSymbol, 2); err != nil {
		t.Fatalf("the name that has another address: %v", err)
	}
	if second.callCount() == 0 || len(c.shards["s1"].links) != 1 {
		t.Errorf("%d calls to the restarted member over %d connections", second.callCount(), len(c.shards["s1"].links))
	}
	names.mu.Lock()
	defer names.mu.Unlock()
	t.Logf("%d lookups", names.lookups)
}

// DNS may still return a member's old address, which now belongs to another member. The client must drop that connection.
func TestAConnectionToTheWrongNodeEnds(t *testing.T) {
	const name = "s1-1.s1-peers.trading.svc"
	for what, mislead := range map[string]func(f *fake, address string){
		"of the shard":     func(f *fake, address string) { f.hint = address },
		"of another shard": func(f *fake, _ string) { f.foreign = true },
	} {
		t.Run(what, func(t *testing.T) {
			names := startNameServer(t, name)
			names.set([4]byte{127, 0, 0, 1})
			g := &group{grown: make(chan struct{})}
			wrong := g.start(t, "b", ports.For(t))
			_, port, err := net.SplitHostPort(wrong.address)
			if err != nil {
				t.Fatal(err)
			}
			address := net.JoinHostPort(name, port)
			mislead(wrong, address)
			g.leader = g.start(t, "a", net.JoinHostPort("127.0.0.2", port))
			c := dialGroup(t, []Member{{ID: "a", Address: address}}, 1)
			short, cancel := context.WithTimeout(t.Context(), testAttempt)
			defer cancel()
			if _, err := c.OpenStream(short, testSymbol, 1); err == nil {
				t.Fatal("the wrong node opened a stream")
			}
			names.set([4]byte{127, 0, 0, 2})
			if _, err := c.OpenStream(bounded(t), testSymbol, 1); err != nil {
				t.Fatalf("the name leads to the right node: %v", err)
			}
		})
	}
}

// A member that restarts at another address is found before anybody needs it: DNS may be down by then.
func TestAMemberThatMovesIsFoundWithoutACall(t *testing.T) {
	g := &group{grown: make(chan struct{})}
	first := g.start(t, "a", ports.For(t))
	_, port, _ := net.SplitHostPort(first.address)
	address := net.JoinHostPort("a.test", port)
	var ip atomic.Value
	ip.Store("127.0.0.1")
	m := dialGroup(t, []Member{{ID: "a", Address: address}}, 1).Map()
	c, err := New(m, Options{LookAhead: true, Lookup: func(context.Context, string) ([]string, error) { return []string{ip.Load().(string)}, nil }})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	g.lead(first)
	if _, err := c.OpenStream(bounded(t), testSymbol, 1); err != nil {
		t.Fatal(err)
	}
	moved, err := net.Listen("tcp", net.JoinHostPort("127.0.0.2", port))
	if err != nil {
		t.Fatal(err)
	}
	context.AfterFunc(bounded(t), func() { moved.Close() })
	ip.Store("127.0.0.2")
	first.server.Stop()
	conn, err := moved.Accept()
	if err != nil {
		t.Fatalf("nobody connects to the new address: %v", err)
	}
	conn.Close()
}
