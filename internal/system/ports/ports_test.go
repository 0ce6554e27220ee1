package ports

import (
	"errors"
	"net"
	"os/exec"
	"sync"
	"syscall"
	"testing"
)

// A port stays reserved whether or not its server runs, until it is released.
func TestPortsStayReserved(t *testing.T) {
	var ours, others Set
	t.Cleanup(ours.Release)
	t.Cleanup(others.Release)
	addresses, err := ours.Free(2)
	if err != nil {
		t.Fatal(err)
	}
	for _, address := range addresses {
		refused := func(when string) {
			t.Helper()
			if others.hold(address, false) == nil {
				t.Errorf("%s was reserved twice, %s", address, when)
			}
		}
		refused("before its server runs")
		for range 2 {
			l, err := net.Listen("tcp", address)
			if err != nil {
				t.Fatal(err)
			}
			refused("while its server runs")
			l.Close()
			refused("while its server is down")
		}
	}
	ours.Release()
	if err := others.hold(addresses[0], false); err != nil {
		t.Errorf("after the end: %v", err)
	}
}

// A restarted server gets its port again, even if closed connections still linger on it.
func TestPortsAreKeptAfterConnections(t *testing.T) {
	var first, again Set
	t.Cleanup(first.Release)
	t.Cleanup(again.Release)
	addresses, err := first.Free(1)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", addresses[0])
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	conn, err := net.Dial("tcp", addresses[0])
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	server, err := l.Accept()
	if err != nil {
		t.Fatal(err)
	}
	server.Close() // the side that closes first keeps the connection in TIME_WAIT
	conn.Close()
	l.Close()
	first.Release()
	if err := again.Keep(addresses[0]); err != nil || len(again.held) != 1 {
		t.Errorf("held %v, %v", again.held, err)
	}
	if l, err = net.Listen("tcp", addresses[0]); err != nil {
		t.Fatal(err)
	}
	l.Close()
}

func TestReserveBadAddress(t *testing.T) {
	var p Set
	for _, address := range []string{"", "localhost:80", "[::1]:80", "127.0.0.1"} {
		if err := p.Keep(address); err == nil {
			t.Errorf("%q was taken", address)
		}
	}
}

// If the kernel picks 1,000 ports one after the other, dozens of them repeat.
func TestNoAddressIsGivenTwice(t *testing.T) {
	seen := map[string]bool{}
	for range 1000 {
		address := For(t)
		if seen[address] {
			t.Fatalf("%s again", address)
		}
		seen[address] = true
	}
}

func TestReservedPortRefusesConnections(t *testing.T) {
	if _, err := net.Dial("tcp", For(t)); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("got %v", err)
	}
}

// Two programs that start at once do not both get the same well-known address.
func TestClaim(t *testing.T) {
	address := For(t)
	var first, second Set
	defer second.Release()
	if !first.Claim(address) || second.Claim(address) {
		t.Error("the first must get it, and only the first")
	}
	first.Release()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	if second.Claim(address) {
		t.Error("claimed although somebody listens")
	}
	l.Close()
	if !second.Claim(address) {
		t.Error("not claimed although it is free")
	}
}

// A new process has copies of all its parent's sockets until its own program runs.
func TestAClaimedPortIsFreeWhileProcessesStart(t *testing.T) {
	var starting sync.WaitGroup
	t.Cleanup(starting.Wait)
	done := make(chan struct{})
	starting.Go(func() {
		defer close(done)
		for range 100 {
			if err := exec.Command("true").Run(); err != nil {
				t.Error(err)
			}
		}
	})
	address := For(t)
	for {
		var p Set
		isClaimed := p.Claim(address)
		err := p.hold(address, true) // binds as a server does
		p.Release()
		if isClaimed && err != nil {
			t.Fatal(err)
		}
		select {
		case <-done:
			return
		default:
		}
	}
}
