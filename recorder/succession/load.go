package succession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

// archivePause is the time between two rounds of asking the archives.
const archivePause = 500 * time.Millisecond

// follow returns the reader of the records that b lacks.
func (c *Config) follow(b base, lastSeqs map[record.Symbol]uint64) *history.Follower {
	f := c.source().FollowAfter(b.GlobalSeq(), lastSeqs)
	f.Expect(b.history)
	return f
}

// Wanted describes the checkpoint that load looks for.
type Wanted struct {
	Vetted  bool // storage has answered, and the checkpoint must be of its history
	History lineage.Name
	Fits    func(Checkpoint) bool // nil for any
	Sources []Fetcher             // asked for a newer one
	// Patient waits for sources that fail, because they may be starting too.
	Patient bool
}

// load is the one way to a first state: the newest checkpoint that is wanted, or else an empty exchange. It keeps a
// fetched one, and sets foreign ones aside.
func (c *Config) load(ctx context.Context, w Wanted) (base, error) {
	if c.Checkpoints == nil {
		return c.emptyBase(""), nil
	}
	s, err := c.loadOwn(ctx, w)
	if err != nil {
		return base{}, err
	}
	if s != nil && w.Fits != nil && !w.Fits(s) {
		s = nil
	}
	if fetched := c.Fetch(ctx, w, headOf(s).GlobalSeq); fetched != nil {
		s = fetched
		s.SetHistory(cmp.Or(s.Head().History, w.History))
		if err := errors.Join(c.Checkpoints.RemoveAfter(s.Head().GlobalSeq), c.Checkpoints.Save(s)); err != nil {
			c.Log.Warn("saving the fetched checkpoint failed", "error", err)
		}
	}
	if c.Saved.Note(headOf(s)); s == nil {
		return c.emptyBase(""), nil
	}
	books, err := s.Books()
	return base{books, books, cmp.Or(w.History, s.Head().History)}, err
}

func (c *Config) loadOwn(ctx context.Context, w Wanted) (Checkpoint, error) {
	for {
		s, damaged, err := c.Checkpoints.Newest()
		for _, err := range damaged {
			c.Log.Warn("skipping an unreadable checkpoint", "error", err)
		}
		if err != nil || s == nil || !w.Vetted {
			return s, err
		}
		foreign, err := c.vet(ctx, w.History, s)
		if err != nil || foreign == nil {
			return s, err
		}
		if err := c.checkUncontested(ctx, true); err != nil {
			return nil, err
		}
		aside, err := c.Checkpoints.SetAside(s)
		if err != nil {
			return nil, err
		}
		c.Log.Error("a checkpoint is set aside", "because", foreign, "kept", aside)
	}
}

// vet returns why a checkpoint is not of the stored history. If only one of the two has a name, a stored record is the
// evidence: the checkpoint's last one, or else its last one of a stream.
func (c *Config) vet(ctx context.Context, name lineage.Name, checkpoint Checkpoint) (foreign, err error) {
	s := checkpoint.Head()
	part, found := fmt.Sprint("the checkpoint of record ", s.GlobalSeq), s.History
	if (name == "") == (found == "") || s.GlobalSeq == 0 {
		return name.Check(part, found, s.GlobalSeq), nil
	}
	var r record.Record
	enough := errors.New("enough")
	_, err = c.Journal(c.StorageWait).Storage.Read(ctx, client.JournalRange{After: s.GlobalSeq - 1}, func(rs []record.Record) error {
		r = rs[0]
		return enough
	})
	if err == nil {
		r, err = c.storedEndOf(ctx, checkpoint)
	}
	switch {
	case err != nil && !isAny(err, enough, rpcerr.ErrTrimmed):
		return nil, unreachable(err)
	case r.Seq > 0 && r.GlobalSeq <= s.GlobalSeq && r.Time <= s.Time && r.Seq == checkpoint.LastSeqs()[r.Instrument]:
		return nil, nil
	case r.Seq == 0 && (name == "" || err != nil || s.GlobalSeq <= name.NamedAfter()): // lost or trimmed: the replay decides
		return nil, nil
	}
	return &lineage.ForeignError{Part: part, Own: name, Found: found}, nil
}

