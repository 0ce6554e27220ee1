package storagenode_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	grpcstatus "google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/internal/system/ports"
	"github.com/countinghouse/countinghouse/lab/diskfault"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lab/testkit/long"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// The leader's sync does not return until the test ends. A batch leaves Raft's main loop running; a change of the
// membership blocks it.
func TestLeadershipLeavesADiskThatHangs(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	for name, blocked := range map[string]bool{"raft runs": false, "raft is blocked": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var victim atomic.Value
			var hangs atomic.Bool
			c := newCluster(t, 3, func(cfg *replica.Config) {
				patient(cfg)
				id := cfg.ID
				cfg.HungDiskTimeout = 10 * testTimeout
				cfg.FS = diskfault.Wrap(vfs.Default, func(op diskfault.Op) diskfault.Fault {
					if op.Kind == diskfault.Sync && victim.Load() == id {
						hangs.Store(true)
						<-t.Context().Done()
					}
					return diskfault.Fault{}
				})
			})
			old := c.leader()
			epoch := open(t, old, "A", 1).Epoch
			victim.Store(old.id)
			if blocked {
				go old.admin().AddLearner(testContext(t), &storagepb.AddLearnerRequest{Id: "learner", Address: ports.For(t)})
				eventually(t, "the sync hangs", hangs.Load)
			}
			if a := send(t, old, batch(t, "A", epoch, 1, 1))[0]; a.Error.GetCode() != storagepb.Code_CODE_NOT_LEADER {
				t.Fatalf("the waiting writer is told %v", a)
			}
			if st := status(t, old); st.State == client.StateLeader || st.LeaderId == old.id {
				t.Errorf("the old leader says %v", st)
			}
			open(t, c.leader(), "A", epoch+1)
			c.notEnded()
		})
	}
}

// silence drops the bytes between a client and one address, in one direction.
type silence struct {
	address atomic.Value
	answers bool
}

type silentConn struct {
	net.Conn
	*silence
	to string
}

func (c silentConn) Write(p []byte) (int, error) {
	if !c.answers && c.address.Load() == c.to {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

func (c silentConn) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.answers || c.address.Load() != c.to {
			return n, err
		}
	}
}

func (s *silence) client(t *testing.T, c *cluster, tls *identity.Source) *client.Client {
	t.Helper()
	shard := client.Shard{Name: shardName, Instruments: []string{"A", record.AccountStream}}
	for _, m := range c.members {
		shard.Members = append(shard.Members, client.Member{ID: m.id, Address: m.address})
	}
	dial := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return silentConn{conn, s, address}, err
	})
	cl, err := client.New(&client.Map{Cluster: clusterName, Shards: []client.Shard{shard}}, client.Options{TLS: tls, Dial: []grpc.DialOption{dial}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cl.Close() })
	return cl
}

func withAccounts(cfg *replica.Config) {
	patient(cfg)
	cfg.Instruments = symbols("A", record.AccountStream)
}

func TestAClientReachesASilentLeaderThroughAFollower(t *testing.T) {
	long.Scenario(t)
	t.Parallel()
	c, ca := newClusterTLS(t, 3, withAccounts)
	for _, link := range []*silence{{answers: false}, {answers: true}} {
		ctx := testContext(t)
		reader := link.client(t, c, identitytest.Source(t, ca, identity.Identity{Cluster: clusterName, Role: identity.Reader}))
		leader, err := reader.Leader(ctx, shardName)
		if err != nil {
			t.Fatal(err)
		}
		link.address.Store(leader.Address)
		if _, err := reader.Journal(ctx); err != nil {
			t.Fatal(err)
		}
		if _, err := reader.OpenStream(ctx, record.MustSymbol("A"), 1); grpcstatus.Code(err) != codes.PermissionDenied {
			t.Errorf("a reader writes through the relay: %v", err)
		}
		link.address.Store("")
		eventually(t, "the client goes back to the direct route", func() bool {
			return !slices.ContainsFunc(c.members, func(m *member) bool { return m.running.Load().server.Relayed() > 0 })
		})
	}
}

func TestAMemberRelaysOnlyToOtherMembers(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1, nil)
	m := c.leader()
	for _, name := range []string{"", m.id, m.address, c.join("outsider").address} {
		stream, err := storagepb.NewRelayClient(m.conn()).Tunnel(testContext(t))
		if err == nil {
			stream.Send(&storagepb.TunnelBytes{Member: name})
			_, err = stream.Recv()
		}
		if e := rpcerr.FromError(err); e == nil || e.Code != storagepb.Code_CODE_NOT_FOUND {
			t.Errorf("to %q: %v", name, err)
		}
	}
}

// An earlier writer that reaches the leader does not hold it back.
func TestLeadershipMovesIntoTheWritersReach(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, withAccounts)
	old, link := c.leader(), new(silence)
	link.address.Store(old.address)
	ctx, cancel := context.WithTimeout(t.Context(), 4*testTimeout)
	defer cancel()
	writer, earlier := link.client(t, c, nil), new(silence).client(t, c, nil)
	for beat := time.Tick(200 * time.Millisecond); old.leads(); <-beat {
		_, err := writer.Announce(ctx, &storagepb.Announcement{Incarnation: 2})
		_, other := earlier.Announce(ctx, &storagepb.Announcement{Incarnation: 1})
		if err := errors.Join(err, other); err != nil {
			t.Fatal(err)
		}
	}
}
