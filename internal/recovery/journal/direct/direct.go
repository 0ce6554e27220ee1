// Package direct writes to the shards without a journal: it opens streams, and appends batches to them. Nodes of every
// release take that, and it is all that a subscriber.Storage offers.
package direct

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/countinghouse/countinghouse/internal/recovery/journal"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// Storage is subscriber.Storage.
type Storage interface {
	Shards() *client.Map
	OpenStreams(ctx context.Context, syms []record.Symbol, epoch uint64) ([]client.OpenResult, error)
	Append(ctx context.Context, shard string) (Stream, error)
	Held(ctx context.Context, shard string) (map[record.Symbol]uint64, error)
}

// Stream is a stream of batches, as client.Appender.
type Stream = journal.Appender

// Remote returns the storage behind a client, for every feature level.
func Remote(c *client.Client, searchTimeout, answerTimeout time.Duration) journal.Storage {
	return struct {
		journal.Remote
		Adapter
	}{journal.Remote{Client: c, SearchTimeout: searchTimeout, AnswerTimeout: answerTimeout}, Adapter{Client{c}, searchTimeout, answerTimeout}}
}

// Client is the Storage behind a client.
type Client struct{ *client.Client }

// Shards implements Storage.
func (c Client) Shards() *client.Map { return c.Map() }

// Append implements Storage.
func (c Client) Append(ctx context.Context, shard string) (Stream, error) {
	a, err := c.Client.Append(ctx, shard)
	if err != nil {
		return nil, err // not a nil *Appender in an interface
	}
	return a, nil
}

// Held implements Storage.
func (c Client) Held(ctx context.Context, shard string) (map[record.Symbol]uint64, error) {
	answer, err := c.Instruments(ctx, shard, client.Replica{})
	if err != nil {
		return nil, err
	}
	return HeldIn(answer.Instruments)
}

// HeldIn returns the last seq of each stream that was not last opened by a restore.
func HeldIn(streams []*storagepb.InstrumentStats) (map[record.Symbol]uint64, error) {
	held := make(map[record.Symbol]uint64, len(streams))
	for _, st := range streams {
		sym, err := record.MakeSymbol(st.Instrument)
		if err != nil {
			return nil, err
		}
		if !journal.Restored(st.Epoch) {
			held[sym] = st.LastSeq
		}
	}
	return held, nil
}

// Adapter is the journal.Direct of a Storage.
type Adapter struct {
	Storage Storage
	// OpenTimeout bounds a search for a leader, and AckTimeout the wait for its next answer. Default 5 s.
	OpenTimeout, AckTimeout time.Duration
}

// Defaults, for a start that only fills the shards.
const (
	defaultTimeout      = 5 * time.Second
	defaultWindow       = 8
	defaultBatchRecords = 1000
)

// Streams implements journal.Direct.
func (a Adapter) Streams(c *journal.Config, shard string, above uint64, meter func(batches, stored int)) journal.Streams {
	a.OpenTimeout, a.AckTimeout = cmp.Or(a.OpenTimeout, defaultTimeout), cmp.Or(a.AckTimeout, defaultTimeout)
	return &streams{
		Adapter: a, config: c, host: c.Host, shard: shard, meter: meter, epoch: c.NextTenure(above) - 1, limit: journal.Epoch(c.Incarnation, math.MaxUint32),
		window: cmp.Or(c.Window, defaultWindow), batchRecords: cmp.Or(c.BatchRecords, defaultBatchRecords),
	}
}
