package storagenode_test

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/hosts"
	"github.com/countinghouse/countinghouse/storagenode/replica"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/transport"
)

// DNS may give a copy's pods an address that a member of the original has taken since.
func TestAMemberRefusesTheCallsOfACopy(t *testing.T) {
	const address = "trades-0.trades-peers.live.svc:7100"
	var own replica.Config
	var listens string
	newCluster(t, 1, func(c *replica.Config) {
		listens, c.Address = c.Peers[0].Address, address
		own = *c
	}).leader()
	stale := []grpc.DialOption{grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", listens)
	})}
	asClient := func() error {
		m := &client.Map{Cluster: own.Cluster, Shards: []client.Shard{{Name: own.Shard, Members: []client.Member{{ID: own.ID, Address: address}}}}}
		c, err := client.New(m, client.Options{Dial: stale})
		if err != nil {
			return err
		}
		defer c.Close()
		_, err = c.Status(testContext(t), own.Shard, own.ID)
		return err
	}
	asMember := func() error {
		peer := transport.New(transport.Options{DialOptions: stale})
		defer peer.Stop()
		conn, err := peer.Conn(address)
		if err != nil {
			return err
		}
		_, err = storagepb.NewAdminClient(conn).Status(transport.WithIdentity(testContext(t), own.Cluster, own.Shard), &storagepb.StatusRequest{})
		return err
	}
	for _, call := range []func() error{asClient, asMember} {
		t.Setenv(hosts.NamespaceVariable, "live")
		if err := call(); err != nil {
			t.Fatal(err)
		}
		t.Setenv(hosts.NamespaceVariable, "copy")
		wantRefusal(t, call(), rpcerr.ErrWrongCluster)
	}
}
