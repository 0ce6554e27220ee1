package exchange

import (
	"cmp"
	"context"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/ordered"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// RebuildOptions say what Rebuild reads from.
type RebuildOptions struct {
	// From names the replica that is read for a shard; nil, or a zero Replica,
	// means the shard's leader. If From is nil, the records that only the journal has so far count too.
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
	ends, err := history.Of(c).ReadEnds(ctx, o.From)
	if err != nil {
		return nil, err
	}
	var extra []ordered.Source
	if o.From == nil {
		rest, err := undelivered(ctx, c, ends)
		if err != nil {
			return nil, err
		}
		defer rest.Close()
		extra = append(extra, rest)
	}
	src := history.Of(c).Open(ctx, ends.All(), extra...)
	defer src.Close()
	b, total := rebuild.New(), ends.Records()
	err = succession.Replay(ctx, b, src, nil, func(done uint64) {
		if o.Progress != nil {
			o.Progress(done, total)
		}
	})
	if err = cmp.Or(err, b.End()); err != nil {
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

// undelivered returns the journal's records from the first that a shard may lack.
func undelivered(ctx context.Context, c *client.Client, ends history.Ends) (*history.Reader, error) {
	state, err := c.Journal(ctx)
	if err != nil || !state.IsOpen() {
		return history.Of(c).Open(ctx, nil), err
	}
	after := state.End
	for _, end := range ends {
		after = min(after, end.CompleteThrough)
	}
	return history.Of(c).Follow(max(after, state.Start)).Until(ctx, state.End), nil
}
