package succession

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/internal/system/sleep"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/history"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/storagenode/rpcerr"
)

const (
	// followPause is how long a Mirror waits before it asks for new records again.
	followPause = 20 * time.Millisecond
	// longPollWait is how long storage may delay its answer while there are no new records.
	longPollWait = 2 * time.Second
	// CheckpointRecords is the number of records after which a checkpoint is due, however little time has passed. A start
	// replays a million records in a second.
	CheckpointRecords = 500_000
)

// ErrLost keeps a standby from taking over, which would void records that were acknowledged as durable.
var ErrLost = errors.New("shards lack records that they had acknowledged: this exchange does not take over before the other one has " +
	"delivered them again from its outbox, or the shards are restored")

// View shows a Mirror's state to queries.
type View interface {
	// Show replaces the state. An engine's writer gets nil.
	Show(Books)
	// Exclusive keeps queries out while change runs.
	Exclusive(change func())
}

// Mirror is a standby's state. Begin, Read and Run are for one task at a time, and the other methods for any.
type Mirror struct {
	*Config
	view     View
	state    base
	tracked  Tracked           // the books of state, unless Config.Track has loaded another
	follower *history.Follower // nil until storage has said which history it has
	unmapped atomic.Pointer[[]record.Symbol]
	needed   atomic.Uint64
	hurry    chan struct{}
	saving   <-chan struct{} // closed when the checkpoint in the background is written; nil if there is none
	rush     func()          // ends the pacing of that checkpoint

	metWriter atomic.Bool // see lookForWriter

	mu     sync.Mutex
	lag    Lag
	goal   uint64 // an earlier value of lag.Stored
	goalAt time.Time
}

// Lag is how far a Mirror is.
type Lag struct {
	History  lineage.Name // empty until storage has answered
	Applied  uint64
	Stored   uint64    // storage's highest position when it last answered
	Heard    time.Time // when that was
	UpToDate time.Time // all that was stored at this time is applied
	Lost     bool      // storage lacks applied records
}

// NewMirror returns a Mirror that has not begun.
func NewMirror(c *Config, view View) *Mirror {
	return &Mirror{Config: c, view: view, hurry: make(chan struct{}, 1)}
}

// Begin loads a checkpoint, and applies what storage holds. After Config.OfflineAfter it leaves the rest to Run.
func (m *Mirror) Begin(ctx context.Context) error {
	m.lookForWriter(ctx)
	err := m.catchUp(ctx, Wanted{Sources: m.Partner})
	if errors.Is(err, rpcerr.ErrTrimmed) {
		if err = m.catchUp(ctx, Wanted{Sources: m.Archives, Patient: true}); errors.Is(err, rpcerr.ErrTrimmed) {
			return m.errTrimmed(err)
		}
	}
	if err == nil || ctx.Err() != nil || permanent(err) {
		return err
	}
	m.Log.Warn("the standby has not caught up with the shards yet", "global_seq", m.Lag().Applied, "error", err)
	if m.follower != nil {
		return nil
	}
	b, err := m.load(ctx, Wanted{}) // queries get the last state until storage answers
	if err == nil {
		m.use(b, b.Tracked)
	}
	return err
}

func (m *Mirror) catchUp(ctx context.Context, w Wanted) error {
	if err := m.reload(ctx, w); err != nil {
		return err
	}
	ctx, cancel := m.Host.WithTimeout(ctx, m.OfflineAfter)
	defer cancel()
	return m.Read(ctx)
}

// reload continues from the newest checkpoint of the journal's history. A Mirror that follows already does so only if it
// is behind the journal's start, where it would need every shard, or behind a trim.
func (m *Mirror) reload(ctx context.Context, w Wanted) error {
	state, err := m.askJournal(ctx, m.OfflineAfter)
	if err != nil || m.follower != nil && !w.Patient && (!state.IsOpen() || state.Start <= m.tracked.GlobalSeq()) {
		return err
	}
	m.finishSaving()
	w.Vetted, w.History = true, state.GetIdentity().Name()
	b, t, err := m.loadTracked(ctx, w)
	if err == nil && m.follower == nil && t.GlobalSeq() == 0 { // no checkpoint vouches for the journal
		err = m.checkUncontested(ctx, false)
	}
	if err == nil && (m.follower == nil || t.GlobalSeq() > m.tracked.GlobalSeq()) {
		m.use(b, t)
		m.follower = m.source().FollowAfter(t.GlobalSeq(), t.LastSeqs())
		m.follower.Expect(b.history)
	}
	return err
}

func (m *Mirror) loadTracked(ctx context.Context, w Wanted) (base, Tracked, error) {
	if m.Track != nil {
		t, err := m.Track(ctx)
		return m.emptyBase(w.History), t, err
	}
	b, err := m.load(ctx, w)
	return b, b.Tracked, err
}

// Tracked returns the state of a Mirror that is not running.
func (m *Mirror) Tracked() Tracked { return m.tracked }

