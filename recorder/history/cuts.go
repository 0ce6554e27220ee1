package history

import (
	"context"
	"errors"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// Cuts applies the history cuts of one stream for those who read only that stream. The zero value has none.
type Cuts struct{ voids client.Voids }

// ReadCuts asks a stream's shard for its cuts.
func ReadCuts(ctx context.Context, c *client.Client, stream record.Symbol) (Cuts, error) {
	voids, err := c.Voids(ctx, stream, client.Replica{})
	return Cuts{voids}, err
}

// Check returns a Retraction if a record is void.
func (c Cuts) Check(r *record.Record) error {
	if cut := c.voids.CutOf(r.Seq); cut != nil {
		return retractionOf(cut)
	}
	return nil
}

func retractionOf(cut *record.HistoryCut) error { return &Retraction{LastValid: cut.From, Exact: true} }

// Before returns the cuts that a reader has met before seq, or all if seq is 0.
func (c Cuts) Before(seq uint64) Cuts {
	return Cuts{slices.DeleteFunc(slices.Clone(c.voids), func(cut record.HistoryCut) bool { return seq != 0 && cut.Seq >= seq })}
}

// Valid passes on the records that count.
func (c Cuts) Valid(take func(*record.Record)) client.Yield {
	return func(rs []record.Record) error {
		for i := range rs {
			if c.voids.CutOf(rs[i].Seq) == nil {
				take(&rs[i])
			}
		}
		return nil
	}
}

// First returns the seq of the first record that is neither void nor a cut.
func (c Cuts) First() uint64 {
	seq := uint64(1)
	for cut := c.voids.CutOf(seq); cut != nil; cut = c.voids.CutOf(seq) {
		seq = cut.Seq + 1
	}
	return seq
}

// Retract tells a stream's reader that the records from seq first up to a cut no longer count.
type Retract func(first uint64, cut *record.HistoryCut) error

// Split passes on a stream's records as they come, and calls retract before each cut.
func Split(yield client.Yield, retract Retract) client.Yield {
	return func(rs []record.Record) error {
		for len(rs) > 0 {
			if cut := rs[0].HistoryCut(); cut.Type == record.TypeHistoryCut {
				if err := retract(cut.FirstVoid(), cut); err != nil {
					return err
				}
			}
			n := 1
			for n < len(rs) && rs[n].Type != record.TypeHistoryCut {
				n++
			}
			if err := yield(rs[:n]); err != nil {
				return err
			}
			rs = rs[n:]
		}
		return nil
	}
}

// Start returns where a Replay must begin to see all that is retracted from seq on.
func (c Cuts) Start(seq uint64) uint64 {
	start := seq
	for i := range c.voids {
		if c.voids[i].Seq >= seq {
			start = min(start, c.voids[i].FirstVoid())
		}
	}
	return start
}

// Replay is Split for a search that omits the cuts, such as one by account. It calls retract after each run of void
// records. It does without trimmed records.
func (c Cuts) Replay(search func(client.Yield) error, take func(r *record.Record, void bool) error, retract Retract) error {
	var cut *record.HistoryCut // voids the last record
	err := search(func(rs []record.Record) error {
		for i := range rs {
			if cut != nil && cut.Seq < rs[i].Seq {
				if err := retract(cut.FirstVoid(), cut); err != nil {
					return err
				}
			}
			cut = c.voids.CutOf(rs[i].Seq)
			if err := take(&rs[i], cut != nil); err != nil {
				return err
			}
		}
		return nil
	})
	if errors.Is(err, rpcerr.ErrTrimmed) {
		err = nil
	}
	if err != nil || cut == nil {
		return err
	}
	return retract(cut.FirstVoid(), cut)
}
