package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/move"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// errMapLacks means that the cluster has, or had, more than the shard map leads to.
var errMapLacks = errors.New("the shard map does not lead to all records")

// checkMap compares the shard map's file with the cluster, which may be trading. It needs every shard's leader.
func checkMap(ctx context.Context, c *client.Client, file *client.Map) error {
	journal, err := c.Journal(ctx)
	if err != nil {
		return err
	}
	slowest, fastest := uint64(math.MaxUint64), journal.Start
	for _, s := range file.Shards {
		at, err := c.Position(ctx, s.Name)
		if err != nil {
			return err
		}
		slowest, fastest = min(slowest, at.CompleteThrough), max(fastest, at.CompleteThrough)
		rounds, err := move.Pending(ctx, c, s.Name)
		if err != nil {
			return err
		}
		for _, r := range rounds {
			if file.Shard(r.To) == nil {
				return fmt.Errorf("%w: shard %s moves %s to %s: put that shard back, or call the move off", errMapLacks, r.From, move.Names(r.Streams), r.To)
			}
		}
	}
	for _, s := range c.Map().Shards { // the answers have corrected it
		if file.Shard(s.Name) == nil {
			return fmt.Errorf("%w: %s moved to shard %s: add that shard", errMapLacks, move.Names(s.Instruments), s.Name)
		}
	}
	for err = rpcerr.ErrTrimmed; errors.Is(err, rpcerr.ErrTrimmed); { // a trim may overtake the count
		err = checkStored(ctx, c, max(slowest, journal.Start))
	}
	if err != nil || !journal.IsOpen() || fastest >= journal.End {
		return err
	}
	return checkOwned(ctx, c, fastest)
}

// checkStored counts the records up to a global sequence number, which no shard waits for any more. Each number has one
// record, except before a history cut. Before a trim, the count would miss released streams.
func checkStored(ctx context.Context, c *client.Client, through uint64) error {
	ends, err := history.Of(c).ReadEnds(ctx, nil)
	if err != nil || through == 0 {
		return err
	}
	later, err := recordsAfter(ctx, c, ends, through)
	if err != nil || ends.Records()-later == through {
		return err
	}
	var after uint64
	for sym, end := range ends {
		if after = max(after, end.TrimmedGlobalSeq); end.Seq == end.Trimmed {
			continue
		}
		cuts, err := c.Voids(ctx, sym, client.Replica{})
		if err != nil {
			return err
		}
		for i := range cuts {
			after = max(after, cuts[i].To)
		}
	}
	if after >= through {
		return nil
	}
	found, err := recordsAfter(ctx, c, ends, after)
	if err != nil || found-later >= through-after {
		return err
	}
	return fmt.Errorf("%w: its shards lack %d of the records %d to %d: put back the shard that has them, or restore the one that has lost them",
		errMapLacks, through-after-(found-later), after+1, through)
}

func recordsAfter(ctx context.Context, c *client.Client, ends history.Ends, globalSeq uint64) (n uint64, err error) {
	parts, err := ends.From(ctx, c, globalSeq+1, func() {})
	for i := range parts {
		n += parts[i].Seq + 1 - parts[i].First
	}
	return n, err
}

// checkOwned checks that each of the journal's records after a position has a shard to go to.
func checkOwned(ctx context.Context, c *client.Client, after uint64) error {
	var unowned error
	_, err := c.ReadJournal(ctx, client.JournalRange{After: after}, func(rs []record.Record) error {
		for i := 0; i < len(rs) && unowned == nil; i++ {
			if c.ShardOf(rs[i].Instrument.String()) == nil {
				unowned = fmt.Errorf("%w: the journal has records of %s: give it a shard", errMapLacks, rs[i].Instrument)
			}
		}
		return unowned
	})
	return cmp.Or(unowned, err)
}
