package path

import (
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/countinghouse/countinghouse/bench/measure"
	"github.com/countinghouse/countinghouse/bench/results"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
)

const (
	natsChild   = "BENCH_NATS_SERVER" // the environment variable with a child's natsServer
	natsSubject = "orders"
	natsAttempt = time.Second
	natsPause   = 100 * time.Millisecond
)

var natsPeer = measure.Contestant{System: results.NATS, Durable: quorum, Note: "sync_interval: always; one message of 128 bytes an order, published to the stream's leader"}

// natsServer is the settings of one server. It is named after its address for clients.
type natsServer struct {
	Clients, Cluster    netip.AddrPort
	Routes, Dir, TLSDir string
}

// RunNATSChild runs a NATS server until it is killed, if the suite has started this process as one.
func RunNATSChild() (was bool, err error) {
	settings, was := os.LookupEnv(natsChild)
	if !was {
		return false, nil
	}
	var n natsServer
	if err := json.Unmarshal([]byte(settings), &n); err != nil {
		return true, err
	}
	secure, err := natsTLS(n.TLSDir)
	if err != nil {
		return true, err
	}
	s, err := server.NewServer(&server.Options{
		ServerName: n.Clients.String(), Host: n.Clients.Addr().String(), Port: int(n.Clients.Port()), TLSConfig: secure,
		Cluster: server.ClusterOpts{Name: "bench", Host: n.Cluster.Addr().String(), Port: int(n.Cluster.Port()), TLSConfig: secure.Clone()},
		Routes:  server.RoutesFromStr(n.Routes), JetStream: true, StoreDir: n.Dir, SyncAlways: true, NoLog: true, NoSigs: true,
	})
	if err == nil {
		s.Start()
		s.WaitForShutdown()
	}
	return true, err
}

// natsCluster is three servers with one stream.
type natsCluster struct {
	keep    time.Duration // 0 for ever
	dir     string
	tlsDir  string
	ports   *ports.Set
	servers map[string]*exec.Cmd // by name
	leader  string
}

func (n *natsCluster) start(ctx context.Context, dir string) error {
	*n = natsCluster{keep: n.keep, dir: dir, ports: new(ports.Set), servers: map[string]*exec.Cmd{}}
	a, err := newAuthority(dir)
	if err == nil {
		n.tlsDir, err = a.issue(identity.Exchange, "")
	}
	if err != nil {
		return err
	}
	free, err := n.ports.Free(2 * members)
	if err != nil {
		return err
	}
	clients, routes := free[:members], free[members:]
	for i := range members {
		err := n.startServer(natsServer{
			Clients: netip.MustParseAddrPort(clients[i]), Cluster: netip.MustParseAddrPort(routes[i]),
			Routes: "nats://" + strings.Join(routes, ",nats://"), Dir: filepath.Join(dir, fmt.Sprint(i)), TLSDir: n.tlsDir,
		})
		if err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, trialMax)
	defer cancel()
	for {
		if err := n.createStream(ctx, clients[0]); err == nil || !sleep.For(ctx, natsPause) {
			return err
		}
	}
}

func (n *natsCluster) startServer(s natsServer) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	settings, err := json.Marshal(s)
	if err != nil {
		return err
	}
	cmd := exec.Command(self)
	cmd.Env, cmd.Stderr = append(os.Environ(), natsChild+"="+string(settings)), os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return err
	}
	n.servers[s.Clients.String()] = cmd
	return nil
}

// createStream fails until the servers have found each other and the stream has a leader.
func (n *natsCluster) createStream(ctx context.Context, address string) error {
	js, err := n.dial(address)
	if err != nil {
		return err
	}
	defer js.Conn().Close()
	ctx, cancel := context.WithTimeout(ctx, natsAttempt)
	defer cancel()
	stream, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: natsSubject, Replicas: members, Storage: jetstream.FileStorage, MaxAge: n.keep})
	if err != nil {
		return err
	}
	cluster := stream.CachedInfo().Cluster
	if cluster == nil || n.servers[cluster.Leader] == nil {
		return fmt.Errorf("the stream has no leader: %+v", cluster)
	}
	n.leader = cluster.Leader
	return nil
}

func (n *natsCluster) dial(address string) (jetstream.JetStream, error) {
	conn, err := nats.Connect(address, func(o *nats.Options) (err error) {
		o.Secure = true
		o.TLSConfig, err = natsTLS(n.tlsDir)
		return err
	})
	if err != nil {
		return nil, err
	}
	return jetstream.New(conn, jetstream.WithPublishAsyncMaxPending(2*flyingMax))
}

func (n *natsCluster) stop() {
	for _, s := range n.servers {
		_ = s.Process.Kill()
		_ = s.Wait()
	}
	n.ports.Release()
}

func (n *natsCluster) roles() map[int]string {
	roles := map[int]string{}
	for _, s := range n.servers {
		roles[s.Process.Pid] = "followers"
	}
	roles[n.servers[n.leader].Process.Pid] = "leader"
	return roles
}

func (n *natsCluster) connect(ctx context.Context) (*connection, error) {
	js, err := n.dial(n.leader)
	if err != nil {
		return nil, err
	}
	flying := make(chan jetstream.PubAckFuture, 2*flyingMax) // a stream acknowledges in order
	message, acknowledged := make([]byte, record.Size), 0
	return &connection{
		send: func(int) error {
			ack, err := js.PublishAsync(natsSubject, message)
			flying <- ack
			return err
		},
		receive: func() (int, error) {
			ack := <-flying
			select {
			case <-ack.Ok():
				acknowledged++
				return acknowledged, nil
			case err := <-ack.Err():
				return 0, err
			case <-ctx.Done():
				return 0, ctx.Err()
			}
		},
		close: js.Conn().Close,
		roles: n.roles(),
	}, nil
}
