package journal

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
)

// Sender copies one shard's durable records from the journal. It keeps no position of its own: after any error it asks
// the shard what it holds. Set the exported fields, and call Run once.
type Sender struct {
	*Config
	Shard string
	Feed  *Feed
	// Known returns seqs that streams are known to have reached durably. They reveal what a shard lacks from before the
	// journal's start. They count all records up to Checkpoint, and those that the Feed has met.
	Known      func() map[record.Symbol]uint64
	Checkpoint func() uint64
	// Report is called with each error that is retried, and Moved whenever the shard has answered.
	Report func(error)
	Moved  func(Progress)
	// InFlight, if set, is told the number of unanswered batches whenever it changes.
	InFlight func(batches int)

	lacks    error  // the last result of checkOlder,
	lacksFor []byte // and the shard's last records then

	gap, searched string        // the last ErrMissing of a delivery, and the last for which the whole journal was read
	vetTook       time.Duration // if the last session found the shard foreign
}

// Progress is what a shard has confirmed.
type Progress struct {
	Through uint64 // it has all its records up to this global sequence number
	Time    int64  // of that record, or 0
	Records uint64 // in all its streams
	Batches int    // stored just now
}

// Run delivers until ctx ends, or an error is permanent.
func (s *Sender) Run(ctx context.Context) (err error) {
	s.Feed.older.move(s.Shard, 0) // until the shard tells its position, it may need any block
	for err == nil {
		err = s.Retry(ctx, s.Report, s.session)
	}
	return err
}

// session delivers over one connection. It returns nil if the shard was named, or can now be checked for what it lacks.
func (s *Sender) session(ctx context.Context) error {
	if s.vetTook > 0 { // it may have read the whole journal
		s.Host.Sleep(ctx, min(restFactor*s.vetTook, vetPauseMax))
		s.vetTook = 0
	}
	d, err := s.connect(ctx, s.Shard)
	if err != nil {
		return err
	}
	defer d.link.Close()
	// The shard's epoch was read before the journal confirms this exchange. So it is no successor's, and may be passed.
	state, err := s.openState(ctx)
	if errors.Is(err, lineage.ErrForeign) && !d.position.HasJournal {
		return errors.New(err.Error()) // this shard is not the foreign one
	}
	if err == nil {
		err = s.check(ctx, d, state)
	}
	if err != nil {
		return err
	}
	name := state.GetIdentity().Name()
	if d.epoch = max(d.position.Epoch+1, state.Epoch); name != "" && d.name != name {
		return d.join(ctx, name)
	}
	return d.contradicts(name, s.follow(ctx, d, state))
}

// vetPauseMax bounds the pause after a shard was found foreign.
const vetPauseMax = 10 * time.Second

// check returns an error if the shard is foreign, or proves that the journal has lost records.
func (s *Sender) check(ctx context.Context, d *delivery, state *State) error {
	w := witnesses{name: state.GetIdentity().Name(), journal: state}
	if d.name == "" && len(d.last) > 0 {
		w.known = s.Known()
	}
	began := s.Host.Now()
	err := d.vet(ctx, w)
	if errors.Is(err, lineage.ErrForeign) {
		s.vetTook = s.Host.Since(began)
	}
	if seen := max(d.newest.GlobalSeq, d.read); err == nil && seen > state.End {
		return fmt.Errorf("%w: it ends with record %d, and shard %s has seen record %d", ErrShort, state.End, s.Shard, seen)
	}
	return err
}

// follow delivers to a shard of the journal's history.
func (s *Sender) follow(ctx context.Context, d *delivery, state *State) (err error) {
	d.moved = s.Moved
	if s.InFlight != nil {
		d.inFlight = s.InFlight
	}
	if d.read < state.Start {
		d.silent = !s.canCheck(d, state) // the shard gets its records, but may not call itself complete yet
		if !errors.Is(s.lacks, ErrMissing) || !bytes.Equal(s.lacksFor, d.position.LastRecords) {
			s.lacks, s.lacksFor = s.checkOlder(ctx, d, state, s.Known()), d.position.LastRecords
		}
		if s.lacks != nil {
			return s.lacks
		}
		d.read, d.stored = state.Start, state.Start
	} else if s.gap != s.searched { // a map may have given the first records of a stream to a shard that never got them
		d.read, d.stored = state.Start, state.Start
	}
	s.searched = s.gap
	for err = d.flush(); err == nil && ctx.Err() == nil; err = s.turn(ctx, d) {
		if d.silent && s.canCheck(d, state) {
			break
		}
	}
	if errors.Is(err, ErrMissing) {
		if err := d.flush(); err != nil { // the stream may have moved here since the shard said what it holds
			return err
		}
		s.gap = err.Error()
	}
	return err
}

