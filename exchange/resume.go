package exchange

import (
	"cmp"
	"context"

	"github.com/countinghouse/countinghouse/exchange/checkpoint"
	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// loadNewest returns the state of the newest readable checkpoint, or of an empty exchange, and notes which in saved.
// fetchNewer, if set, is asked for a newer one, which is then kept.
func (c *Config) loadNewest(ctx context.Context, saved *checkpoint.Newest, fetchNewer fetcher) (*rebuild.Rebuilder, error) {
	dir := sparseCheckpoints(*c)
	s, damaged, err := dir.Newest()
	for _, err := range damaged {
		c.Log.Warn("skipping an unreadable checkpoint", "error", err)
	}
	if err != nil {
		return nil, err
	}
	if fetchNewer != nil {
		if newer := fetchNewer(ctx, cmp.Or(s, new(core.Snapshot)).GlobalSeq); newer != nil {
			if err := dir.Save(newer); err != nil {
				c.Log.Warn("saving the fetched checkpoint failed", "error", err)
			}
			s = newer
		}
	}
	if s == nil {
		return rebuild.New(), nil
	}
	saved.Note(s)
	return rebuild.After(s)
}

// followerOf returns the reader of the records that b lacks.
func followerOf(c *client.Client, b *rebuild.Rebuilder) *streams.Follower {
	return streams.FollowAfter(c, b.GlobalSeq(), b.LastSeqs())
}
