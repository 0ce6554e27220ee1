package history

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// ErrNoAnswer means that at least one shard did not report its last sequence numbers.
var ErrNoAnswer = errors.New("the shards do not answer")

const (
	// answerTimeout bounds how long shards may take to report their last sequence
	// numbers. It is longer than an election.
	answerTimeout = 15 * time.Second
	// aheadRecordsMax bounds how many records are read past a missing one, to see whether
	// a history cut explains the gap: 512 MiB.
	aheadRecordsMax = 4 << 20
	// A missing record is nearly always on its way. Reading past it is expensive, so the
	// follower does it once, again after aheadPauseMin, and then after pauses that double
	// up to aheadPauseMax.
	aheadPauseMin = 5 * time.Second
	aheadPauseMax = 5 * time.Minute
)

// Follower reads all records after a global sequence number. It is not goroutine-safe.
type Follower struct {
	// Flush, if set, is called when the follower has yielded all that it has at hand, and may wait for more.
	Flush func() error

	source  Source
	name    lineage.Name // of the history that through belongs to
	through uint64
	last    record.Record            // at through; zero before the first
	next    map[record.Symbol]uint64 // seq to read next; nil before the shards are first read
	sum     uint64                   // of all streams before next; see weighted
	located uint64                   // the position at which locate has set next
	news    news

	lost   bool   // see Lost
	doubts bool   // storage was short, and has not shown the last record since
	chain  uint32 // of the journal, when it was last read to its end

	missing      uint64 // global sequence number of the missing record, 0 for none
	missingSince time.Time
	lookAgain    time.Time // when to read past the missing record again
	lookPause    time.Duration
	begun        [2]uint64 // the open journal's origin and epoch, at the last Read
}

// Follow returns a follower that begins after the global sequence number through, which
// must be the last of a transaction, or 0.
func (s Source) Follow(through uint64) *Follower {
	return &Follower{source: s, through: through}
}

// Oldest returns the lowest position that can be followed, and where the earlier records are.
func (s Source) Oldest(ctx context.Context, journal *storagepb.JournalState) (globalSeq uint64, lake string, err error) {
	if journal.IsOpen() && journal.Start == 0 {
		return 0, "", nil
	}
	ends, err := s.ReadEnds(ctx, nil)
	for _, end := range ends {
		if end.TrimmedGlobalSeq > globalSeq {
			globalSeq, lake = end.TrimmedGlobalSeq, end.Where
		}
	}
	if journal.IsOpen() {
		globalSeq = min(globalSeq, journal.Start)
	}
	return globalSeq, lake, err
}

// FollowAfter is Follow for a caller that knows each stream's last seq as of through.
func (s Source) FollowAfter(through uint64, last map[record.Symbol]uint64) *Follower {
	f := s.Follow(through)
	f.next = make(map[record.Symbol]uint64, len(last))
	for sym, seq := range last {
		f.next[sym] = seq + 1
		f.sum += weighted(sym, seq)
	}
	return f
}

// Await makes each Read a long poll: it waits until a shard has something new, hurry is signalled, or d has passed.
// By default Read returns at once.
func (f *Follower) Await(d time.Duration, hurry <-chan struct{}) {
	f.news.wait, f.news.hurry = d, hurry
}

// Through returns the global sequence number of the last record that was yielded. Before
// the first, it is the number after which the follower began.
func (f *Follower) Through() uint64 { return f.through }

// Expect says which history the follower's position belongs to. Otherwise it is the first one that the follower finds.
func (f *Follower) Expect(name lineage.Name) { f.name = name }

// History returns the name of the history that the yielded records belong to; yield may call it.
func (f *Follower) History() lineage.Name { return f.name }

// Missing returns the global sequence number of a record that is missing although later
// ones are stored, and since when; 0 for none.
func (f *Follower) Missing() (globalSeq uint64, since time.Time) { return f.missing, f.missingSince }

// Lost reports whether, at the last Read, a stream was shorter than before, as after a restore. An exchange that still
// has the records redelivers them.
func (f *Follower) Lost() bool { return f.lost }

// Transactions are consecutive whole transactions. The records may be kept, the slice is
// valid only during the call of yield.
type Transactions struct {
	Records []*record.Record
	Voids   int // the first Voids records do not count; see record.HistoryCut
}

// Valid returns the records that count, without those of a history cut.
func (t Transactions) Valid() []*record.Record {
	if t.Cut() != nil {
		return nil
	}
	return t.Records[t.Voids:]
}

// Cut returns the Retraction of a history cut, or nil if t is an ordinary transaction.
func (t Transactions) Cut() error {
	if first := t.Records[t.Voids]; first.Type == record.TypeHistoryCut {
		return retractionOf(first.HistoryCut())
	}
	return nil
}

// readShards is Read from the merged shards. It returns errAtJournal once it has reached the position until.
func (f *Follower) readShards(ctx context.Context, until uint64, yield func(Transactions) error) (stored uint64, err error) {
	defer func() {
		if err != nil {
			f.news.forget() // there may be records that were not yielded
		}
	}()
	ends, err := f.ends(ctx)
	if err != nil {
		return 0, err
	}
	if stored = ends.GlobalSeq(); stored < f.through {
		return stored, f.short(stored)
	}
	if err := f.locate(ctx, ends); err != nil {
		return stored, err
	}
	var parts []Part
	for _, sym := range sorted(ends) {
		end, next := ends[sym], max(f.next[sym], 1)
		if end.TrimmedGlobalSeq <= f.through { // the follower forgets released streams
			next = max(next, end.Trimmed+1)
		} else if end.released {
			return stored, end.errTrimmed()
		}
		if next <= end.Seq {
			parts = append(parts, Part{End: end, First: next})
		}
	}
	if len(parts) == 0 && (f.lost || !f.doubts) {
		return stored, nil
	}
	if err := f.compareLast(ctx); err != nil {
		return stored, err
	}
	in := f.source.Open(ctx, parts)
	defer in.Close()
	return stored, f.read(ctx, in, until, yield)
}

