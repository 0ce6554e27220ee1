package audit

import (
	"context"

	"github.com/countinghouse/countinghouse/record"
)

// LastSeq returns the last sequence number of a stream on a member.
//
// Deprecated: Use [Cluster.Held].
func (c Cluster) LastSeq(ctx context.Context, shard, member string, sym record.Symbol) (uint64, error) {
	held, err := c.Held(ctx, shard, member, sym)
	return held.Last, err
}
