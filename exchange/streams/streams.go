// Package streams reads all records as one history, in the order of their global sequence numbers. A Follower yields
// whole, final transactions from any position: from the journal, and behind its start from the merged shards.
package streams

import (
	"context"
	"errors"

	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/internal/recovery/history"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

type (
	// End describes the end of a stored stream.
	End = history.End
	// Ends holds the ends of all streams, by stream.
	Ends = history.Ends
	// Part is a run of a stream's records, both ends included.
	Part = history.Part
	// Reader yields the records of several streams in the order of their global sequence numbers.
	Reader = history.Reader
	// Follower reads all records after a global sequence number.
	Follower = history.Follower
	// Transactions are consecutive whole transactions.
	Transactions = history.Transactions
)

// ErrNoAnswer means that at least one shard did not report its last sequence numbers.
var ErrNoAnswer = history.ErrNoAnswer

// ReadEnds asks all shards for the ends of their streams. It asks the leaders, or the replicas that from returns.
func ReadEnds(ctx context.Context, c *client.Client, from func(shard string) client.Replica) (Ends, error) {
	return history.Source{Shards: c}.ReadEnds(ctx, from)
}

// Open starts to read parts of streams, and merges in the extra sources. The caller must close the Reader.
func Open(ctx context.Context, c *client.Client, parts []Part, extra ...rebuild.Source) *Reader {
	return history.Source{Shards: c}.Open(ctx, parts, extra...)
}

// Follow returns a follower that begins after through, which must be the last record of a transaction, or 0.
func Follow(c *client.Client, through uint64) *Follower {
	return history.Source{Shards: c}.Follow(through)
}

// FollowAfter is Follow for a caller that knows each stream's last seq as of through.
func FollowAfter(c *client.Client, through uint64, last map[record.Symbol]uint64) *Follower {
	return history.Source{Shards: c}.FollowAfter(through, last)
}

// LastValid reports whether a follower has failed because a history cut or a restore voids its position. If so, it
// returns the global sequence number of the last record that still counts.
func LastValid(err error) (globalSeq uint64, voided bool) {
	if r, is := errors.AsType[*history.Retraction](err); is && r.Exact {
		return r.LastValid, true
	}
	return 0, false
}
