package pairhost

import (
	"cmp"
	"context"
	"time"

	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/loss"
	"github.com/countinghouse/countinghouse/recorder/succession/pairing"
)

// Files is pairing.Site without Open and Follow. The function returns the present configuration.
type Files func() *recorder.Config

// Options implements pairing.Site.
func (f Files) Options() pairing.Options {
	c := f()
	return pairing.Options{Init: c.Init, AcceptLoss: c.AcceptLoss, CloseWait: cmp.Or(c.CloseWait, recorder.DefaultCloseWait)}
}

// Unused is recorder.Unused.
func (f Files) Unused() bool { return recorder.Unused(*f()) }

// LastIncarnation is recorder.LastIncarnation.
func (f Files) LastIncarnation() (uint64, error) { return recorder.LastIncarnation(*f()) }

// Succeeded is recorder.Succeeded.
func (f Files) Succeeded(ctx context.Context) (bool, error) { return recorder.Succeeded(ctx, *f()) }

// Retire is recorder.Retire.
func (f Files) Retire(ctx context.Context) (loss.Loss, error) { return recorder.Retire(ctx, *f()) }

// ReachShards is recorder.ReachShards.
func (f Files) ReachShards(ctx context.Context) error { return recorder.ReachShards(ctx, *f()) }

// ReadJournalEnd is recorder.ReadJournalEnd.
func (f Files) ReadJournalEnd(ctx context.Context) (recorder.JournalEnd, error) {
	return recorder.ReadJournalEnd(ctx, *f())
}

// AwaitVacancy is recorder.AwaitVacancy.
func (f Files) AwaitVacancy(ctx context.Context, incarnation uint64, silence time.Duration) error {
	return recorder.AwaitVacancy(ctx, *f(), incarnation, silence)
}
