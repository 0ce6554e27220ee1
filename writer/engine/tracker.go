package engine

import (
	"context"
	"errors"
	"fmt"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Tracker keeps a State up to date while another writer writes. It implements succession.Tracked.
type Tracker struct {
	*State
	through uint64
	owned   map[uint64]bool // the accounts in State.Owners
}

// NewTracker returns the tracker of a cluster without records.
func NewTracker() *Tracker { return track(newState(new(record.Record))) }

func track(s *State) *Tracker {
	t := &Tracker{State: s, through: s.Mark.GlobalSeq, owned: make(map[uint64]bool, len(s.Owners))}
	for _, o := range s.Owners {
		t.owned[o.Account] = true
	}
	return t
}

// GlobalSeq returns the position of the last record that was added.
func (t *Tracker) GlobalSeq() uint64 { return t.through }

// Delisted reports whether an instrument was listed once, and is not now.
func (t *Tracker) Delisted(sym record.Symbol) bool {
	_, is := t.Formers.Find(sym)
	return is
}

// Add takes the next record.
func (t *Tracker) Add(r *record.Record) error {
	t.through = r.GlobalSeq
	if r.Instrument == Accounts && r.Seq <= t.Mark.Seq { // see trackShards
		return nil
	}
	before := len(t.Owners)
	t.apply(r)
	if len(t.Owners) == before {
		return nil
	}
	account := t.Owners[before].Account
	if t.owned[account] { // each restatement repeats all owners
		t.Owners = t.Owners[:before]
	}
	t.owned[account] = true
	return nil
}

// LoadTracker returns a tracker at some final position. It needs only the journal's shard if the cache is of use, or the
// cluster is young. It calls progress for each answer.
func LoadTracker(ctx context.Context, c *client.Client, cache *Cache, progress func()) (*Tracker, error) {
	s, err := cache.Load(ctx, c)
	if err == nil {
		return track(s), nil
	}
	if errors.Is(err, record.ErrVersion) {
		return nil, err
	}
	journal, err := c.Journal(ctx)
	if err != nil {
		return nil, err
	}
	if journal.IsOpen() && journal.Start == 0 && journal.End <= recentRecords {
		return NewTracker(), nil
	}
	complete := journal.End // all shards have their records up to here
	for _, shard := range c.Map().Shards {
		at, err := c.Position(ctx, shard.Name)
		if err != nil {
			return nil, err
		}
		complete = min(complete, max(at.CompleteThrough, journal.Start))
	}
	ends, err := history.Of(c).ReadEnds(ctx, nil)
	if err == nil {
		err = history.Source{Shards: c}.AddReleased(ctx, ends)
	}
	if err != nil {
		return nil, err
	}
	if !journal.IsOpen() { // nobody writes
		complete = ends.GlobalSeq()
	}
	return trackShards(ctx, c, ends, complete, progress)
}

// trackShards reads the state from shards that are being written, so each stream ends at another position. None lacks a
// record up to complete. The records from there on bring all streams to the same position.
func trackShards(ctx context.Context, c *client.Client, ends history.Ends, complete uint64, progress func()) (*Tracker, error) {
	if ends[Accounts].Seq == 0 {
		return NewTracker(), nil
	}
	s, err := ReadState(ctx, c, ends, progress)
	if err != nil {
		return nil, err
	}
	t := track(s)
	t.through = complete
	_, err = history.Of(c).Follow(complete).Read(ctx, func(got history.Transactions) error {
		progress()
		for _, r := range got.Records {
			if err := t.Add(r); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	for sym := range t.Formers.of {
		delete(t.Terms, sym)
	}
	records := uint64(0)
	for _, seq := range t.LastSeqs() {
		records += seq
	}
	if records != t.through {
		return nil, fmt.Errorf("the streams have %d records instead of %d: check that the shard map lists every shard", records, t.through)
	}
	return t, nil
}
