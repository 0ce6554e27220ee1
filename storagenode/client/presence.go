package client

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Announce tells the leader of the journal's shard who writes, and returns what the leader knows. An empty announcement
// only asks.
//
// The client adds its round trips to the members, so that leadership can move near the writer.
func (c *Client) Announce(ctx context.Context, a *storagepb.Announcement) (kept *storagepb.Announcement, err error) {
	err = c.readIn(ctx, accountStream, Replica{}, func(ctx context.Context, s *shard, conn *grpc.ClientConn) (err error) {
		ctx, cancel := c.attempt(ctx)
		defer cancel()
		sent, began, writes := proto.CloneOf(a), time.Now(), a.GetIncarnation() > 0 && !a.GetLeft()
		if writes {
			sent.RoundTripNanos = s.distances.report()
		}
		kept, err = storagepb.NewPresenceClient(conn).Announce(ctx, sent)
		if err == nil && writes {
			s.measure(addressOf(conn), time.Since(began))
		}
		return err
	})
	return kept, err
}
