package sites

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/presence"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// repairRecordsMax is how many records a follower fetches again for shards that have lost the journal: 128 MiB. A shard
// that lacks older ones must be restored.
const repairRecordsMax = 1 << 20

// errAgain ends a session without a fault.
var errAgain = errors.New("the follower begins again")

// follower writes a replica's journal, and has the active exchange's duties to storage. Each process of a replica runs
// one, and all but one wait.
type follower struct {
	*Driver
	incarnation uint64 // with which it has last fenced
	cutEnd      uint64 // the end of a history cut, which cannot go through the journal
}

func (f *follower) run(ctx context.Context) {
	for pause := followEvery / 4; f.Other != nil && ctx.Err() == nil; f.Host.Sleep(ctx, pause) {
		if !f.lastOwn().Site().GetReplica() { // settle says why
			continue
		}
		began := f.Host.Now()
		err := f.session(ctx)
		if pause = min(2*pause, retryMax); errors.Is(err, errAgain) || f.Host.Since(began) > retryMax {
			pause = followEvery / 4
		}
		if errors.Is(err, errAgain) || errors.Is(err, presence.ErrOccupied) || isRace(err) {
			err = nil
		}
		f.report(followProblem, err)
	}
}

// session is a follower's time with one name and one open journal.
type session struct {
	*follower
	storage *succession.Config
	name    lineage.Name
	shards  []string
	buffer  *buffer
	writer  *succession.Writer
	last    *record.Record // the journal's, until the other site has shown the same
}

func (f *follower) session(ctx context.Context) error {
	own, err := f.claim(ctx)
	if err != nil {
		return err
	}
	s := &session{follower: f, storage: f.Storage(), name: own.GetIdentity().Name(), buffer: newBuffer(f.Host, own.End)}
	s.shards = journal.ShardNames(s.storage.Shards.Map())
	s.writer = succession.NewFollowing(ctx, *s.storage, succession.Permit{
		Incarnation: f.incarnation, Label: succession.Label{History: s.name},
	}, func() uint64 { return s.buffer.Published() })
	defer func() { s.writer.Close(ctx.Err() != nil) }()
	begun, err := s.prepare(ctx, own)
	if err != nil || begun {
		return cmp.Or(err, errAgain)
	}
	f.report(followProblem, nil)
	return s.deliver(ctx, own)
}

// claim makes this follower the writer of a replica's journal, unless another one is alive.
func (f *follower) claim(ctx context.Context) (*journal.State, error) {
	own, err := f.look(ctx)
	if err != nil || !own.Site().GetReplica() {
		return nil, cmp.Or(err, errAgain)
	}
	last, storage := own.Incarnation(), f.Storage()
	if last == f.incarnation && last > 0 {
		return own, nil
	}
	watching, cancel := f.Host.WithTimeout(ctx, 2*presence.Silence)
	defer cancel()
	if err := presence.Check(watching, f.Host, storage.Shards, presence.Writer{Incarnation: f.incarnation, Name: storage.Name}, last); err != nil {
		return nil, err
	}
	if !own.IsOpen() {
		ends, err := storage.ReadEnds(ctx)
		if err != nil {
			return nil, err
		}
		for _, end := range ends {
			last = max(last, journal.LastIncarnation(end.Epoch), journal.IncarnationOf(end.DeliveryEpoch))
		}
	}
	next := max(last, f.incarnation, own.Site().Incarnation) + 1
	if own, err = f.fence(ctx, next); err == nil {
		f.incarnation = next
	}
	return own, err
}

// prepare gives the journal the other site's name, and opens it. It reports whether it had to do either.
func (s *session) prepare(ctx context.Context, own *journal.State) (begun bool, err error) {
	stored, after := own.End, own.End
	if !own.IsOpen() {
		ends, err := s.storage.ReadEnds(ctx)
		if err != nil {
			return false, err
		}
		if stored = max(stored, ends.GlobalSeq()); ends.Records() == stored {
			after = stored
		}
		after = max(after, stored-min(stored, repairRecordsMax))
	}
	if next := s.successor(); next != "" {
		if fork := s.name.Shared(next); stored <= fork {
			s.name = next
		} else if s.hindrance(own, next) == nil {
			return true, s.abandon(ctx, own, next, stored)
		}
	}
	if own.IsOpen() && s.name == own.GetIdentity().Name() && s.cutEnd <= own.End {
		return false, nil
	}
	s.buffer = newBuffer(s.Host, after)
	if needed := max(stored, s.cutEnd); needed > after {
		if err := s.fetch(ctx, needed); err != nil {
			return false, fmt.Errorf("the journal must begin again, and needs records of the other site: %w", err)
		}
	}
	known := s.warmEnds(s.Program.Warm(), stored)
	e := journal.Establishment{Shards: s.shards, Outbox: s.buffer, Known: make(map[record.Symbol]uint64), KnownThrough: known.GlobalSeq, Seal: true}
	for name, seq := range known.LastSeqs {
		e.Known[record.MustSymbol(name)] = seq
	}
	if err := s.journal().Establish(ctx, e); err != nil {
		return false, err
	}
	s.cutEnd = 0
	s.Log.Info("the replica's journal has begun", "after", s.buffer.Published(), "history", s.name)
	return true, nil
}

