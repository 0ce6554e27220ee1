package fire

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/lab/oracle"
	"github.com/countinghouse/countinghouse/lab/testkit/testlog"
	"github.com/countinghouse/countinghouse/lab/workload"
	"github.com/countinghouse/countinghouse/record"
	storage "github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/datadir"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

var (
	instruments = []string{"IF2501", "IC2501", "IH2501"}
	symbols     = makeSymbols(instruments)
)

func makeSymbols(names []string) (out []record.Symbol) {
	for _, name := range names {
		out = append(out, record.MustSymbol(name))
	}
	return out
}

// cluster is a shard under faults.
type cluster struct {
	seed  uint64
	net   *network
	post  *post
	began time.Time
	work  *workload.Workload
	wrong *oracle.Findings
	log   *testlog.Buffer
	stop  context.CancelFunc // stops writers, readers and faults
	ctx   context.Context

	background sync.WaitGroup // servers, and what remains of ended lives
	clients    sync.WaitGroup

	mu      sync.Mutex
	members []*member
	rngs    uint64   // number of random generators so far
	notes   []string // progress of the run
	counts  map[string]int
	serial  int // number of members so far
}

func newCluster(seed uint64, replicas int) (*cluster, error) {
	c := &cluster{
		seed: seed, net: newNetwork(seed), began: time.Now(), log: new(testlog.Buffer), counts: map[string]int{},
	}
	c.ctx, c.stop = context.WithCancel(context.Background())
	c.wrong = oracle.NewFindings(func(text string) {
		c.event("FINDING %s", text)
		c.stop()
	})
	c.post = newPost(c)
	c.net.inject(&fault{
		matches: func(from, to string) bool { return isMember(from) && isMember(to) },
		effect:  effect{messages: everyday},
	})
	var peers []datadir.Peer
	for i := range replicas {
		peers = append(peers, datadir.Peer{ID: memberID(i), Address: memberAddress(memberID(i))})
	}
	for range replicas {
		c.addMember(peers)
	}
	for _, m := range c.all() {
		if err := m.start(); err != nil {
			return c, err
		}
	}
	var err error
	c.work, err = workload.New(workload.Config{
		Seed: seed, Map: c.shardMap, Shards: []string{shardName}, Findings: c.wrong, Event: c.event,
		Dialer: func(host string) (func(context.Context, string) (net.Conn, error), error) {
			return c.net.host(host).dial, nil
		},
		InstrumentsPerWriter: 1, Readers: 5, Rate: 7500, SmallBatch: 2, Trim: true,
		Timeout: callTimeout / 2, Takeover: 500 * time.Millisecond, ReadPause: 20 * time.Millisecond,
	})
	return c, err
}

func (c *cluster) shardMap() *storage.Map {
	s := storage.Shard{Name: shardName, Instruments: instruments}
	for _, m := range c.present() {
		s.Members = append(s.Members, storage.Member{ID: m.id, Address: m.address})
	}
	return &storage.Map{Cluster: clusterName, Shards: []storage.Shard{s}}
}

// event writes a line between those of the members' logs.
func (c *cluster) event(format string, args ...any) {
	slog.New(slog.NewTextHandler(c.log, nil)).Info(fmt.Sprintf(format, args...))
}

func memberID(i int) string { return fmt.Sprintf("m%d", i) }

func memberAddress(id string) string { return id + ":1" }

// lookup is the name server of the simulated network, whose hosts are reached by name.
func lookup(_ context.Context, host string) ([]string, error) { return []string{host}, nil }

// addMember adds a member with an empty disk. Its ID is never reused.
func (c *cluster) addMember(peers []datadir.Peer) *member {
	c.mu.Lock()
	defer c.mu.Unlock()
	id := memberID(c.serial)
	c.serial++
	m := &member{c: c, id: id, address: memberAddress(id), peers: peers, disk: newDisk(vfs.NewCrashableMem()), drift: 1}
	c.members = append(c.members, m)
	return m
}

