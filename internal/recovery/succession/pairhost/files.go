package pairhost

import (
	"cmp"
	"context"
	"time"

	"github.com/countinghouse/countinghouse/exchange"
	"github.com/countinghouse/countinghouse/exchange/loss"
	"github.com/countinghouse/countinghouse/internal/recovery/succession/pairing"
)

// Files is pairing.Site without Open and Follow. The function returns the present configuration.
type Files func() *exchange.Config

// Options implements pairing.Site.
func (f Files) Options() pairing.Options {
	c := f()
	return pairing.Options{Init: c.Init, AcceptLoss: c.AcceptLoss, CloseWait: cmp.Or(c.CloseWait, exchange.DefaultCloseWait)}
}

// Unused is exchange.Unused.
func (f Files) Unused() bool { return exchange.Unused(*f()) }

// LastIncarnation is exchange.LastIncarnation.
func (f Files) LastIncarnation() (uint64, error) { return exchange.LastIncarnation(*f()) }

// Succeeded is exchange.Succeeded.
func (f Files) Succeeded(ctx context.Context) (bool, error) { return exchange.Succeeded(ctx, *f()) }

// Retire is exchange.Retire.
func (f Files) Retire(ctx context.Context) (loss.Loss, error) { return exchange.Retire(ctx, *f()) }

// ReachShards is exchange.ReachShards.
func (f Files) ReachShards(ctx context.Context) error { return exchange.ReachShards(ctx, *f()) }

// ReadJournalEnd is exchange.ReadJournalEnd.
func (f Files) ReadJournalEnd(ctx context.Context) (exchange.JournalEnd, error) {
	return exchange.ReadJournalEnd(ctx, *f())
}

// AwaitVacancy is exchange.AwaitVacancy.
func (f Files) AwaitVacancy(ctx context.Context, incarnation uint64, silence time.Duration) error {
	return exchange.AwaitVacancy(ctx, *f(), incarnation, silence)
}
