package storagenode

import (
	"context"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/feature"
	"github.com/countinghouse/countinghouse/storagenode/statemachine"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
	"github.com/countinghouse/countinghouse/storagenode/store/sharddir"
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
	if _, err := c.ingest.admit(ctx, nil); err != nil {
		return nil, asStatus(err)
	}
	view, err := c.server.replica.Read(ctx, false)
	if err != nil {
		return nil, asStatus(err)
	}
	listed := view.Shard.Listed()
	if feature.Level(req.Followed) >= feature.OneForm && mayExtend(listed, len(wanted)) {
		view.Release()
		return new(storagepb.ClaimResponse), asStatus(c.server.replica.Commit(ctx, statemachine.ExtendEntry(wanted), 0))
	}
	owned, delisted := view.Shard.Owned(), view.Shard.Delisted()
	view.Release()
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

// replaceEvery is how often a long list is replaced as a whole, which also releases the instruments that have ended.
const replaceEvery = 1024

// mayExtend reports whether a claim may just add some instruments to a list of a length.
func mayExtend(listed, claimed int) bool {
	isLong, isDue := listed >= replaceEvery, listed/replaceEvery != (listed+claimed)/replaceEvery
	return isLong && !isDue && listed+claimed <= sharddir.InstrumentsMax
}