// canCheck reports whether Known counts all records between the shard's position and the journal's start. After Establish
// or a tight trim, that can take until the next checkpoint.
func (s *Sender) canCheck(d *delivery, state *State) bool {
	return s.Feed.metThrough(max(s.Checkpoint(), d.position.CompleteThrough)) >= state.Start
}

// turn gathers records until a delivery is due, and sends it. A shard without records of its own learns the position.
func (s *Sender) turn(ctx context.Context, d *delivery) error {
	for due := s.Host.Now().Add(s.CheckEvery); ctx.Err() == nil; {
		left := due.Sub(s.Host.Now())
		s.Feed.older.move(s.Shard, d.read)
		rs, end := s.Feed.after(d.read)
		if d.read >= end {
			if left <= 0 || d.longest >= s.BatchRecords {
				return s.deliver(ctx, d)
			}
			enough := 1
			if d.gathered > 0 { // fewer cannot fill a batch, and a wake-up at each commit would delay its answers
				enough = s.BatchRecords - d.longest
			}
			s.Host.Wait(ctx, left, s.Feed.reaches(s.Shard, d.read+uint64(enough)))
			continue
		}
		err := d.gather(rs)
		if rs == nil {
			err = s.Feed.older.read(ctx, s.Config, d.read, end, d.gather)
		}
		if errors.Is(err, ErrUnowned) {
			err = cmp.Or(d.flush(), err)
		}
		if err != nil {
			return err
		}
		linger := s.Linger
		if d.gathered == 0 {
			linger = max(linger, positionEvery)
		}
		// All senders keep the same beat, so that members on shared disks sync together.
		now := s.Host.Now()
		if by := now.Add(linger - now.Sub(now.Truncate(linger))); by.Before(due) {
			due = by
		}
	}
	return ctx.Err()
}

// An entry costs a shard about as much with one record as with hundreds. So a Sender that has caught up rests after each
// one. A slow shard then gets larger entries, and leaves the disks and processors that it shares to the journal.
const (
	restFactor  = 9  // times as long as the entry took,
	restLingers = 10 // but at most so many times Linger,
	restMax     = 100 * time.Millisecond
	restRecords = feedRecords / 4 // and only until the journal has grown by so many
)

// deliver sends what was gathered, and rests.
func (s *Sender) deliver(ctx context.Context, d *delivery) error {
	began, records := s.Host.Now(), d.gathered
	if err := d.flush(); err != nil || records == 0 {
		return err
	}
	rest := min(restFactor*s.Host.Now().Sub(began), restLingers*s.Linger, restMax)
	s.Host.Wait(ctx, rest, s.Feed.reaches(s.Shard, d.read+restRecords))
	return nil
}

// positionEvery is how often a shard is told the position while only others get records. Its readers search the journal
// from there.
const positionEvery = 50 * time.Millisecond

// checkOlder returns ErrMissing if the shard lacks records that the journal no longer has.
func (s *Sender) checkOlder(ctx context.Context, d *delivery, state *State, known map[record.Symbol]uint64) error {
	behind := make(map[record.Symbol]uint64)
	for sym, seq := range known {
		if seq > d.held[sym].Seq && d.owner(sym, true) == s.Shard {
			behind[sym] = seq
		}
	}
	if len(behind) == 0 {
		return nil
	}
	err := s.search(ctx, state.Start, state.End, func(r *record.Record) error {
		if behind[r.Instrument] != 0 && r.Seq > d.held[r.Instrument].Seq+1 {
			return d.missing(r.Instrument, d.held[r.Instrument].Seq+1, r.Seq-1)
		}
		if delete(behind, r.Instrument); len(behind) == 0 {
			return errEnough
		}
		return nil
	})
	if err != nil || len(behind) == 0 {
		return err
	}
	sym := slices.MinFunc(slices.Collect(maps.Keys(behind)), record.Symbol.Compare)
	return d.missing(sym, d.held[sym].Seq+1, behind[sym])
}
