package history

import (
	"context"
	"errors"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/placement"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const (
	// nameRecords is how far from the start of a stream, or from the end of a delisted one, notes state its name.
	nameRecords = 8
	// nameReadsMax is how many names ReadNames reads at a time.
	nameReadsMax = 16
)

// ReadName returns the name of a stream's instrument. It returns the symbol's text if the stream has no records, or if
// the notes with a long name were trimmed.
func ReadName(ctx context.Context, c *client.Client, stream record.Symbol, from client.Replica) (string, error) {
	var names record.Names
	learn := func(rs []record.Record) error {
		for i := range rs {
			names.Learn(&rs[i])
		}
		return nil
	}
	var err error
	if stream.Derived() {
		err = c.Scan(ctx, stream, client.Range{FromSeq: 1, ToSeq: nameRecords}, from, learn)
	}
	if trimmed, is := errors.AsType[*rpcerr.Error](err); is && errors.Is(err, rpcerr.ErrTrimmed) {
		var last uint64
		if last, err = c.LastSeq(ctx, stream, from); err == nil && last >= trimmed.FirstSeq {
			err = c.Scan(ctx, stream, client.Range{FromSeq: max(trimmed.FirstSeq, last-min(last, nameRecords)), ToSeq: last}, from, learn)
		}
	}
	if errors.Is(err, rpcerr.ErrTrimmed) {
		err = nil
	}
	name, _ := names.Of(stream)
	return name, err
}

// ReadNames returns the long names of streams, as far as a shard map or their shards tell them before ctx ends.
func ReadNames(ctx context.Context, c *client.Client, m *client.Map, from client.Replica, streams []string) placement.Names {
	var mu sync.Mutex
	var reads errgroup.Group
	reads.SetLimit(nameReadsMax)
	names, asked := placement.Names{}, make(map[record.Symbol]bool)
	for _, stream := range streams {
		sym, err := record.MakeSymbol(stream)
		if err != nil || !sym.Derived() || asked[sym] {
			continue
		}
		asked[sym] = true
		reads.Go(func() error {
			name := m.NameOf(stream)
			if name == stream && ctx.Err() == nil {
				name, _ = ReadName(ctx, c, sym, from) // the symbol will do
			}
			mu.Lock()
			defer mu.Unlock()
			names[stream] = name
			return nil
		})
	}
	_ = reads.Wait() // none fails
	return names
}
