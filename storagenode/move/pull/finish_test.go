package pull

import (
	"context"
	"testing"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// foreignSource is a target whose source runs on the volumes of another history.
type foreignSource struct {
	Shards
	history   lineage.Name
	hasClosed bool
}

func (f *foreignSource) Finish(_ context.Context, _ *storagepb.Peer, req *storagepb.FinishRequest) error {
	_, err := Source{Identity: &storagepb.Identity{History: string(f.history)}}.Finish(req)
	return err
}

func (f *foreignSource) Step(context.Context, *storagepb.MoveState, *storagepb.MoveStep) error {
	f.hasClosed = true
	return nil
}

func TestAfterALostQuorumOnlyTheRealSourceLetsAMoveBeCalledOff(t *testing.T) {
	for _, other := range []lineage.Name{lineage.New(2, 0), ""} {
		for timeline, mayClose := range map[uint64]bool{0: true, 1: false} {
			shards := &foreignSource{history: other}
			target := turn{Shards: shards, Target: Target{Timeline: timeline, History: lineage.New(1, 0)}, Progress: new(Progress), move: &storagepb.Move{CalledOff: true, Timeline: new(uint64)}}
			if err := target.finish(t.Context()); shards.hasClosed != mayClose {
				t.Errorf("with a source of history %s, in timeline %d, the copies were dropped: %t; %v", other.ID(), timeline, shards.hasClosed, err)
			}
		}
	}
}
