package succession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/client"
	"github.com/countinghouse/countinghouse/storagenode/storagepb"
)

// glanceWait is how long a start waits for shards that it can do without.
const glanceWait = 250 * time.Millisecond

// survey is what storage holds. Taking one changes nothing.
type survey struct {
	journal *journal.State
	ends    history.Ends // nil if the journal is open, and nothing casts doubt on it
}

// survey asks the journal's shard. It asks all others too if the journal is not open, or doubt says so.
func (c *Config) survey(ctx context.Context, wait time.Duration, doubt func(context.Context, *journal.State) bool) (s *survey, err error) {
	ctx, cancel := c.Host.WithTimeout(ctx, wait)
	defer cancel()
	s = new(survey)
	if s.journal, err = c.Shards.Journal(ctx); err == nil && (!s.journal.IsOpen() || IsPromoted(s.journal) || doubt != nil && doubt(ctx, s.journal)) {
		if s.ends, err = c.source().ReadEnds(ctx, nil); err == nil {
			err = s.checkNamed()
		}
	}
	if err != nil {
		return nil, timedOut(ctx, err)
	}
	return s, nil
}

// checkNamed refuses records without a name in a history that never had any. Shards refuse by themselves once the
// journal says that all are named, but a restored one has forgotten that.
func (s *survey) checkNamed() error {
	own := s.journal.GetIdentity().Name()
	for _, p := range s.ends.All() {
		if own != "" && own.NamedAfter() == 0 && p.Seq > 0 && p.History == "" {
			return fmt.Errorf("%w: put back its own volume, or restore it", &lineage.ForeignError{Part: "the shard of " + p.Symbol.String(), Own: own})
		}
	}
	return nil
}

// timedOut makes an error wrap context.DeadlineExceeded if ctx has ended.
func timedOut(ctx context.Context, err error) error {
	if ctx.Err() == nil || errors.Is(err, context.DeadlineExceeded) {
		return err
	}
	return fmt.Errorf("%w (%w)", err, context.DeadlineExceeded)
}

func (c *Config) askJournal(ctx context.Context, wait time.Duration) (*journal.State, error) {
	ctx, cancel := c.Host.WithTimeout(ctx, wait)
	defer cancel()
	state, err := c.Shards.Journal(ctx)
	if err != nil {
		return nil, timedOut(ctx, err)
	}
	return state, nil
}

// ReadEnds asks the leaders for the ends of all streams.
func (c *Config) ReadEnds(ctx context.Context) (history.Ends, error) {
	ctx, cancel := c.Host.WithTimeout(ctx, c.StorageWait)
	defer cancel()
	ends, err := c.source().ReadEnds(ctx, nil)
	return ends, unreachable(err)
}

// recordAt returns a stored record, or zeros.
func (c *Config) recordAt(ctx context.Context, sym record.Symbol, seq uint64) (r record.Record, err error) {
	ctx, cancel := c.Host.WithTimeout(ctx, c.StorageWait)
	defer cancel()
	err = c.Shards.Scan(ctx, sym, client.Range{FromSeq: seq, ToSeq: seq}, client.Replica{}, func(rs []record.Record) error {
		r = rs[0]
		return nil
	})
	return r, unreachable(err)
}

// position is a shard's answer to how far it is.
type position struct {
	*storagepb.InstrumentsResponse // nil after an error
	shard                          string
	err                            error
}

func (c *Config) positions(ctx context.Context, wait time.Duration) []position {
	ctx, cancel := c.Host.WithTimeout(ctx, wait)
	defer cancel()
	shards := c.Shards.Map().Shards
	all := make([]position, len(shards))
	g, ctx := c.Host.Group(ctx)
	for i := range shards {
		g.Go(func() error {
			at, err := c.Shards.Position(ctx, shards[i].Name)
			all[i] = position{at, shards[i].Name, err}
			return nil
		})
	}
	_ = g.Wait() // each position has its error
	return all
}

// end returns the highest position stored, in the journal or a shard.
func (s *survey) end() uint64 { return max(s.journal.End, s.ends.GlobalSeq()) }

// same reports whether no record was stored between two surveys.
func (s *survey) same(since *survey) bool {
	return s.journal.Status == since.journal.Status && s.journal.End == since.journal.End && s.ends.Same(since.ends)
}

// incarnation returns the highest incarnation that of finds in an epoch.
func (s *survey) incarnation(of func(epoch uint64) uint64) uint64 {
	highest := of(s.journal.Epoch)
	for _, end := range s.ends {
		highest = max(highest, of(end.Epoch), of(end.DeliveryEpoch))
	}
	return highest
}

// facts sums the survey up. The reader has refused shards that belong to different histories.
func (s *survey) facts() *stored {
	f := &stored{
		sound: s.journal.IsOpen() && s.ends == nil, history: s.journal.GetIdentity().Name(),
		end: s.end(), final: s.journal.End,
		replica: s.journal.Site().GetReplica(), promoted: IsPromoted(s.journal),
	}
	var inherited lineage.Name
	for _, end := range s.ends {
		inherited = max(inherited, end.History) // a branch sorts after its parent
		f.final = max(f.final, end.CompleteThrough)
	}
	f.history = cmp.Or(f.history, inherited)
	return f
}

// Reach returns nil once the shards that a start needs answer.
func (c *Config) Reach(ctx context.Context) error {
	defer c.doing(Asking)()
	if _, err := c.survey(ctx, c.StorageWait, nil); err != nil {
		return fmt.Errorf("%w; waited %v: %w", errNeeded(emptyOutbox), c.StorageWait, err)
	}
	return nil
}

// Writable returns the journal's state if the shards that a successor needs accept records.
func (c *Config) Writable(ctx context.Context) (*journal.State, error) {
	state, err := c.Shards.Journal(ctx)
	switch {
	case err != nil:
		return nil, err
	case state.IsOpen():
		return state, c.Shards.Writable(ctx, *c.Shards.JournalShard())
	}
	return state, c.Shards.Writable(ctx, c.Shards.Map().Shards...)
}

// JournalEnd is what the journal tells a successor. It is zero unless the journal is open.
type JournalEnd struct {
	Stored  uint64 // the global sequence number of its last record
	Overdue uint64 // of the writer's last call of Exchange.NoteOverdue
	Writer  uint64 // its incarnation
	History lineage.Name
}

// JournalEnd asks the journal's shard.
func (c *Config) JournalEnd(ctx context.Context) (JournalEnd, error) {
	state, err := c.askJournal(ctx, c.StorageWait)
	return journalEndOf(state), unreachable(err)
}

func journalEndOf(s *journal.State) JournalEnd {
	if !s.IsOpen() {
		return JournalEnd{}
	}
	return JournalEnd{Stored: s.End, Overdue: s.Published, Writer: journal.IncarnationOf(s.Epoch), History: s.GetIdentity().Name()}
}
