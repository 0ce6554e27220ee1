package storagenode

import (
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
)

// stubs serves storagepb.StubsServer.
type stubs struct {
	storagepb.UnimplementedStubsServer
	server *Server
}

// Find serves storagepb.StubsServer.
func (s *stubs) Find(ctx context.Context, req *storagepb.FindStubsRequest) (*storagepb.FindStubsResponse, error) {
	if n := len(req.Instruments); n > trimStreamsMax {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "instruments: %d of them; give at most %d", n, trimStreamsMax)
	}
	view, err := s.server.replica.Read(ctx, req.Stale)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	out := new(storagepb.FindStubsResponse)
	for _, name := range req.Instruments {
		sym, err := symbol(name)
		if err != nil {
			return nil, err
		}
		if st, last := view.Shard.Stub(sym); last != nil {
			out.Instruments, out.LastRecords = append(out.Instruments, statsProto(&st)), append(out.LastRecords, last.Bytes()...)
		}
	}
	return out, nil
}

// List serves storagepb.StubsServer.
func (s *stubs) List(ctx context.Context, req *storagepb.ListStubsRequest) (*storagepb.FindStubsResponse, error) {
	after, err := symbol(req.After)
	if err != nil && req.After != "" {
		return nil, err
	}
	view, err := s.server.replica.Read(ctx, false)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	out := new(storagepb.FindStubsResponse)
	for _, st := range view.Shard.Released(after, req.FromTime, trimStreamsMax) {
		out.Instruments = append(out.Instruments, statsProto(&st))
	}
	return out, nil
}

// Restore serves storagepb.StubsServer.
func (s *stubs) Restore(ctx context.Context, req *storagepb.RestoreStubsRequest) (*storagepb.RestoreStubsResponse, error) {
	if n, where := len(req.Stubs), len(req.Where); n == 0 || n > trimStreamsMax || where == 0 || where > sharddir.WhereBytesMax {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "stubs, where: %d and %d bytes; give 1 to %d, and 1 to %d bytes", n, where, trimStreamsMax, sharddir.WhereBytesMax)
	}
	all := make([]*sharddir.Manifest, len(req.Stubs))
	for i, stub := range req.Stubs {
		var err error
		if all[i], err = parseStub(stub, req.Where); err != nil {
			return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "stubs[%d]: %v", i, err)
		}
	}
	if err := s.server.replica.Commit(ctx, statemachine.StubsEntry(sharddir.Stubs{}.With(all)), 0); err != nil {
		return nil, asStatus(err)
	}
	return &storagepb.RestoreStubsResponse{}, nil
}

func parseStub(stub *storagepb.Stub, where string) (*sharddir.Manifest, error) {
	t := sharddir.Trim{Chain: stub.Chain, Where: where, Ended: true}
	if len(stub.FirstRecord) != record.Size || len(stub.LastRecord) != record.Size || len(stub.IdRanges) != 2*len(t.IDs) {
		return nil, errors.New("give two whole records and three ranges of ids")
	}
	var last record.Record
	copy(t.First.Bytes(), stub.FirstRecord)
	copy(last.Bytes(), stub.LastRecord)
	if t.First.Check() != nil || t.First.Seq != 1 || last.Seq == 0 || t.First.Instrument != last.Instrument {
		return nil, errors.New("the records are not the first and the last of one stream")
	}
	for i := range t.IDs {
		t.IDs[i].Min, t.IDs[i].Max = stub.IdRanges[2*i], stub.IdRanges[2*i+1]
	}
	t.Seq, t.GlobalSeq, t.MaxTime = last.Seq, last.GlobalSeq, max(t.First.Time, last.Time)
	return sharddir.NewStub(t, last)
}
