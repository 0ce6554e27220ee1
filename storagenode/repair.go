package storagenode

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// salvagesMax bounds the calls of Salvage that run at a time. They do not count as queries, because the queries that
// wait for a repair may take all places.
const salvagesMax = 8

// repair serves storagepb.RepairServer.
type repair struct {
	storagepb.UnimplementedRepairServer
	server  *Server
	running chan struct{}
}

// Salvage serves storagepb.RepairServer.
func (r *repair) Salvage(ctx context.Context, req *storagepb.SalvageRequest) (*storagepb.SalvageResponse, error) {
	sym, err := record.MakeSymbol(req.Stream)
	if err != nil {
		return nil, rpcerr.New(storagepb.Code_CODE_INVALID, "stream: %v", err)
	}
	select {
	case r.running <- struct{}{}:
		defer func() { <-r.running }()
	case <-ctx.Done():
		return nil, asStatus(ctx.Err())
	}
	view, err := r.server.replica.Read(ctx, true)
	if err != nil {
		return nil, asStatus(err)
	}
	defer view.Release()
	return &storagepb.SalvageResponse{Records: record.SliceBytes(view.Shard.Salvage(sym, req.FromSeq, req.ToSeq))}, nil
}
