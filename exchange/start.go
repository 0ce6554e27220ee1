package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/internal/recovery/succession"
	"github.com/countinghouse/countinghouse/internal/shards/census"
	"github.com/countinghouse/countinghouse/record"
	"github.com/countinghouse/countinghouse/storagenode/client"
)

// Recovery says how an exchange got its state.
type Recovery struct {
	Outbox       outbox.RecoveryReport
	FromOutbox   bool   // the shards were not read
	Drained      bool   // nothing waited for delivery when the replay began
	Records      uint64 // replayed
	GlobalSeq    uint64 // of the last record, after new terms were recorded
	Fenced       bool   // no earlier exchange can write any more
	StateChecked bool   // the replay passed the state file's state
	Cut          *Cut   // records that were voided, nil for none
	Checkpoint   uint64 // global sequence number of the checkpoint that the replay started from, 0 for none
	Listed       int    // instruments listed, or listed with changed terms
	// Postponed has an error for each instrument whose changed terms cannot apply yet. Its old terms stay until they
	// can, for example after a settlement.
	Postponed  []error
	ReplayTook time.Duration
}

// Cut describes the records that a history cut voids.
type Cut struct {
	From    uint64 // global sequence number of the last record that counts
	To      uint64 // global sequence number of the last voided record
	Records map[record.Symbol]uint64
	Cause   error // what was missing
}

// String says how many records of how many streams are voided.
func (c *Cut) String() string { return (*succession.Cut)(c).String() }

// recovery takes an Exchange from its rebuilt state to its first order.
type recovery struct {
	*Exchange
	takeover bool
}

// start starts an exchange from the state of the stopped standby from or, if that is nil, from the newest checkpoint.
// The exchange takes ownership of c.
func start(ctx context.Context, config Config, c *client.Client, from *Standby) (*Exchange, error) {
	x := newExchange(config, c)
	var mirror *succession.Mirror
	if from != nil {
		mirror, x.files.spare = from.mirror, from.spare.Swap(nil)
		x.saved.Copy(from.mirror.Saved)
	}
	b, err := x.succeed(ctx, mirror)
	if err == nil {
		err = (&recovery{x, from != nil}).enter(b)
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("exchange %s: %w", config.Shards.Cluster, err), x.release())
	}
	x.background.Go(x.keepState)
	x.background.Go(x.keepJournal)
	x.background.Go(x.keepInstruments)
	x.background.Go(func() { x.phases.Run(x.alive, x.router) })
	x.background.Go(x.keepActivating)
	x.background.Go(func() { x.rejections.Run(x.alive, x.delivery.WaitDurable) })
	return x, nil
}

func newExchange(config Config, c *client.Client) *Exchange {
	x := &Exchange{config: config, client: c, checkpoints: sparseCheckpoints(config), failed: make(chan struct{})}
	x.alive, x.end = context.WithCancel(context.Background())
	given, files := x.config.succession(c)
	x.files, x.saved, given.Grant, files.locks = files, given.Saved, x.grant, !config.ExternalSubscriber
	if config.Policy != gateway.Drop { // no start follows a drop
		files.options.Checkpoint = x.saved.GlobalSeq
	}
	// A standby would go on renewing the lease of an idle exchange, which would answer one more order, and lose it.
	if config.MayDisplace != nil && (config.Lease != nil || config.isForeign()) {
		given.Displaced = x.deliveryStopped
	}
	x.writer = succession.NewWriter(x.alive, given)
	census.ConsultClocks(x.alive, c)
	if config.Follow != nil {
		x.background.Go(func() { config.Follow(x.alive, c) })
	}
	return x
}

// succeed makes the exchange the cluster's writer, and starts the delivery.
func (x *Exchange) succeed(ctx context.Context, standby *succession.Mirror) (_ *rebuild.Rebuilder, err error) {
	if x.known, err = x.config.loadState(); err != nil {
		return nil, err
	}
	s, err := x.writer.Start(ctx, x.known, standby)
	if errors.Is(err, outbox.ErrOptions) {
		err = fmt.Errorf("%w: %w", ErrConfig, err)
	}
	if err != nil {
		return nil, err
	}
	x.promotion = s.Promotion
	x.outbox, x.recovery = x.files.Writer, Recovery{
		Outbox: x.files.report, FromOutbox: s.FromOutbox, Records: s.Records, Fenced: x.writer.Fenced(), StateChecked: s.StateChecked,
		Cut: (*Cut)(s.Cut), Checkpoint: s.Checkpoint, ReplayTook: s.ReplayTook,
	}
	return s.Rebuilt, x.startDelivery()
}

// enter starts the exchange that was rebuilt.
func (r *recovery) enter(b *rebuild.Rebuilder) error {
	if err := r.checkMoney(b.Money()); err != nil {
		return fmt.Errorf("%w: %w", ErrConfig, err)
	}
	gw := gateway.New(r.outbox, gateway.Options{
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
	if r.known.IDs > 0 { // a start without the shards stays in the previous id range: the outbox has every id issued from it
		ex.BeginIDs(r.known.IDs)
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
	r.recovery.GlobalSeq = r.outbox.Published()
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
