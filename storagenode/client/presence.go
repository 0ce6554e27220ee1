package client

import (
	"context"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Announce tells the leader of the journal's shard who writes, and returns what the leader knows. An empty announcement
// only asks. The answer is nil if the leader runs a release without announcements.
func (c *Client) Announce(ctx context.Context, a *storagepb.Announcement) (kept *storagepb.Announcement, err error) {
	err = c.readIn(ctx, accountStream, Replica{}, func(ctx context.Context, s *shard, conn *grpc.ClientConn) (err error) {
		ctx, cancel := c.attempt(ctx)
		defer cancel()
		if kept, err = storagepb.NewPresenceClient(conn).Announce(ctx, a); status.Code(err) == codes.Unimplemented {
			return c.askForLeader(ctx, s, conn)
		}
		return err
	})
	return kept, err
}