func (m *Mirror) use(b base, t Tracked) {
	var unmapped []record.Symbol
	for sym, seq := range t.LastSeqs() {
		if seq > 0 && m.Shards.ShardOf(sym.String()) == nil && !t.Delisted(sym) {
			unmapped = append(unmapped, sym)
		}
	}
	m.view.Exclusive(func() { m.state, m.tracked = b, t })
	m.unmapped.Store(&unmapped)
	m.view.Show(b.books)
	m.note(func(l *Lag) { l.Applied = t.GlobalSeq() })
}

func permanent(err error) bool { return isAny(err, journal.ErrDiverged, rpcerr.ErrTrimmed) }

// Read applies what storage holds.
func (m *Mirror) Read(ctx context.Context) error {
	var records []*record.Record
	var failure error
	apply := func() { failure = m.apply(records) } // a closure for each transaction would allocate
	stored, err := m.follower.Read(ctx, func(t history.Transactions) error {
		records = t.Records
		m.view.Exclusive(apply)
		return Diverged(failure)
	})
	unnamed, lost := m.state.history == "", m.follower.Lost()
	m.state.history = cmp.Or(m.follower.History(), m.state.history)
	if r, is := errors.AsType[*history.Retraction](err); is {
		m.finishSaving()
		return errors.Join(refuse("%w: start the standby again", err), m.removeCheckpointsAfter(r.LastValid))
	}
	switch name := m.state.history; {
	case lost && unnamed && name != "" && m.tracked.GlobalSeq() > name.NamedAfter():
		return refuse("%w: start the standby again", &lineage.ForeignError{Part: "the standby's state", Own: name})
	case lost && m.salvageable(ctx):
		lost, stored, err = false, m.tracked.GlobalSeq(), nil
	}
	if m.note(func(l *Lag) { l.Lost, l.History = lost, m.state.history }); lost {
		return errors.Join(ErrLost, err)
	}
	if err == nil || stored > 0 {
		m.heard(stored)
	}
	return err
}

// salvageable reports whether the journal is sealed, and the shards have all of the state's records after its end. A
// takeover gives them the earlier ones.
func (m *Mirror) salvageable(ctx context.Context) bool {
	ctx, cancel := m.Host.WithTimeout(ctx, callWait)
	defer cancel()
	state, err := m.Shards.Journal(ctx)
	if err != nil || !state.IsSealed() || state.GetIdentity().Name() != m.state.history {
		return false
	}
	ends, err := m.ReadEnds(ctx)
	if err != nil || max(state.End, ends.GlobalSeq()) < m.tracked.GlobalSeq() {
		return false
	}
	later, err := m.source().From(ctx, ends, state.End+1, func() {})
	reached := state.End
	for _, p := range later {
		reached += p.Seq + 1 - p.First
	}
	return err == nil && reached >= ends.GlobalSeq()
}

// isAlone reports whether every shard is foreign to the Mirror. It has then begun on a foreign journal's volume.
func (m *Mirror) isAlone(ctx context.Context) bool {
	all := m.positions(ctx, glanceWait)
	for _, at := range all {
		if !errors.Is(at.err, lineage.ErrForeign) && m.state.history.Check("", at.GetIdentity().Name(), 0) == nil {
			return false
		}
	}
	return len(all) > 1 || m.tracked.GlobalSeq() == 0 // a single shard may as well be the foreign side
}

// apply also notes the new streams that the shard map lacks, and forgets those that have a shard or are delisted by now.
func (m *Mirror) apply(records []*record.Record) error {
	unmapped := *m.unmapped.Load()
	for _, r := range records {
		if err := m.tracked.Add(r); err != nil {
			return err
		}
		if (r.Seq == 1 || r.Type == record.TypeInstrumentListed) && m.Shards.ShardOf(r.Instrument.String()) == nil {
			unmapped = append(unmapped, r.Instrument)
		}
	}
	for len(unmapped) > 0 && (m.Shards.ShardOf(unmapped[0].String()) != nil || m.tracked.Delisted(unmapped[0])) {
		unmapped = unmapped[1:]
	}
	if !slices.Equal(unmapped, *m.unmapped.Load()) {
		m.unmapped.Store(new(unmapped))
	}
	m.note(func(l *Lag) { l.Applied = m.tracked.GlobalSeq() })
	return nil
}

