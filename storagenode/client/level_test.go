package client

import (
	"context"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/internal/recovery/feature"
	"github.com/countinghouse/countinghouse/internal/recovery/journal/frame"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// namedMember states feature.Named, and checks a batch as the releases of that level do.
type namedMember struct {
	storagepb.UnimplementedAdminServer
	storagepb.UnimplementedIngestServer
	lastType record.Type
}

func (*namedMember) Status(context.Context, *storagepb.StatusRequest) (*storagepb.StatusResponse, error) {
	return &storagepb.StatusResponse{KnowsLevel: uint32(feature.Named)}, nil
}

func (m *namedMember) Append(stream storagepb.Ingest_AppendServer) error {
	req, err := stream.Recv()
	if err != nil {
		return err
	}
	batch, err := record.ParseBatch(req.Batch)
	if err != nil {
		return err
	}
	answer := new(storagepb.AppendResponse)
	_, noFrame := frame.TipOf(&batch.Records[0])
	switch {
	case batch.Records[0].Type > m.lastType:
		answer.Error = rpcerr.ErrUnknownVersion.Proto()
	case batch.Instrument == frame.Stream && noFrame != nil:
		answer.Error = rpcerr.New(storagepb.Code_CODE_INVALID, "reserved").Proto()
	}
	return stream.Send(answer)
}

func TestMembersThatStateTheSameLevelAreToldApart(t *testing.T) {
	for lastType, want := range map[record.Type]feature.Level{record.TypeAssetEntry: feature.Named, record.TypeWideAssetEntry: feature.Wide} {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		server, member := grpc.NewServer(), &namedMember{lastType: lastType}
		storagepb.RegisterAdminServer(server, member)
		storagepb.RegisterIngestServer(server, member)
		go server.Serve(l)
		defer server.Stop()
		shard := Shard{Name: "s", Instruments: []string{"A"}, Members: []Member{{ID: "a", Address: l.Addr().String()}}}
		c, err := New(&Map{Cluster: "c", Shards: []Shard{shard}}, Options{AttemptTimeout: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if got, _, err := c.MemberLevel(t.Context(), "s", "a"); got != want {
			t.Errorf("a member that takes types up to %d has level %d, not %d: %v", lastType, got, want, err)
		}
	}
}
