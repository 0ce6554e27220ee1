package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/lake/readback"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// answerTimeout bounds the wait for a shard to report its streams. It is longer than an election.
const answerTimeout = 15 * time.Second

var (
	errStale   = errors.New("the lake is too old for these shards")
	errDiffers = errors.New("the lake and the shards have different records")
)

// stream is how far a stream was read, and what its shard says of it.
type stream struct {
	readback.Stream
	held *storagepb.InstrumentStats // nil if no shard has it
}

type streams map[record.Symbol]*stream

func (all streams) of(sym record.Symbol) *stream {
	if all[sym] == nil {
		all[sym] = new(stream)
	}
	return all[sym]
}

// ask notes the chain hashes of the shards, including those of released streams.
func (all streams) ask(ctx context.Context, c *client.Client, contents *readback.Contents) error {
	syms, err := contents.Streams(ctx, contents.Through)
	if err != nil {
		return err
	}
	return c.AskAll(ctx, func(shards []client.Shard) error {
		for _, shard := range shards {
			held, err := heldBy(ctx, c, shard.Name, syms)
			if foreign := c.History().Check("the lake", contents.History, contents.Through); foreign != nil {
				return fmt.Errorf("%w: %w", errDiffers, foreign)
			}
			if err == nil {
				err = all.note(held, contents.Through)
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// end returns the last durable record. The journal may have it before its shard.
func (all streams) end(ctx context.Context, c *client.Client) (uint64, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	journal, err := c.Journal(ctx)
	end := journal.GetEnd()
	for _, s := range all {
		end = max(end, s.held.GetLastGlobalSeq())
	}
	return end, err
}

func heldBy(ctx context.Context, c *client.Client, shard string, syms []record.Symbol) ([]*storagepb.InstrumentStats, error) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	listed, err := c.Instruments(ctx, shard, client.Replica{})
	if err != nil || !slices.ContainsFunc(listed.Instruments, (*storagepb.InstrumentStats).GetReleased) {
		return listed.GetInstruments(), err
	}
	names := make([]string, len(syms))
	for i, sym := range syms {
		names[i] = sym.String()
	}
	released, err := c.Stubs(ctx, shard, client.Replica{}, names)
	return slices.Concat(listed.Instruments, released.GetInstruments()), err
}

func (all streams) note(held []*storagepb.InstrumentStats, through uint64) error {
	for _, stats := range held {
		if stats.TrimmedGlobalSeq >= through { // an exporter also needs the lake's last record in the shards
			return fmt.Errorf("%w: it ends with record %d, and %s is trimmed up to record %d: take a newer copy of %s, or restore new shards from this one and lose what followed",
				errStale, through, stats.Instrument, stats.TrimmedGlobalSeq, stats.Where)
		}
		sym, err := record.MakeSymbol(stats.Instrument)
		if err != nil {
			return err
		}
		if s := all.of(sym); stats.LastSeq > s.held.GetLastSeq() { // two shards list a stream that is moving
			s.held = stats
		}
	}
	return nil
}

// add continues the stream, and compares its chain hash wherever the shard knows one.
func (s *stream) add(rs []record.Record) error {
	for i := range rs {
		if err := s.Add(&rs[i]); err != nil {
			return err
		}
		if s.Seq == s.held.GetTrimmedSeq() && s.Chain != s.held.TrimmedChain || s.Seq == s.held.GetLastSeq() && s.Chain != s.held.Chain {
			return fmt.Errorf("%w: the chain hashes of %s differ at seq %d", errDiffers, rs[i].Instrument, s.Seq)
		}
	}
	return nil
}

// finish continues the stream with the records that only its shard has, because the shard's chain hash covers those too.
func (s *stream) finish(ctx context.Context, c *client.Client, sym record.Symbol, through uint64) error {
	if s.Seq >= s.held.GetLastSeq() {
		return nil
	}
	err := c.Scan(ctx, sym, client.Range{FromSeq: s.Seq + 1, ToSeq: s.held.LastSeq}, client.Replica{}, func(rs []record.Record) error {
		if rs[0].GlobalSeq <= through {
			return fmt.Errorf("%w: only the shards have seq %d of %s", errDiffers, rs[0].Seq, sym)
		}
		return s.add(rs)
	})
	if err == nil && s.Seq != s.held.LastSeq {
		err = fmt.Errorf("the shard of %s has lost the records after seq %d", sym, s.Seq)
	}
	return err
}