// ends returns the ends of the streams that may have new records, and updates lost. A cluster can have thousands of
// streams that will never grow again, so it reads the other ends only if those streams differ from what it has read.
func (f *Follower) ends(ctx context.Context) (Ends, error) {
	if f.next != nil {
		ends, omitted, err := f.ask(ctx, f.through)
		if err != nil {
			return nil, err
		}
		if f.hasRead(ends, omitted) {
			f.lost = false
			return ends, nil
		}
		f.news.forget()
	}
	ends, _, err := f.ask(ctx, 0)
	if err != nil {
		return nil, err
	}
	f.lost = false
	trimmed := ends.trimmed()
	for sym, next := range f.next {
		if end, has := ends[sym]; end.released || !has && trimmed {
			f.sum -= weighted(sym, next-1)
			delete(f.next, sym)
		} else if next > end.Seq+1 {
			f.lost = true
		}
	}
	return ends, nil
}

// hasRead reports whether the follower has read the omitted streams exactly to their ends, and no other beyond its end.
func (f *Follower) hasRead(ends Ends, omitted uint64) bool {
	for sym, end := range ends {
		read := max(f.next[sym], 1) - 1
		if read > end.Seq {
			return false
		}
		omitted += weighted(sym, read)
	}
	return omitted == f.sum
}

// weighted returns what records of a stream add to storagepb.InstrumentsResponse.OmittedSum. A plain count would not
// notice that other streams have taken the place of lost records.
func weighted(sym record.Symbol, records uint64) uint64 { return records * sym.Hash() }

func (f *Follower) ask(ctx context.Context, first uint64) (ends Ends, omitted uint64, err error) {
	ctx, cancel := f.source.Host.WithTimeout(ctx, answerTimeout)
	defer cancel()
	found, err := f.news.ends(ctx, f.source, first)
	if err != nil {
		return nil, 0, noAnswer(err)
	}
	return found.ends, found.omitted, f.enter("the storage", found.name, found.ends.GlobalSeq())
}

func noAnswer(err error) error {
	if errors.Is(err, lineage.ErrForeign) {
		return fmt.Errorf("%w for this history: %w", ErrNoAnswer, err)
	}
	return fmt.Errorf("%w (waited %v): %w", ErrNoAnswer, answerTimeout, err)
}

// locate finds the first record after through in each stream.
func (f *Follower) locate(ctx context.Context, ends Ends) error {
	if f.next != nil {
		return nil
	}
	next := make(map[record.Symbol]uint64, len(ends))
	for _, end := range ends.All() {
		if end.TrimmedGlobalSeq > f.through {
			return end.errTrimmed()
		}
		next[end.Symbol] = end.Seq + 1
	}
	parts, err := f.source.From(ctx, ends, f.through+1, func() {})
	if err != nil {
		return err
	}
	for _, p := range parts {
		next[p.Symbol] = p.First
	}
	f.next, f.located = next, f.through
	for sym, seq := range next {
		f.sum += weighted(sym, seq-1)
	}
	return nil
}

func (f *Follower) read(ctx context.Context, in *Reader, until uint64, yield func(Transactions) error) error {
	c := newCollector(f.through)
	turn := gapTurn{budget: f.source.budget()}
	defer turn.end()
	for past := false; ; {
		r, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		if r.GlobalSeq <= f.located { // its shard lacked it then
			f.pass(r)
			continue
		}
		whole, voids, err := c.add(r)
		if err != nil {
			return err
		}
		if whole != nil {
			turn.end()
			if err := yield(Transactions{whole, voids}); err != nil {
				return err
			}
			if f.advance(whole); f.through >= until {
				return errAtJournal
			}
			continue
		}
		if c.Broken && !past && !f.readsPast(c.Through+1) || len(c.pending) > aheadRecordsMax {
			return nil
		}
		past = c.Broken
		if past && len(c.pending) > gapRecordsMin {
			if err := turn.await(ctx); err != nil {
				return err
			}
		}
	}
}

func (f *Follower) pass(r *record.Record) {
	f.sum += weighted(r.Instrument, r.Seq+1-max(f.next[r.Instrument], 1))
	f.next[r.Instrument] = r.Seq + 1
}

func (f *Follower) advance(whole []*record.Record) {
	for i, r := range whole {
		if f.next == nil || i+1 < len(whole) && whole[i+1].Instrument == r.Instrument {
			continue
		}
		f.pass(r)
	}
	f.last = *whole[len(whole)-1]
	f.through = f.last.GlobalSeq
	f.missing = 0
}

// LookAgain makes the next Read look past a missing record without a pause, for a history cut.
func (f *Follower) LookAgain() { f.lookAgain = time.Time{} }

// readsPast reports whether it is time to read past the missing record.
func (f *Follower) readsPast(missing uint64) bool {
	now := f.source.Host.Now()
	if f.missing != missing {
		f.missing, f.missingSince, f.lookAgain, f.lookPause = missing, now, now, aheadPauseMin
	}
	if now.Before(f.lookAgain) {
		return false
	}
	f.lookAgain, f.lookPause = now.Add(f.lookPause), min(2*f.lookPause, aheadPauseMax)
	return true
}