// Run follows until ctx ends, which is no error, or until the records cannot be applied.
func (m *Mirror) Run(ctx context.Context) (err error) {
	saved, savedAt, loggedAt := m.tracked.GlobalSeq(), m.Host.Now(), time.Time{}
	defer m.finishSaving()
	if m.AskLake != nil {
		asking, stop := context.WithCancel(ctx)
		defer m.Host.Join(m.Host.Go(func() { m.awaitWriter(asking) }))
		defer stop()
	}
	marked := m.Saved.GlobalSeq() > 0
	for needed := uint64(0); ctx.Err() == nil; m.Host.Sleep(ctx, followPause) {
		if m.follower == nil || errors.Is(err, history.ErrNoAnswer) {
			err = m.reload(ctx, Wanted{Sources: m.Partner})
		}
		if m.follower != nil {
			if now := m.needed.Load(); now != needed {
				needed = now
				m.follower.LookAgain()
			}
			m.follower.Await(longPollWait, m.hurry)
			err = m.Read(ctx)
		}
		if errors.Is(err, lineage.ErrForeign) && !permanent(err) && m.isAlone(ctx) {
			err = refuse("%w: no shard has the standby's history: start it again", err)
		}
		switch {
		case permanent(err):
			m.Log.Error("the standby can not follow", "error", err)
			return err
		case err != nil && ctx.Err() == nil && m.Host.Since(loggedAt) > m.StorageWait:
			loggedAt = m.Host.Now()
			m.Log.Warn("the standby cannot read from the shards", "error", err)
		}
		if m.Track != nil { // only books have checkpoints
			continue
		}
		now := m.tracked.GlobalSeq()
		if first := !marked && now > 0 && m.state.history != ""; first && m.CheckpointEvery > 0 { // only a checkpoint tells the next start its history
			marked, saved = true, now
			m.save(ctx)
		}
		if saved = min(saved, now); m.CheckpointEvery > 0 && now > saved && !m.isSaving() && (now-saved >= CheckpointRecords || m.Host.Since(savedAt) >= m.CheckpointEvery) {
			saved, savedAt = now, m.Host.Now()
			m.save(ctx)
		}
	}
	return nil
}

// save writes a checkpoint. A large one is paced, and written in the background while the Mirror goes on following.
func (m *Mirror) save(ctx context.Context) {
	m.finishSaving()
	s := m.state.books.Checkpoint()
	s.SetHistory(m.state.history)
	if !s.IsLarge() {
		m.write(s)
		return
	}
	ctx, m.rush = context.WithCancel(ctx)
	s.Pace(sleep.NewPacer(ctx).Pause)
	m.saving = m.Host.Go(func() { m.write(s) })
}

func (m *Mirror) isSaving() bool {
	select {
	case <-m.saving:
		return false
	default:
		return m.saving != nil
	}
}

// finishSaving must precede any other use of Checkpoints.
func (m *Mirror) finishSaving() {
	if m.saving != nil {
		m.rush()
		m.Host.Join(m.saving)
		m.saving = nil
	}
}

func (m *Mirror) write(s Checkpoint) {
	if err := m.Checkpoints.Save(s); err != nil {
		m.Log.Warn("writing a checkpoint failed", "error", err)
	} else {
		m.Saved.Note(s.Head())
	}
}

func (m *Mirror) note(change func(*Lag)) {
	m.mu.Lock()
	defer m.mu.Unlock()
	change(&m.lag)
}

func (m *Mirror) heard(stored uint64) {
	m.note(func(l *Lag) {
		l.Stored, l.Heard = stored, m.Host.Now()
		if l.Applied >= m.goal {
			l.UpToDate, m.goal, m.goalAt = m.goalAt, stored, l.Heard
		}
		if l.Applied >= stored {
			l.UpToDate, m.goal, m.goalAt = l.Heard, stored, l.Heard
		}
	})
}

// Ends returns where the streams end in the Mirror's state. Begin must have returned.
func (m *Mirror) Ends() (known journal.Known) {
	m.view.Exclusive(func() { known = journal.NewKnown(m.tracked.GlobalSeq(), m.tracked.LastSeqs()) })
	return known
}

// Lag returns how far the Mirror is.
func (m *Mirror) Lag() (lag Lag) {
	m.note(func(l *Lag) { lag = *l })
	return lag
}

// Reaches is exchange.Standby.Reaches.
func (m *Mirror) Reaches(ctx context.Context, d time.Duration) bool {
	for m.Host.Since(m.Lag().Heard) > d {
		select {
		case m.hurry <- struct{}{}:
		default:
		}
		if !m.Host.Sleep(ctx, time.Millisecond) {
			return false
		}
	}
	return true
}

// Need is exchange.Standby.Need.
func (m *Mirror) Need(globalSeq uint64) { m.needed.Store(globalSeq) }

// Obstacle is exchange.Standby.Obstacle.
func (m *Mirror) Obstacle() error {
	for _, sym := range *m.unmapped.Load() {
		if m.Shards.ShardOf(sym.String()) == nil {
			return fmt.Errorf("the standby knows no shard for %s: check that the shard map lists every shard", sym)
		}
	}
	return nil
}

// Probe returns the journal's end if a takeover could succeed.
func (m *Mirror) Probe(ctx context.Context) (JournalEnd, error) {
	if m.Lag().Lost {
		return JournalEnd{}, ErrLost
	}
	if err := m.Obstacle(); err != nil {
		return JournalEnd{}, err
	}
	state, err := m.Writable(ctx)
	end := journalEndOf(state)
	end.Stored = state.GetEnd() // also of a sealed one, which a takeover salvages
	return end, err
}
