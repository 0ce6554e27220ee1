package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/books"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/recorder"
	"github.com/countinghouse/countinghouse/recorder/outbox"
	"github.com/countinghouse/countinghouse/recorder/succession"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Recovery says how an exchange got its state.
type Recovery struct {
	Outbox       outbox.RecoveryReport
	FromOutbox   bool            // the shards were not read
	Drained      bool            // nothing waited for delivery when the replay began
	Records      uint64          // replayed
	GlobalSeq    uint64          // of the last record, after new terms were recorded
	Fenced       bool            // no earlier exchange can write any more
	StateChecked bool            // the replay passed the state file's state
	Cut          *succession.Cut // records that were voided, nil for none
	Checkpoint   uint64          // global sequence number of the checkpoint that the replay started from, 0 for none
	Listed       int             // instruments listed, or listed with changed terms
	// Postponed has an error for each instrument whose changed terms cannot apply yet. Its old terms stay until they
	// can, for example after a settlement.
	Postponed  []error
	ReplayTook time.Duration
}

// recovery takes an Exchange from its rebuilt state to its first order.
type recovery struct {
	*Exchange
	started  recorder.Started
	takeover bool
}

// start starts an exchange from the state of the stopped standby from or, if that is nil, from the newest checkpoint.
// The exchange takes ownership of c.
func start(ctx context.Context, config Config, c *client.Client, from *Standby) (*Exchange, error) {
	x := &Exchange{config: config, checkpoints: CheckpointDir(config)}
	replayed := config.books()
	if config.Policy == gateway.Drop {
		replayed.Dropped = x.lost
	}
	x.Recorder = recorder.New(config.Config, replayed, c)
	var warm recorder.Takeover
	if from != nil {
		warm = recorder.Takeover{Mirror: from.mirror, Spare: from.spare.Swap(nil)}
	}
	s, err := x.Start(ctx, warm)
	if err == nil {
		x.recovery = Recovery{
			Outbox: s.Outbox, FromOutbox: s.FromOutbox, Drained: s.Drained, Records: s.Records, Fenced: s.Fenced, StateChecked: s.StateChecked,
			Cut: s.Cut, Checkpoint: s.Checkpoint, ReplayTook: s.ReplayTook,
		}
		err = (&recovery{x, s, from != nil}).enter(books.RebuilderOf(s.Rebuilt))
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("exchange %s: %w", config.Shards.Cluster, err), x.Release())
	}
	x.Go(x.keepState)
	x.Go(func() { x.KeepJournal(x.gateway.Load().HoldOrders, &x.upkeepFailures) })
	x.Go(x.keepInstruments)
	x.Go(func() { x.phases.Run(x.Alive(), x.router) })
	x.Go(x.keepActivating)
	x.Go(func() { x.rejections.Run(x.Alive(), x.Tracker().WaitDurable) })
	return x, nil
}

// enter starts the exchange that was rebuilt.
func (r *recovery) enter(b *rebuild.Rebuilder) error {
	if err := r.checkMoney(b.Money()); err != nil {
		return fmt.Errorf("%w: %w", recorder.ErrConfig, err)
	}
	gw := gateway.New(r.Outbox(), gateway.Options{
		Policy: r.config.Policy, HeadroomRecords: r.config.HeadroomRecords,
		Currency: r.config.Instruments.Currency, CurrencyDecimals: r.config.Instruments.Decimals, Latest: b.Latest(),
	})
	r.gateway.Store(gw)
	ex, err := r.resume(b, gw)
	if err != nil {
		return err
	}
	ex.SetLiveOrdersMax(r.config.LiveOrdersMax)
	ex.AwaitClock(r.config.isClockInDoubt)
	if r.started.IDs > 0 { // a start without the shards stays in the previous id range: the outbox has every id issued from it
		ex.BeginIDs(r.started.IDs)
	}
	clock := r.clock(b.Latest())
	r.notePromotion(ex, clock())
	r.phases.Set(cmp.Or(r.config.hours, &r.config.Instruments))
	ex.Follow(&r.phases)
	ex.OnNewDay(r.changeTerms)
	if err := r.list(listing.Opening{Exchange: ex, Clock: clock}); err != nil {
		return err
	}
	r.phases.Begin(ex, clock(), r.config.Log)
	r.recovery.GlobalSeq = r.Outbox().Published()
	entry := router.New(clock)
	entry.Bind(r.config.Lease)
	return r.open(ex, entry)
}

// checkMoney returns an error if the instruments' currency or minor unit differs from the accounts', which would
// revalue all money. See keepsTerms for the starts that go on instead.
func (r *recovery) checkMoney(has order.Asset) error {
	set := &r.config.Instruments
	err := listing.CheckCurrency(has, set)
	if err == nil || !r.keepsTerms() {
		return err
	}
	r.config.Log.Warn("the instruments stay as they are", "because", err)
	set.Currency, set.Decimals, r.config.outdated = has.Name.String(), int(has.Decimals), true
	return nil
}

// clock returns the exchange's clock, which never goes back before the latest record.
func (r *recovery) clock(latest int64) func() int64 {
	now := r.config.Clock
	if ahead := time.Duration(latest - now()); ahead > time.Minute {
		r.config.Log.Warn("the latest record is ahead of the clock: trading time stands still until the clock reaches it", "ahead", ahead)
	}
	return func() int64 { return max(now(), latest) }
}