// successor returns the other site's name if that is a later branch than the session's, and otherwise "".
func (s *session) successor() lineage.Name {
	other := s.lastOther()
	if name := nameOf(other); other.GetOpen() && !other.Replica && name.Root() == s.name.Root() && !s.name.Continues(name) {
		return name
	}
	return ""
}

// warmEnds returns where the streams end in the warm state, if that is of this history and within what is stored.
func (s *session) warmEnds(warm Warm, stored uint64) journal.Known {
	if warm.Ends == nil {
		return journal.Known{}
	}
	if known := warm.Ends(); known.GlobalSeq <= min(stored, s.name.Shared(warm.History)) {
		return known
	}
	return journal.Known{}
}

func (s *session) journal() *journal.Config {
	j := s.storage.Journal(answerWait)
	j.Incarnation, j.History, j.Follower = s.incarnation, s.name, true
	j.Adopt = s.Adopt
	return j
}

// deliver copies, delivers and trims until one of the three needs a new session.
func (s *session) deliver(ctx context.Context, own *journal.State) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	j := s.journal()
	if own.Start < own.End {
		if _, err := j.Storage.Read(ctx, client.JournalRange{After: own.End - 1}, func(rs []record.Record) error {
			s.last = cmp.Or(s.last, new(rs[0]))
			return nil
		}); err != nil {
			return err
		}
	}
	if s.storage.Engine != nil {
		s.buffer.lastSeqs = make(map[record.Symbol]uint64)
	}
	copying := s.Host.Go(func() { stop(s.copy(ctx)) })
	keeping := s.Host.Go(func() { stop(s.keep(ctx)) })
	stop((&journal.Pipeline{Config: j, Shards: s.shards, Outbox: s.buffer, Known: func() journal.Known { return s.writer.Permit().Known }, Observer: s}).Run(ctx))
	s.Host.Join(copying)
	s.Host.Join(keeping)
	for _, shard := range append([]string{""}, s.shards...) {
		s.Report(shard, nil)
	}
	return context.Cause(ctx)
}

// keep trims the journal, and ends the session when its facts have changed.
func (s *session) keep(ctx context.Context) error {
	k := &succession.Keeper{Writer: s.writer, HoldOrders: s.buffer.hold}
	for noted := uint64(0); s.Host.Sleep(ctx, tradeEvery); k.Turn(ctx) {
		if own, err := s.look(ctx); err == nil && (!own.IsOpen() || own.Incarnation() != s.incarnation) ||
			!slices.Equal(s.shards, journal.ShardNames(s.storage.Shards.Map())) {
			return errAgain
		}
		switch warm := s.Program.Warm(); {
		case s.storage.Engine != nil && noted < s.buffer.Durable():
			noted = max(noted, s.countStreams(ctx))
		case warm.Checkpoint != noted && s.storage.Engine == nil:
			if known := s.warmEnds(warm, s.buffer.Durable()); known.GlobalSeq >= warm.Checkpoint {
				noted = warm.Checkpoint
				s.writer.NoteKnown(known, noted)
			}
		}
	}
	return nil
}

// countStreams stands in for a checkpoint, which another engine's records do not have. It returns its position, or 0.
func (s *session) countStreams(ctx context.Context) uint64 {
	through, lastSeqs := s.buffer.count(nil)
	if lastSeqs == nil {
		ctx, cancel := s.Host.WithTimeout(ctx, answerWait)
		defer cancel()
		ends, _ := s.storage.ReadEnds(ctx) // a sender reports the shard that is away
		through, lastSeqs = s.buffer.count(ends.LastSeqs())
	}
	if lastSeqs != nil {
		s.writer.NoteKnown(journal.NewKnown(through, lastSeqs), through)
	}
	return through
}

// Report, Moved, InFlight and Stopped implement journal.Observer.
func (s *session) Report(shard string, err error)         { s.report(shardProblem+shard, err) }
func (s *session) Moved(shard string, _ journal.Progress) { s.Report(shard, nil) }
func (*session) InFlight(string, int)                     {}
func (*session) Stopped(error)                            {}
