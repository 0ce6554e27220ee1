package hosts

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// names is a name server that the test breaks.
type names struct {
	mu     sync.Mutex
	ip     string // "" for an unknown host
	silent bool
	err    error
	asked  int
}

func (n *names) set(change func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	change()
}

func (n *names) lookup(ctx context.Context, host string) ([]string, error) {
	n.mu.Lock()
	n.asked++
	silent, err, ip := n.silent, n.err, n.ip
	n.mu.Unlock()
	switch {
	case silent:
		<-ctx.Done()
		return nil, &net.DNSError{Err: "i/o timeout", Name: host, IsTimeout: true}
	case err != nil:
		return nil, err
	case ip == "":
		return nil, &net.DNSError{Err: "no such host", Name: host, IsNotFound: true}
	}
	return []string{ip}, nil
}

// newBook returns a Book, and a channel with the addresses that it dials.
func newBook(n *names) (*Book, chan string) {
	dialled := make(chan string, 16)
	b := New(func(_ context.Context, address string) (net.Conn, error) {
		dialled <- address
		here, there := net.Pipe()
		there.Close()
		return here, nil
	}, n.lookup)
	return b, dialled
}

func mustDial(t *testing.T, b *Book, dialled chan string, want string) {
	t.Helper()
	conn, err := b.Dial(t.Context(), "s1-0.s1-peers:7100")
	if err != nil {
		t.Fatal(err)
	}
	conn.Close()
	if got := <-dialled; got != want {
		t.Errorf("connected to %s, want %s", got, want)
	}
}

func TestTheLastAddressIsUsedWhileNamesCanNotBeLookedUp(t *testing.T) {
	n := &names{ip: "10.0.0.1"}
	b, dialled := newBook(n)
	mustDial(t, b, dialled, "10.0.0.1:7100")
	n.set(func() { n.err = &net.DNSError{Err: "server misbehaving", IsTemporary: true} })
	mustDial(t, b, dialled, "10.0.0.1:7100")
	n.set(func() { n.err, n.silent = nil, true })
	began := time.Now()
	mustDial(t, b, dialled, "10.0.0.1:7100")
	if took := time.Since(began); took > lookupTimeout/2 {
		t.Errorf("a silent name server held the connection up for %v", took)
	}
}

// A host that has moved is dialled at its new address. A host that is gone is not dialled at its old one,
// which another host may have by now.
func TestAnswersReplaceWhatIsKnown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // so that no answer takes longer than lookupWaitMax
		n := &names{ip: "10.0.0.1"}
		b, dialled := newBook(n)
		mustDial(t, b, dialled, "10.0.0.1:7100")
		n.set(func() { n.ip = "10.0.0.2" })
		mustDial(t, b, dialled, "10.0.0.2:7100")
		n.set(func() { n.ip = "" })
		var unknown *net.DNSError
		if _, err := b.Dial(t.Context(), "s1-0.s1-peers:7100"); !errors.As(err, &unknown) || !strings.Contains(err.Error(), "s1-0.s1-peers:7100") {
			t.Errorf("got %v", err)
		}
		n.set(func() { n.err = errors.New("away") })
		if _, err := b.Dial(t.Context(), "s1-0.s1-peers:7100"); err == nil {
			t.Error("an address was used that the name server has taken back")
		}
	})
}

// A watched host is resolved before anybody connects to it.
func TestWatchedHostsAreLookedUpAhead(t *testing.T) {
	n := &names{ip: "10.0.0.1"}
	b, dialled := newBook(n)
	b.Watch([]string{"s1-0.s1-peers:7100", "127.0.0.1:7100"})
	a, _ := b.ask("s1-0.s1-peers")
	<-a.done
	n.set(func() { n.silent = true })
	mustDial(t, b, dialled, "10.0.0.1:7100")
	b.Watch(nil)
	if _, known := b.ask("s1-0.s1-peers"); known != nil {
		t.Errorf("%v is remembered for ever", known)
	}
}

func TestAddressesNeedNoNameServer(t *testing.T) {
	n := &names{}
	b, dialled := newBook(n)
	for _, address := range []string{"127.0.0.1:1", "[::1]:2", ":3"} {
		if _, err := b.Dial(t.Context(), address); err != nil || <-dialled != address {
			t.Errorf("%s: %v", address, err)
		}
	}
	if n.asked != 0 {
		t.Errorf("%d questions", n.asked)
	}
}

// A host with several addresses is reached although nobody answers at the first.
func TestAnAddressThatDoesNotAnswerLeavesTimeForTheNext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // so that only the first address uses up time
		dial := func(ctx context.Context, address string) (net.Conn, error) {
			if address == "10.0.0.1:7100" {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			here, _ := net.Pipe()
			return here, ctx.Err()
		}
		b := New(dial, func(context.Context, string) ([]string, error) { return []string{"10.0.0.1", "10.0.0.2"}, nil })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		conn, err := b.Dial(ctx, "s1-0.s1-peers:7100")
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	})
}

// When DNS returns a new address for a host, connections to the old one are closed. Another node may have that address by now.
func TestConnectionsFollowAHostThatHasMoved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // so that no answer takes longer than lookupWaitMax
		n := &names{ip: "10.0.0.1"}
		var ends []net.Conn
		b := New(func(context.Context, string) (net.Conn, error) {
			here, there := net.Pipe()
			ends = append(ends, there)
			return here, nil
		}, n.lookup)
		dial := func() net.Conn {
			t.Helper()
			conn, err := b.Dial(t.Context(), "s1-0.s1-peers:7100")
			if err != nil {
				t.Fatal(err)
			}
			return conn
		}
		dial()
		n.set(func() { n.err = errors.New("away") })
		dial()
		n.set(func() { n.err, n.ip = nil, "10.0.0.2" })
		dial()
		for i, end := range ends {
			end.SetReadDeadline(time.Now().Add(50 * time.Millisecond))
			_, err := end.Read(make([]byte, 1))
			if closed, want := errors.Is(err, io.EOF), i == 1; closed != want {
				t.Errorf("connection %d: closed is %v, want %v", i, closed, want)
			}
		}
	})
}
