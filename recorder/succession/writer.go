package succession

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/presence"
)

// Writer is one exchange's time as the cluster's writer. After Start, its methods are safe for concurrent use.
type Writer struct {
	*Config
	alive  context.Context
	outbox Outbox
	// reached returns the position of the last record that is to be delivered.
	reached func() uint64

	// These belong to the task that fences.
	self     presence.Writer
	last     uint64 // the highest incarnation that this exchange knows of
	dead     uint64 // the last one that checkVacant has found dead
	fenced   uint64 // its own; 0 until it has fenced
	fencedAt time.Time
	quit     func() // ends the announcements

	amending     sync.Mutex
	permit       atomic.Pointer[Permit]
	checkpointed atomic.Pointer[journal.Known]
	use          atomic.Pointer[JournalUse]
}

// NewWriter returns a Writer that has not started. It announces itself until alive ends.
func NewWriter(alive context.Context, c *Config) *Writer {
	w := &Writer{Config: c, alive: alive, quit: func() {}}
	w.reached = func() uint64 { return w.outbox.Published() }
	w.permit.Store(new(Permit))
	w.checkpointed.Store(new(journal.Known))
	w.use.Store(&JournalUse{Limit: c.Retention.BytesMax})
	return w
}

// Fenced reports whether Start has fenced all earlier exchanges.
func (w *Writer) Fenced() bool { return w.fenced > 0 }

// Permit returns what the subscriber was granted. Its Incarnation is 0 until a subscriber may deliver.
func (w *Writer) Permit() *Permit { return w.permit.Load() }

// Admit lets a subscriber deliver.
func (w *Writer) Admit() error { return w.amend(func(p *Permit) { p.Incarnation = w.fenced }) }

var errNotAsked = fmt.Errorf("%w: they were not asked yet", ErrShards)

// amend changes the permit. After an error the old one stays, so Writes does not take the next fence for another exchange's.
func (w *Writer) amend(change func(*Permit)) error {
	w.amending.Lock()
	defer w.amending.Unlock()
	before := w.Permit()
	p := *before
	switch change(&p); {
	case p.Incarnation == 0:
		return errNotAsked
	case p.Label != before.Label:
		if err := w.Disk.SetLabel(p.Label); err != nil {
			return err
		}
	case p.Incarnation == before.Incarnation && p.Known.GlobalSeq == before.Known.GlobalSeq:
		return nil
	}
	if err := w.Grant(p); err != nil {
		return err
	}
	w.permit.Store(&p)
	return nil
}

// Regrant passes the present permit to Config.Grant again, if a subscriber may deliver.
func (w *Writer) Regrant() error {
	w.amending.Lock()
	defer w.amending.Unlock()
	if w.Permit().Incarnation == 0 {
		return nil
	}
	return w.Grant(*w.Permit())
}

// SaveCheckpoint saves a state whose records are durable.
func (w *Writer) SaveCheckpoint(s Checkpoint) error {
	s.SetHistory(w.Permit().History)
	err := w.Checkpoints.Save(s)
	if err == nil {
		w.NoteCheckpoint(s.Head(), s.LastSeqs())
	}
	return err
}

// NoteCheckpoint notes where the streams end at a saved state. The journal is trimmed no further than that.
func (w *Writer) NoteCheckpoint(s Head, lastSeqs map[record.Symbol]uint64) {
	w.checkpointed.Store(new(journal.NewKnown(s.GlobalSeq, lastSeqs)))
	w.Saved.Note(s)
}

// announce tells storage that this exchange is the writer.
func (w *Writer) announce(incarnation uint64) {
	w.self.Incarnation, w.fenced, w.fencedAt = incarnation, incarnation, w.Host.Now()
	if w.OnFence != nil {
		w.OnFence(incarnation)
	}
	w.quit()
	ctx, quit := context.WithCancel(w.alive)
	self := w.self
	ended := w.Host.Go(func() {
		presence.Keep(ctx, w.Host, w.Shards, self, func(ctx context.Context) {
			if w.Displaced == nil {
				return
			}
			if err := w.Writes(ctx); errors.Is(err, journal.ErrFenced) {
				w.Displaced(err)
			}
		})
	})
	w.quit = func() { quit(); w.Host.Join(ended) }
}

// Close ends the announcements. With vacate, any exchange may start at once. FenceLater must have returned.
func (w *Writer) Close(vacate bool) {
	if w.quit(); vacate && !w.fencedAt.IsZero() {
		presence.Leave(w.Host, w.Shards, w.self)
	}
}

func (w *Writer) yield(ctx context.Context) error {
	if w.Yield == nil || !w.Fenced() {
		return nil
	}
	return w.Yield(ctx, w.fencedAt)
}

// Writes asks the journal's shard whether this exchange is still the writer. If another has taken over, the error wraps
// journal.ErrFenced.
func (w *Writer) Writes(ctx context.Context) error {
	own := w.Permit()
	if own.Incarnation == 0 {
		return errNotAsked
	}
	state, err := w.Shards.Journal(ctx)
	switch {
	case err != nil:
		return unreachable(err)
	case state.IsOpen() || journal.IncarnationOf(state.Epoch) > own.Incarnation:
		return writes(state.Epoch, own.Incarnation)
	}
	// A successor may have opened the journal, and that may be forgotten.
	return fmt.Errorf("%w: the journal must begin again before it can say who writes", ErrShards)
}

// writes checks the journal's epoch. A restored shard has forgotten its last writer, so it proves nothing until that
// writer has reopened it.
func writes(epoch, own uint64) error {
	switch other := journal.IncarnationOf(epoch); {
	case other > own:
		return fmt.Errorf("%w: it has incarnation %d, this one has %d", journal.ErrFenced, other, own)
	case other < own || journal.Restored(epoch):
		return fmt.Errorf("%w: the shard of the accounts was restored, and this exchange has not written there since", ErrShards)
	}
	return nil
}

// NoteOverdue is recorder.Recorder.NoteOverdue.
func (w *Writer) NoteOverdue(ctx context.Context, published uint64) error {
	state, err := w.Shards.Journal(ctx)
	if err == nil && state.IsOpen() && journal.IncarnationOf(state.Epoch) == w.Permit().Incarnation && state.Published != published {
		_, err = w.Shards.NotePublished(ctx, state.Epoch, published)
	}
	return err
}
