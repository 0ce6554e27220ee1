package succession

import (
	"context"

	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/presence"
)

// IsPromoted reports whether a person has promoted the site, and no start has branched since.
func IsPromoted(state *journal.State) bool {
	was := state.Site().GetPromotion().GetHistory()
	return was != "" && was == state.GetIdentity().GetHistory() && !state.Site().Replica
}

// NewFollowing returns the Writer of a replica's follower, which has fenced with the permit's incarnation. It has no
// files and is not started: it announces itself, and serves a Keeper. reached returns how far the follower has copied.
func NewFollowing(alive context.Context, c Config, p Permit, reached func() uint64) *Writer {
	c.Saved, c.Grant, c.OnFence, c.Displaced = new(Saved), func(Permit) error { return nil }, nil, nil
	w := NewWriter(alive, &c)
	w.self, w.reached = presence.Writer{Name: c.Name}, reached
	w.permit.Store(&p)
	w.checkpointed.Store(&p.Known)
	w.announce(p.Incarnation)
	return w
}

// NoteKnown is NoteCheckpoint for a follower. known reaches at least as far as the checkpoint.
func (w *Writer) NoteKnown(known journal.Known, checkpoint uint64) {
	w.checkpointed.Store(&known)
	w.Saved.Note(Head{GlobalSeq: checkpoint})
}
