package engine

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/catalog"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// State is what a writer needs to go on.
type State struct {
	History  lineage.Name
	Mark     record.Record            // the last sequence mark
	Streams  map[record.Symbol]Stream // of the listed instruments
	Formers  Formers
	Owners   []Owner                         // an account may have several, and the first counts
	Terms    map[record.Symbol]catalog.Terms // of the instruments whose first listing does not say all
	Restated uint64                          // see catalog.Restated; 0 for never
	Coverage catalog.Coverage                // of all records; only Advance sets it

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
	for sym, former := range s.Formers.of {
		last[sym] = former.Seq
	}
	return last
}

// ReadState reads the state from the shards, which must have all records. It calls progress for each answer.
func ReadState(ctx context.Context, c *client.Client, ends history.Ends, progress func()) (*State, error) {
	mark, err := markFrom(ctx, c, ends[Accounts].Seq)
	if err != nil {
		return nil, err
	}
	s := newState(mark)
	if err := s.readReleased(ctx, c, ends, progress); err != nil {
		return nil, err
	}
	released := s.Formers.Copy()
	var mu sync.Mutex
	g, ctx := errgroup.WithContext(ctx)
	g.SetLimit(16)
	g.Go(func() error { return s.readCatalog(ctx, c, progress) })
	for sym, end := range ends {
		_, isReleased := released.Find(sym)
		if end.Seq == 0 || sym == Accounts || isReleased {
			continue
		}
		g.Go(func() error {
			first, last, err := firstAndLast(ctx, c, sym, end.Seq)
			if err != nil {
				return err
			}
			progress()
			mu.Lock()
			defer mu.Unlock()
			s.place(sym, streamOf(&first, end.Seq), &last)
			return nil
		})
	}
	return s, g.Wait()
}

// releasedAtOnce is how many released streams are asked for between two signs of progress.
const releasedAtOnce = 1024

// readReleased adds the delisted instruments that the shards have released. They are too many to ask for each.
func (s *State) readReleased(ctx context.Context, c *client.Client, ends history.Ends, progress func()) error {
	for shard, all := range history.ReleasedByShard(ends) {
		for names := range slices.Chunk(all, releasedAtOnce) {
			found, err := c.Stubs(ctx, shard, client.Replica{}, names)
			if err != nil {
				return err
			}
			progress()
			last, err := record.View(found.LastRecords)
			if err != nil {
				return err
			}
			for i := range last {
				r := &last[i]
				if r.Type == record.TypeDelisting && r.Seq == ends[r.Instrument].Seq { // otherwise it was listed again meanwhile
					s.Formers.Add(r.Instrument, FormerOf(r.Delisting()))
				}
			}
		}
	}
	return nil
}

// firstAndLast reads both ends of a stream. last is zero if it is the first too, or if the stream has grown and was trimmed meanwhile.
func firstAndLast(ctx context.Context, c *client.Client, sym record.Symbol, end uint64) (first, last record.Record, err error) {
	read := func(seq uint64, into *record.Record) error {
		return c.Scan(ctx, sym, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
			*into = rs[0]
			return nil
		})
	}
	if err := read(1, &first); err != nil {
		return first, last, err
	}
	if first.Seq == 0 {
		return first, last, fmt.Errorf("the shard of %s has lost its first record", sym)
	}
	if end > 1 {
		err = read(end, &last)
	}
	if errors.Is(err, rpcerr.ErrTrimmed) {
		err = nil
	}
	return first, last, err
}

// place files a stream as listed or as delisted, by its last record.
func (s *State) place(sym record.Symbol, stream Stream, last *record.Record) {
	if last.Type == record.TypeDelisting {
		delete(s.Streams, sym)
		s.Formers.Add(sym, FormerOf(last.Delisting()))
	} else {
		s.Streams[sym] = stream
	}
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
	switch {
	case r.IsSequenceMark():
		s.Mark = *r
	case r.Instrument == Accounts:
		s.learn(r)
	default:
		s.extend(r)
	}
}

// extend takes an instrument's next record. After trackShards, the state may have it already.
func (s *State) extend(r *record.Record) {
	stream, isListed := s.Streams[r.Instrument]
	if !isListed {
		former, _ := s.Formers.Find(r.Instrument)
		stream = Stream{TickSize: former.TickSize, Decimals: former.Decimals}
		s.Formers.Remove(r.Instrument)
	}
	if r.Type == record.TypeInstrumentListed && r.Seq == 1 {
		stream = streamOf(r, r.Seq)
	}
	stream.Seq = r.Seq
	s.place(r.Instrument, stream, r)
	if r.Type == record.TypeDelisting && r.GlobalSeq > s.Mark.GlobalSeq { // otherwise the terms may be of a later listing
		delete(s.Terms, r.Instrument)
	}
}

// cover updates Coverage with the next transaction.
func (s *State) cover(rs []*record.Record, ids *catalog.IDReader) {
	if last := rs[len(rs)-1]; last.IsSequenceMark() {
		s.Coverage = catalog.CoverageOf(last)
		return
	}
	ids.IDs = ids.IDs[:0]
	if err := ids.Read(rs); err != nil { // the writer reads it again, and reports that
		s.Coverage.IsComplete = false
	}
	for _, id := range ids.IDs {
		s.Coverage.Add(id)
	}
}

// Advance applies the records after the mark, which must end at the durable position end. It returns the engine's number
// of the last transaction. It calls progress for each transaction.
func (s *State) Advance(ctx context.Context, from history.Source, end uint64, progress func()) (uint64, error) {
	sequence := s.Mark.AccountOpened().Sequence
	f := from.Follow(s.Mark.GlobalSeq)
	f.Expect(s.History)
	s.Coverage = catalog.CoverageOf(&s.Mark)
	var ids catalog.IDReader
	_, err := f.Read(ctx, func(t history.Transactions) error {
		progress()
		sequence, _ = numbered(sequence, t.Records)
		for _, r := range t.Records {
			s.apply(r)
		}
		s.cover(t.Records, &ids)
		return nil
	})
	if err != nil {
		return 0, err
	}
	records := uint64(0)
	for sym, seq := range s.LastSeqs() {
		records += seq
		if _, isDelisted := s.Formers.Find(sym); !isDelisted && from.Shards.ShardOf(sym.String()) == nil {
			return 0, fmt.Errorf("no shard has %s, which has %d records: add it to the shard map", sym, seq)
		}
	}
	if records != end {
		return 0, fmt.Errorf("the streams have %d records instead of %d: another writer has taken over, or a shard has lost records", records, end)
	}
	return sequence, nil
}
