// Package history reads all records as one history, in the order of their global sequence numbers. A Follower yields
// whole, final transactions from any position: from the journal, and behind its start from the merged shards. If records
// that it has passed no longer count, it fails with a Retraction. It never continues in another history.
package history

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/internal/task"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Shards is what a reader needs of a *client.Client.
type Shards interface {
	Map() *client.Map
	ShardOf(instrument string) *client.Shard
	AskAll(ctx context.Context, ask func([]client.Shard) error) error
	Instruments(ctx context.Context, shard string, from client.Replica) (*storagepb.InstrumentsResponse, error)
	AwaitInstruments(ctx context.Context, shard string, n client.News) (*storagepb.InstrumentsResponse, error)
	Scan(ctx context.Context, sym record.Symbol, r client.Range, from client.Replica, yield client.Yield) error
	Journal(ctx context.Context) (*storagepb.JournalState, error)
	AwaitJournal(ctx context.Context, after uint64, wait time.Duration) (*storagepb.JournalState, error)
	ReadJournal(ctx context.Context, r client.JournalRange, yield client.Yield) (*storagepb.JournalState, error)
}

// Source is where a history is stored, and the host that reads it.
type Source struct {
	Shards Shards
	Host   task.Host
	// Gentle makes a reader of the merged shards fetch little at a time, for work that runs beside orders.
	Gentle bool
}

// Of returns the source that reads shards on the real machine.
func Of(shards Shards) Source { return Source{Shards: shards} }
