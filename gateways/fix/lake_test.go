package fix

import (
	"context"
	"net"
	"slices"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/feed"
	"github.com/countinghouse/countinghouse/feed/lakepb"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// trimmedLake finds the orders among the records that a fixture has trimmed. The lake's module tests the real search.
type trimmedLake struct {
	lakepb.UnimplementedLakeServer
	of *fixture
}

func (l trimmedLake) Find(_ context.Context, req *lakepb.FindRequest) (*lakepb.FindResponse, error) {
	query, events := new(storagepb.FindQuery), new(storagepb.EventRecords)
	if err := proto.Unmarshal(req.Query, query); err != nil {
		return nil, err
	}
	for _, r := range slices.Backward(l.of.trimmed) {
		if r.HasID(record.ID{Kind: record.OrderID, Value: query.Id}) {
			events.Records, events.Sizes = append(events.Records, record.SliceBytes([]record.Record{r})...), append(events.Sizes, 1)
		}
	}
	findings, err := proto.Marshal(&storagepb.Findings{Events: events})
	return &lakepb.FindResponse{Findings: findings}, err
}

// serveLake gives the gateways that start later a server of the lake.
func (f *fixture) serveLake() {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		f.t.Fatal(err)
	}
	server := grpc.NewServer()
	lakepb.RegisterLakeServer(server, trimmedLake{of: f})
	go server.Serve(l)
	f.t.Cleanup(server.Stop)
	if f.options.Lake, err = feed.DialLake(l.Addr().String(), "", nil); err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(f.options.Lake.Close)
}