// storedEndOf returns the stored record at which one of a checkpoint's streams ends, or none if storage reaches none of these ends.
// The accounts come first, because they are on the journal's shard.
func (c *Config) storedEndOf(ctx context.Context, checkpoint Checkpoint) (r record.Record, err error) {
	ends := checkpoint.LastSeqs()
	instruments := slices.DeleteFunc(slices.Collect(maps.Keys(ends)), func(stream record.Symbol) bool { return stream == accountStream })
	slices.SortFunc(instruments, func(a, b record.Symbol) int { return cmp.Compare(a.String(), b.String()) })
	for _, stream := range append([]record.Symbol{accountStream}, instruments...) {
		if ends[stream] == 0 {
			continue
		}
		if r, err = c.recordAt(ctx, stream, ends[stream]); err != nil || r.Seq > 0 {
			break
		}
	}
	return r, err
}

// Fetch returns the newest wanted checkpoint of all sources that is later than after, or nil.
func (c *Config) Fetch(ctx context.Context, w Wanted, after uint64) (newest Checkpoint) {
	for began := c.Host.Now(); ; {
		failed := false
		for _, from := range w.Sources {
			s, err := from(ctx, after)
			if s != nil {
				err = errors.Join(c.vet(ctx, w.History, s))
			}
			if err != nil {
				c.Log.Warn("fetching a checkpoint failed", "error", err)
				failed = true
			} else if s != nil && (w.Fits == nil || w.Fits(s)) {
				c.Log.Info("fetched a checkpoint", "global_seq", s.Head().GlobalSeq)
				newest, after = s, s.Head().GlobalSeq
			}
		}
		if newest != nil || !failed || !w.Patient || c.Host.Since(began) >= c.StorageWait || !c.Host.Sleep(ctx, archivePause) {
			return newest
		}
	}
}

func (c *Config) errTrimmed(trimmed error) error {
	return fmt.Errorf("%w: %w. No checkpoint covers them: restore the files of %s.checkpoints, or fetch a checkpoint from an exporter with --checkpoints-from",
		ErrNoCheckpoint, trimmed, c.OutboxDir)
}

// vetBase replaces a first state that is not of the named history.
func (s *start) vetBase(ctx context.Context, name lineage.Name) (err error) {
	switch {
	case s.base <= name.Shared(s.baseHistory):
	case s.takeover:
		return unreachable(name.Check("the standby's state", s.baseHistory, s.base))
	default:
		if s.from, err = s.load(ctx, Wanted{Vetted: true, History: name}); err == nil {
			s.noteFiles()
		}
	}
	return err
}

// reachPastTrim makes sure that the replay starts after all trimmed records.
func (s *start) reachPastTrim(ctx context.Context) (err error) {
	ends := s.found.ends
	if ends == nil {
		if s.base >= s.found.journal.Start || s.replaysOutbox() {
			return nil
		}
		if ends, err = s.ReadEnds(ctx); err != nil {
			return fmt.Errorf("%w: %w", errNeeded("it has no checkpoint within the journal"), err)
		}
	}
	trimmed := ends.CheckTrimmed(s.from.LastSeqs())
	if trimmed == nil {
		return nil
	}
	w := Wanted{Vetted: true, History: s.plan.history, Fits: func(c Checkpoint) bool {
		_, lost := ends.After(c.LastSeqs())
		return ends.CheckTrimmed(c.LastSeqs()) == nil && (lost == nil || !s.acceptLoss)
	}}
	if s.from, err = s.load(ctx, w); err == nil && s.from.GlobalSeq() == 0 {
		w.Sources, w.Patient = s.Archives, true
		s.from, err = s.load(ctx, w)
	}
	if err != nil {
		return err
	}
	if s.noteFiles(); s.base == 0 {
		return s.errTrimmed(trimmed)
	}
	return nil
}
