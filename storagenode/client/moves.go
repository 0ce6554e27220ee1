package client

import (
	"context"
	"maps"
	"slices"

	"google.golang.org/grpc"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// CallMoves calls a method of storagepb.MovesClient on a shard's leader, searching until ctx is done.
func CallMoves[Req, Resp any](ctx context.Context, c *Client, shardName string,
	method func(storagepb.MovesClient, context.Context, Req, ...grpc.CallOption) (Resp, error), req Req,
) (answer Resp, err error) {
	err = c.route(ctx, shardName, Replica{}, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		ctx, cancel := c.attempt(ctx)
		defer cancel()
		answer, err = method(storagepb.NewMovesClient(conn), ctx, req)
		return err
	})
	return answer, err
}

// Holdings says which streams a shard has, and where others went.
func (c *Client) Holdings(ctx context.Context, shardName string) (*storagepb.ShardHoldings, error) {
	return CallMoves(ctx, c, shardName, storagepb.MovesClient.Holdings, new(storagepb.HoldingsRequest))
}

// ShardOfPeer returns the shard that another one has named, without instruments.
func ShardOfPeer(p *storagepb.Peer) Shard {
	s := Shard{Name: p.GetShard()}
	for _, id := range slices.Sorted(maps.Keys(p.GetMembers())) {
		s.Members = append(s.Members, Member{ID: id, Address: p.Members[id]})
	}
	return s
}
