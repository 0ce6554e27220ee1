package main

import (
	"context"
	"log/slog"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/identity"
	"github.com/countinghouse/countinghouse/lab/testkit/identitytest"
	"github.com/countinghouse/countinghouse/lake/finder"
	"github.com/countinghouse/countinghouse/lake/pgserver/access"
	"github.com/countinghouse/countinghouse/lake/warehouse"
)

func TestLookupsAreOnlyForThoseWhoMayReadRecords(t *testing.T) {
	ca, self := identitytest.Authority(t, "test"), identity.Identity{Cluster: "test", Role: identity.Exporter}
	s := &serving{lookupListen: "127.0.0.1:0"}
	l, options, err := s.lookupDoor(&access.Rules{TLS: identitytest.Source(t, ca, self)}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(options...)
	lakepb.RegisterLakeServer(server, finder.New(func(context.Context, string) ([]*warehouse.Lake, error) { return nil, nil }))
	go server.Serve(l)
	defer server.Stop()
	const hasNoLake = codes.FailedPrecondition
	for role, want := range map[identity.Role]codes.Code{identity.Reader: hasNoLake, identity.Exchange: hasNoLake, identity.Trader: codes.PermissionDenied} {
		caller := identitytest.Source(t, ca, identity.Identity{Cluster: "test", Role: role})
		conn, err := grpc.NewClient("passthrough:///"+l.Addr().String(), grpc.WithTransportCredentials(caller.Client(self)))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := lakepb.NewLakeClient(conn).Describe(t.Context(), new(lakepb.DescribeRequest)); status.Code(err) != want {
			t.Errorf("%s: %v", role, err)
		}
	}
}
