package storagenode

import (
	"context"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// claims serves storagepb.ClaimsServer.
type claims struct {
	storagepb.UnimplementedClaimsServer
	server *Server
	ingest *ingest
}

// Claim serves storagepb.ClaimsServer.
func (c *claims) Claim(ctx context.Context, req *storagepb.ClaimRequest) (*storagepb.ClaimResponse, error) {
	wanted, err := assignable(req.Instruments)
	if err != nil {
		return nil, err
	}
	if slices.Contains(wanted, restoreStream) {
		return nil, errReserved(restoreStream)
	}
	c.server.assigning.Lock()
	defer c.server.assigning.Unlock()
	view, err := c.server.replica.Read(ctx, false)
	if err != nil {
		return nil, asStatus(err)
	}
	owned, delisted := view.Shard.Owned(), view.Shard.Delisted()
	view.Release()
	if _, err := c.ingest.admit(ctx, nil); err != nil {
		return nil, asStatus(err)
	}
	owned = slices.DeleteFunc(slices.Clone(owned), func(sym record.Symbol) bool {
		_, is := delisted[sym]
		return is
	})
	wanted = append(wanted, owned...)
	slices.SortFunc(wanted, record.Symbol.Compare)
	if wanted = slices.Compact(wanted); len(wanted) > len(owned) {
		if err = checkListLength(len(wanted)); err == nil {
			err = c.server.replica.SetOwned(ctx, wanted)
		}
	}
	return new(storagepb.ClaimResponse), asStatus(err)
}