func (c *cluster) all() []*member {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]*member(nil), c.members...)
}

// present returns the members that were not removed.
func (c *cluster) present() (out []*member) {
	for _, m := range c.all() {
		m.mu.Lock()
		if !m.removed {
			out = append(out, m)
		}
		m.mu.Unlock()
	}
	return out
}

func (c *cluster) member(id string) *member {
	for _, m := range c.all() {
		if m.id == id {
			return m
		}
	}
	return nil
}

// random returns a new random generator. Each goroutine has its own, so that its numbers
// do not depend on the speed of others.
func (c *cluster) random() *rand.Rand {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.rngs++
	return rand.New(rand.NewPCG(c.seed, c.rngs))
}

func (c *cluster) count(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.counts[what]++
}

func (c *cluster) occurred(what string) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.counts[what]
}

func (c *cluster) counted() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var parts []string
	for what, n := range c.counts {
		parts = append(parts, fmt.Sprintf("%s %d", what, n))
	}
	sort.Strings(parts)
	return strings.Join(parts, ", ")
}

// find records a violation and ends the run.
func (c *cluster) find(err error) { c.wrong.Add(oracle.Broken, 1, "%v", err) }

func (c *cluster) found() error {
	if texts := c.wrong.List(); len(texts) > 0 {
		return errors.New(strings.Join(texts, "\n"))
	}
	return nil
}

func (c *cluster) sleep(d time.Duration) bool { return sleep.For(c.ctx, d) }

// client is a host that administers members. It calls them directly, including those that do not lead.
type client struct {
	c     *cluster
	host  *host
	name  string
	conns map[string]*grpc.ClientConn // by address; for the one goroutine that uses the client
	hint  string                      // ID of the last known leader
	rng   *rand.Rand
}

func (c *cluster) client(name string) *client {
	return &client{c: c, host: c.net.host(name), name: name, conns: map[string]*grpc.ClientConn{}, rng: c.random()}
}

func (k *client) close() {
	for _, conn := range k.conns {
		conn.Close()
	}
	k.host.crash(false)
}

func (k *client) conn(m *member) *grpc.ClientConn {
	if conn, ok := k.conns[m.address]; ok {
		return conn
	}
	options := append(dialOptions(k.host), grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: 10 * time.Millisecond, Multiplier: 1.5, MaxDelay: 100 * time.Millisecond},
			MinConnectTimeout: 200 * time.Millisecond,
		}))
	conn, err := grpc.NewClient("passthrough:///"+m.address, options...)
	if err != nil {
		k.c.find(err)
	}
	k.conns[m.address] = conn
	return conn
}

// drop closes the connection to a member, so that the next call opens a new one.
func (k *client) drop(m *member) {
	if conn, ok := k.conns[m.address]; ok {
		conn.Close()
		delete(k.conns, m.address)
	}
}

func (k *client) query(m *member) storagepb.QueryClient { return storagepb.NewQueryClient(k.conn(m)) }

func (k *client) admin(m *member) storagepb.AdminClient { return storagepb.NewAdminClient(k.conn(m)) }

// pick returns the last known leader in most cases, otherwise a random member.
func (k *client) pick() *member {
	if m := k.c.member(k.hint); m != nil && k.rng.IntN(8) > 0 {
		return m
	}
	present := k.c.present()
	return present[k.rng.IntN(len(present))]
}

// follow updates the known leader after an error, and sometimes drops the connection.
func (k *client) follow(m *member, err error) {
	k.hint = ""
	if r := rpcerr.FromError(err); r != nil {
		k.hint = r.LeaderID
	} else if k.rng.IntN(4) == 0 {
		k.drop(m)
	}
}

// pause waits for a random time up to max. It returns false if the run ends first.
func (k *client) pause(max time.Duration) bool {
	return k.c.sleep(time.Duration(k.rng.Int64N(int64(max))))
}

const callTimeout = 700 * time.Millisecond

func call(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(transport.WithIdentity(ctx, clusterName, shardName), callTimeout)
}
