package history

import (
	"context"

	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// releasing is implemented by the Shards that can release streams.
type releasing interface {
	Released(ctx context.Context, shard string, fromTime int64) ([]*storagepb.InstrumentStats, error)
}

// AddReleased completes ends with the released streams whose names have left the shard map. A foreign engine has no
// checkpoint that would count their records.
func (s Source) AddReleased(ctx context.Context, ends Ends) error {
	shards, can := s.Shards.(releasing)
	if !can || ends.Records() == ends.GlobalSeq() {
		return nil
	}
	for _, shard := range s.Shards.Map().Shards {
		stubs, err := shards.Released(ctx, shard.Name, 0)
		if err != nil {
			return err
		}
		found := make(Ends)
		if err := found.add(s.Shards, shard.Name, client.Replica{}, &storagepb.InstrumentsResponse{Instruments: stubs}); err != nil {
			return err
		}
		for sym, end := range found {
			if ends[sym].Seq == 0 {
				ends[sym] = end
			}
		}
	}
	return nil
}

// ReleasedByShard returns the names of the released streams.
func ReleasedByShard(ends Ends) map[string][]string {
	names := make(map[string][]string)
	for sym, end := range ends {
		if end.released {
			names[end.shard] = append(names[end.shard], sym.String())
		}
	}
	return names
}
