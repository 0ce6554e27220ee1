package engine

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/internal/atomicfile"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// State is what a writer needs to go on.
//
// A copy in a file lets it start while an instrument's shard is down. The file holds the mark, then for each stream an
// InstrumentListed with the stream's last seq, and then the CRC32C of all that. It is only a cache of what the shards hold.
type State struct {
	Mark    record.Record // the last sequence mark
	Streams map[record.Symbol]Stream
}

// Stream is the state of an instrument's stream.
type Stream struct {
	Seq      uint64
	TickSize uint32
	Decimals uint8
}

func streamOf(listing *record.Record, seq uint64) Stream {
	return Stream{seq, listing.InstrumentListed().TickSize, listing.InstrumentListed().Decimals}
}

// LastSeqs returns where all streams end.
func (s *State) LastSeqs() map[record.Symbol]uint64 {
	last := map[record.Symbol]uint64{Accounts: s.Mark.Seq}
	for sym, stream := range s.Streams {
		last[sym] = stream.Seq
	}
	return last
}

// ReadState reads the state from the shards, which must have all records.
func ReadState(ctx context.Context, c *client.Client, ends streams.Ends) (*State, error) {
	mark, err := markFrom(ctx, c, ends[Accounts].Seq)
	if err != nil {
		return nil, err
	}
	s := &State{Mark: *mark, Streams: make(map[record.Symbol]Stream)}
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	for sym, end := range ends {
		if end.Seq == 0 || sym == Accounts {
			continue
		}
		g.Go(func() error {
			return c.Scan(ctx, sym, client.Range{FromSeq: 1, ToSeq: 1}, client.Replica{}, func(rs []record.Record) error {
				mu.Lock()
				defer mu.Unlock()
				s.Streams[sym] = streamOf(&rs[0], end.Seq)
				return nil
			})
		})
	}
	return s, g.Wait()
}

// Save writes the state to a file.
func (s *State) Save(path string) error {
	records := []record.Record{s.Mark}
	for sym, stream := range s.Streams {
		r := record.Record{Header: record.Header{Version: record.Version, Type: record.TypeInstrumentListed, Seq: stream.Seq, Instrument: sym}}
		r.InstrumentListed().TickSize, r.InstrumentListed().Decimals = stream.TickSize, stream.Decimals
		records = append(records, r)
	}
	b := record.SliceBytes(records)
	return atomicfile.WriteUnsynced(path, binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, record.Castagnoli)), 0o644)
}

// LoadState reads a file of Save. It fails unless storage has the same mark, and the journal has all records after it.
func LoadState(ctx context.Context, c *client.Client, path string) (*State, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	n := len(b) - crc32.Size
	if n < record.Size || crc32.Checksum(b[:n], record.Castagnoli) != binary.LittleEndian.Uint32(b[n:]) {
		return nil, fmt.Errorf("%s: %w", path, record.ErrCorrupt)
	}
	records, err := record.View(b[:n])
	if err != nil {
		return nil, err
	}
	s := &State{Mark: records[0], Streams: make(map[record.Symbol]Stream)}
	for _, r := range records[1:] {
		s.Streams[r.Instrument] = streamOf(&r, r.Seq)
	}
	journal, err := c.Journal(ctx)
	if err != nil {
		return nil, err
	}
	if !journal.IsOpen() || journal.Start > s.Mark.GlobalSeq {
		return nil, fmt.Errorf("%s is older than the journal", path)
	}
	if stored, err := markFrom(ctx, c, s.Mark.Seq); err != nil || *stored != s.Mark {
		return nil, errors.Join(fmt.Errorf("the shards do not confirm %s", path), err)
	}
	return s, nil
}

// Advance applies the records after the mark, which must end at the durable position end. It returns the engine's number
// of the last transaction. It calls progress for each transaction.
func (s *State) Advance(ctx context.Context, c *client.Client, end uint64, progress func()) (uint64, error) {
	sequence := s.Mark.AccountOpened().Sequence
	_, err := streams.Follow(c, s.Mark.GlobalSeq).Read(ctx, func(t streams.Transactions) error {
		progress()
		sequence, _ = numbered(sequence, t.Records)
		for _, r := range t.Records {
			switch stream := s.Streams[r.Instrument]; {
			case r.IsSequenceMark():
				s.Mark = *r
			case r.Type == record.TypeInstrumentListed:
				s.Streams[r.Instrument] = streamOf(r, r.Seq)
			case r.Instrument != Accounts:
				stream.Seq = r.Seq
				s.Streams[r.Instrument] = stream
			}
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	records := uint64(0)
	for sym, seq := range s.LastSeqs() {
		if records += seq; c.ShardOf(sym.String()) == nil {
			return 0, fmt.Errorf("no shard has %s, which has %d records: add it to the shard map", sym, seq)
		}
	}
	if records != end {
		return 0, fmt.Errorf("the streams have %d records instead of %d: another writer has taken over, or a shard has lost records", records, end)
	}
	return sequence, nil
}
