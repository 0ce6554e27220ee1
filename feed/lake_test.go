package feed

import (
	"context"
	"net"
	"testing"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
)

// emptyLake describes nothing.
type emptyLake struct{ lakepb.UnimplementedLakeServer }

func (emptyLake) Describe(context.Context, *lakepb.DescribeRequest) (*lakepb.Description, error) {
	return new(lakepb.Description), nil
}

func TestOnlyTheClustersExporterOrSQLServerIsBelieved(t *testing.T) {
	ca := identitytest.Authority(t, "test")
	own := identitytest.Source(t, ca, identity.Identity{Cluster: "test", Role: identity.Reader})
	for server, isBelieved := range map[identity.Identity]bool{
		{Cluster: "test", Role: identity.Exporter}: true, {Cluster: "test", Role: identity.Reader}: true,
		{Cluster: "test", Role: identity.Trader}: false, {Cluster: "other", Role: identity.Exporter}: false,
	} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		calls := grpc.NewServer(grpc.Creds(identitytest.Source(t, ca, server).Server()))
		lakepb.RegisterLakeServer(calls, emptyLake{})
		go calls.Serve(l)
		defer calls.Stop()
		lake, err := DialLake(l.Addr().String(), "", own)
		if err != nil {
			t.Fatal(err)
		}
		defer lake.Close()
		if _, err = lakepb.NewLakeClient(lake.conn).Describe(t.Context(), new(lakepb.DescribeRequest)); (err == nil) != isBelieved {
			t.Errorf("a server that is %s: %v", server, err)
		}
	}
}
