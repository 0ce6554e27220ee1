package engine

import (
	"context"
	"errors"
	"fmt"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/internal/recovery/history"
	"github.com/countinghouse/countinghouse/internal/recovery/history/lineage"
	"github.com/countinghouse/countinghouse/internal/writer/catalog"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// State is what a writer needs to go on.
type State struct {
	History  lineage.Name
	Mark     record.Record // the last sequence mark
	Streams  map[record.Symbol]Stream
	Owners   []Owner                         // an account may have several, and the first counts
	Terms    map[record.Symbol]catalog.Terms // of the instruments whose first listing does not say all
	Restated uint64                          // see catalog.Restated; 0 for never

	pieces catalog.Reader
}

func newState(mark *record.Record) *State {
	return &State{Mark: *mark, Streams: make(map[record.Symbol]Stream), Terms: make(map[record.Symbol]catalog.Terms)}
}

// Owner says whose an account is.
type Owner struct {
	Account     uint64
	Participant record.Symbol
}

// OwnerOf returns the owner that a record states, if it opens an account or restates that.
func OwnerOf(r *record.Record) (Owner, bool) {
	account, participant, states := catalog.OwnerOf(r)
	return Owner{account, participant}, states
}

// learn takes the next record of the account stream.
func (s *State) learn(r *record.Record) {
	if owner, opens := OwnerOf(r); opens {
		s.Owners = append(s.Owners, owner)
	}
	if instrument, terms, complete := s.pieces.Terms(r); complete {
		s.Terms[instrument] = terms
	}
	s.Restated = max(s.Restated, catalog.RestatedFrom(r))
}

// Stream is the end of an instrument's stream, and its first tick.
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

// ReadState reads the state from the shards, which must have all records. It calls progress for each answer.
func ReadState(ctx context.Context, c *client.Client, ends streams.Ends, progress func()) (*State, error) {
	mark, err := markFrom(ctx, c, ends[Accounts].Seq)
	if err != nil {
		return nil, err
	}
	s := newState(mark)
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	g.Go(func() error { return s.readCatalog(ctx, c, progress) })
	for sym, end := range ends {
		if end.Seq == 0 || sym == Accounts {
			continue
		}
		g.Go(func() error {
			return c.Scan(ctx, sym, client.Range{FromSeq: 1, ToSeq: 1}, client.Replica{}, func(rs []record.Record) error {
				progress()
				mu.Lock()
				defer mu.Unlock()
				s.Streams[sym] = streamOf(&rs[0], end.Seq)
				return nil
			})
		})
	}
	return s, g.Wait()
}

// readCatalog reads the account stream from the last restatement on. Trimming takes nothing of the catalog from there,
// so a read that it overtakes begins again.
func (s *State) readCatalog(ctx context.Context, c *client.Client, progress func()) error {
	from, err := catalog.Start(ctx, c, s.Mark.GlobalSeq)
	if err != nil {
		return err
	}
	for {
		stream, err := c.Instrument(ctx, Accounts, client.Replica{})
		if err != nil {
			return err
		}
		err = c.Scan(ctx, Accounts, client.Range{FromSeq: max(from, stream.TrimmedSeq+1), ToSeq: s.Mark.Seq}, client.Replica{}, func(rs []record.Record) error {
			progress()
			for i := range rs {
				s.learn(&rs[i])
			}
			return nil
		})
		if !errors.Is(err, rpcerr.ErrTrimmed) {
			return err
		}
	}
}

// apply takes the next record of any stream.
func (s *State) apply(r *record.Record) {
	switch stream := s.Streams[r.Instrument]; {
	case r.IsSequenceMark():
		s.Mark = *r
	case r.Type == record.TypeInstrumentListed && r.Seq == 1:
		s.Streams[r.Instrument] = streamOf(r, r.Seq)
	case r.Instrument == Accounts:
		s.learn(r)
	default:
		stream.Seq = r.Seq
		s.Streams[r.Instrument] = stream
	}
}

// Advance applies the records after the mark, which must end at the durable position end. It returns the engine's number
// of the last transaction. It calls progress for each transaction.
func (s *State) Advance(ctx context.Context, from history.Source, end uint64, progress func()) (uint64, error) {
	sequence := s.Mark.AccountOpened().Sequence
	f := from.Follow(s.Mark.GlobalSeq)
	f.Expect(s.History)
	_, err := f.Read(ctx, func(t streams.Transactions) error {
		progress()
		sequence, _ = numbered(sequence, t.Records)
		for _, r := range t.Records {
			s.apply(r)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	records := uint64(0)
	for sym, seq := range s.LastSeqs() {
		if records += seq; from.Shards.ShardOf(sym.String()) == nil {
			return 0, fmt.Errorf("no shard has %s, which has %d records: add it to the shard map", sym, seq)
		}
	}
	if records != end {
		return 0, fmt.Errorf("the streams have %d records instead of %d: another writer has taken over, or a shard has lost records", records, end)
	}
	return sequence, nil
}
