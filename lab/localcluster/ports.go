package localcluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/netip"
	"os"
	"path/filepath"
	"sync"
	"syscall"

	"github.com/countinghouse/countinghouse/internal/atomicfile"
)

// The ports lie below the range that Linux uses for outgoing connections. So no client
// can take the port of a stopped node before the node is restarted.
const (
	firstPort = 20000
	lastPort  = 31999
	portTries = 1000
)

// ports holds the loopback ports of a cluster's nodes. A port stays reserved while its
// node is down, so no other cluster on this machine gets it.
//
// A reservation is a socket that is bound but never listens. Linux lets several sockets
// bind to a port if all have SO_REUSEADDR and none listens yet (socket(7)). net.Listen
// sets this option on the node's socket. To find a free port, hold binds without the
// option, which fails if anybody else is bound to the port, including another
// reservation. It sets the option afterwards.
//
// ports is safe for concurrent use.
type ports struct {
	mu   sync.Mutex
	held map[string]int // file descriptor by host:port
}

// free finds n unused addresses and reserves them.
func (p *ports) free(n int) ([]string, error) {
	addresses := make([]string, 0, n)
	for range portTries {
		if len(addresses) == n {
			return addresses, nil
		}
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+rand.IntN(lastPort-firstPort+1))
		if p.hold(address, false) == nil {
			addresses = append(addresses, address)
		}
	}
	return nil, fmt.Errorf("found %d free loopback ports of %d between %d and %d", len(addresses), n, firstPort, lastPort)
}

// keep reserves the previous address of a node. If somebody else listens there, keep
// succeeds, and the node reports the error when it starts.
func (p *ports) keep(address string) error {
	if err := p.hold(address, true); err != nil && !errors.Is(err, syscall.EADDRINUSE) {
		return err
	}
	return nil
}

// hold reserves an address. If shared, other sockets may be bound to it without
// listening, such as those of closed connections.
func (p *ports) hold(address string, shared bool) error {
	ap, err := netip.ParseAddrPort(address)
	if err != nil || !ap.Addr().Is4() {
		return fmt.Errorf("%q is not an IPv4 host:port", address)
	}
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC, 0)
	if err != nil {
		return fmt.Errorf("reserve %s: %w", address, err)
	}
	reuse := func() error { return syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_REUSEADDR, 1) }
	if shared {
		err = reuse()
	}
	if err == nil {
		err = syscall.Bind(fd, &syscall.SockaddrInet4{Addr: ap.Addr().As4(), Port: int(ap.Port())})
	}
	if err == nil && !shared {
		err = reuse()
	}
	if err != nil {
		_ = syscall.Close(fd)
		return fmt.Errorf("reserve %s: %w", address, err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.held == nil {
		p.held = map[string]int{}
	}
	if old, ok := p.held[address]; ok {
		_ = syscall.Close(old)
	}
	p.held[address] = fd
	return nil
}

func (p *ports) release() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, fd := range p.held {
		_ = syscall.Close(fd)
	}
	p.held = nil
}

// addressFile stores the members' addresses. They are part of the Raft group's state, so
// a restarted cluster must keep them.
const addressFile = "addresses.json"

// assign returns an address for every member of o and reserves it. Members keep their
// previous address. New members get a free one, which is stored.
func (p *ports) assign(o Options) (map[string]string, error) {
	path := filepath.Join(o.Dir, addressFile)
	addresses, err := readAddresses(path)
	if err != nil {
		return nil, err
	}
	var missing []string
	for _, s := range o.Shards {
		for i := range s.Replicas {
			id := memberID(s, i)
			if addresses[id] == "" {
				missing = append(missing, id)
			} else if err := p.keep(addresses[id]); err != nil {
				return nil, fmt.Errorf("local cluster: %s: node %s: %w", path, id, err)
			}
		}
	}
	if len(missing) == 0 {
		return addresses, nil
	}
	free, err := p.free(len(missing))
	if err != nil {
		return nil, err
	}
	for i, id := range missing {
		addresses[id] = free[i]
	}
	return addresses, writeAddresses(path, addresses)
}

func readAddresses(path string) (map[string]string, error) {
	addresses := map[string]string{}
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return addresses, nil
	}
	if err == nil {
		err = json.Unmarshal(b, &addresses)
	}
	if err != nil {
		return nil, fmt.Errorf("local cluster: addresses of its nodes, %s: %w", path, err)
	}
	return addresses, nil
}

func writeAddresses(path string, addresses map[string]string) error {
	b, err := json.MarshalIndent(addresses, "", "  ")
	if err == nil {
		err = atomicfile.Write(path, append(b, '\n'))
	}
	if err != nil {
		return fmt.Errorf("local cluster: addresses of its nodes: %w", err)
	}
	return nil
}
