package exchange

import (
	"context"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// RebuildOptions say what Rebuild reads from.
type RebuildOptions struct {
	// From names the replica that is read for a shard; nil, or a zero Replica,
	// means the shard's leader.
	From func(shard string) client.Replica
	// Progress, if set, is called with the number of records applied and the total.
	Progress func(done, total uint64)
}

// Rebuilt is an exchange rebuilt from stored records alone.
type Rebuilt struct {
	// Exchange has a gateway without room for further records.
	Exchange  *core.Exchange
	State     core.State
	GlobalSeq uint64 // of the last record
	Records   uint64
	LastSeqs  map[record.Symbol]uint64 // by stream
	Took      time.Duration
}

// Rebuild replays what the shards of the client's map hold into an independent exchange. It returns rebuild's errors
// for missing or duplicate sequence numbers, incomplete transactions, and records that contradict each other.
func Rebuild(ctx context.Context, c *client.Client, o RebuildOptions) (*Rebuilt, error) {
	began := time.Now()
	ends, err := streams.ReadEnds(ctx, c, o.From)
	if err != nil {
		return nil, err
	}
	src := streams.Open(ctx, c, ends.All())
	defer src.Close()
	run := replayRun{Total: ends.Records(), Progress: o.Progress}
	b, err := run.Run(ctx, src)
	if err != nil {
		return nil, err
	}
	out := &Rebuilt{Records: b.Records(), GlobalSeq: b.GlobalSeq(), LastSeqs: b.LastSeqs(), Took: time.Since(began)}
	full := gateway.New(gateway.NewMemory(0, out.GlobalSeq), gateway.Options{})
	if out.Exchange, err = b.Exchange(full); err != nil {
		return nil, err
	}
	out.State = out.Exchange.State()
	return out, nil
}

// incarnationOf returns the highest incarnation of a writer that opened a stream.
func incarnationOf(stored streams.Ends) (highest uint64) {
	for _, end := range stored {
		highest = max(highest, subscriber.LastIncarnation(end.Epoch))
	}
	return highest
}
