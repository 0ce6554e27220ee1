package exchange

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/countinghouse/countinghouse/exchange/core"
	"github.com/countinghouse/countinghouse/exchange/gateway"
	"github.com/countinghouse/countinghouse/exchange/held"
	"github.com/countinghouse/countinghouse/exchange/listing"
	"github.com/countinghouse/countinghouse/exchange/order"
	"github.com/countinghouse/countinghouse/exchange/outbox"
	"github.com/countinghouse/countinghouse/exchange/rebuild"
	"github.com/countinghouse/countinghouse/exchange/router"
	"github.com/countinghouse/countinghouse/exchange/statefile"
	"github.com/countinghouse/countinghouse/exchange/streams"
	"github.com/countinghouse/countinghouse/exchange/subscriber"
	"github.com/countinghouse/countinghouse/internal/sleep"
	"github.com/countinghouse/countinghouse/record"
)

// Cursors that keep the outbox from recycling records while a start reads them.
const (
	recoveryCursor = "recovery"
	fenceCursor    = "fence"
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

// recovery takes an Exchange from its configuration to its first order; see the package's documentation.
type recovery struct {
	*Exchange
	plan        plan
	standby     *Standby           // the standby that takes over, or nil
	base        *rebuild.Rebuilder // the state that the replay starts from; nil for an empty exchange
	history     *held.History
	stored      *survey // nil on the route byOutbox
	incarnation uint64  // 0 until earlier exchanges are fenced
	fenced      time.Time
}

func (r *recovery) run(ctx context.Context) (err error) {
	if err := r.loadCheckpoint(ctx); err != nil {
		return err
	}
	begin := uint64(0)
	if r.isTakeover() {
		if begin, err = r.takeoverStart(ctx); err != nil {
			return err
		}
	}
	if err := r.openOutbox(begin); err != nil {
		return err
	}
	defer func() {
		if r.history != nil {
			err = errors.Join(err, r.history.Close())
		}
	}()
	if err := r.askShards(ctx); err != nil {
		return err
	}
	if err := r.sealIfLost(ctx); err != nil {
		return err
	}
	if err := r.reach(ctx); err != nil {
		return err
	}
	if r.plan.route != byOutbox {
		if err := r.takeOver(ctx); err != nil {
			return err
		}
	}
	if err := r.startDelivery(); err != nil {
		return err
	}
	if err := r.awaitRedelivery(ctx); err != nil {
		return err
	}
	b, err := r.replay(ctx)
	if err != nil {
		return err
	}
	if err := errors.Join(r.checkShards(b), r.forgetLost(b.GlobalSeq())); err != nil {
		return err
	}
	if r.config.Yield != nil && r.recovery.Fenced {
		if err := r.config.Yield(ctx, r.fenced); err != nil {
			return err
		}
	}
	if r.plan.begins { // only now: a history cut must reach the shards first
		if err := r.regrant((*subscriber.Grant).RequireJournal); err != nil {
			return err
		}
	}
	return r.enter(b)
}

// checkShards returns an error if the shard map lacks a stream with records, or if its shard has entered the map during
// a start without the journal. Nobody would deliver there.
func (r *recovery) checkShards(b *rebuild.Rebuilder) error {
	for sym, seq := range b.LastSeqs() {
		switch s := r.client.ShardOf(sym.String()); {
		case seq == 0 || r.plan.route == byOutbox || s == nil && b.Delisted(sym):
		case s == nil:
			err := fmt.Errorf("no shard has %s, which had %d records before: %w: the shard map lacks a shard, or this instrument: add it", sym, seq, rebuild.ErrGap)
			return diverged(r.client.Map().Explain(sym.String(), err))
		case r.config.Shards.Shard(s.Name) == nil && r.plan.route != byJournal:
			return fmt.Errorf("shard %s has entered the shard map during the start: start again", s.Name) // not ErrShards, which is retried with the same map
		}
	}
	return nil
}

// forgetLost runs after an accepted loss. It removes the checkpoints after globalSeq, where the records now end, and
// clears the position in the state file. Otherwise the next normal start would report missing records.
func (r *recovery) forgetLost(globalSeq uint64) error {
	if r.plan.origin != afterLoss { // a standby remembers only what the shards hold
		return nil
	}
	r.known.GlobalSeq, r.known.Hash = 0, ""
	return errors.Join(r.checkpoints.RemoveAfter(globalSeq), r.known.Store())
}

// loadCheckpoint reads the newest checkpoint. A start with AcceptLoss uses none, because it may include lost records.
func (r *recovery) loadCheckpoint(ctx context.Context) error {
	if r.plan.origin != fromCheckpoint {
		return nil
	}
	b, err := r.config.loadNewest(ctx, &r.saved, nil)
	if err != nil || b.GlobalSeq() == 0 {
		return err
	}
	r.base, r.recovery.Checkpoint, r.checkpointed = b, b.GlobalSeq(), subscriber.NewKnown(b.GlobalSeq(), b.LastSeqs())
	return nil
}

// takeoverStart returns the global sequence number after which the outbox begins in a takeover.
func (r *recovery) takeoverStart(ctx context.Context) (uint64, error) {
	if err := r.survey(ctx); err != nil {
		return 0, err
	}
	r.known.NeedsShards = true // the old exchange may write until it is fenced
	return r.stored.globalSeq(), nil
}

// lastSeqs returns the seqs after which the replay starts.
func (r *recovery) lastSeqs() map[record.Symbol]uint64 {
	if r.base == nil {
		return nil
	}
	return r.base.LastSeqs()
}

// after returns the global sequence number after which the replay starts.
func (r *recovery) after() uint64 {
	if r.base == nil {
		return 0
	}
	return r.base.GlobalSeq()
}

func (c *Config) outboxOptions() outbox.Options {
	return outbox.Options{
		Cluster: c.Shards.Cluster, SegmentRecords: c.SegmentRecords, QuotaBytes: c.QuotaBytes, Keep: true, Cursors: subscriber.CursorNames(c.Shards),
		TemporaryCursors: []string{recoveryCursor, fenceCursor},
	}
}

// openOutbox opens the outbox for writing, and for reading the records it holds.
func (r *recovery) openOutbox(startGlobalSeq uint64) (err error) {
	dir, o := r.config.OutboxDir, r.config.outboxOptions()
	o.StartGlobalSeq, o.BootChanged = startGlobalSeq, func() error { return noteBoot(r.known) }
	if r.config.Policy != gateway.Drop { // no start follows a drop
		o.Checkpoint = r.saved.GlobalSeq
	}
	if spare := r.standby.takeSpare(); spare != nil {
		if r.outbox, err = spare.Open(o); err != nil { // for example, the directory is not empty
			r.config.Log.Warn("the spare outbox cannot be used, so the takeover takes longer", "error", err)
		}
	}
	if r.outbox == nil {
		if r.outbox, err = outbox.Open(dir, o); err != nil {
			return err
		}
	}
	if err := r.holdDelivery(); err != nil {
		return err
	}
	if startGlobalSeq == 0 {
		r.recovery.Outbox = r.outbox.Recovery()
	}
	if found := r.outbox.Recovery(); found.CutRecords > 0 {
		r.config.Log.Warn("the outbox lost its last records when the machine went down; those that no shard has are lost",
			"records", found.CutRecords, "after", found.Published)
	}
	r.history, err = held.Open(dir, recoveryCursor, r.config.Shards)
	return err
}

// holdDelivery takes the subscriber's lock, unless the subscriber is external.
func (r *recovery) holdDelivery() (err error) {
	if r.config.ExternalSubscriber || r.hold != nil {
		return nil
	}
	r.hold, err = subscriber.TakeHold(r.config.OutboxDir)
	if errors.Is(err, subscriber.ErrSubscribed) {
		return fmt.Errorf("%w: end it, or leave the delivery to it with --subscriber=external", err)
	}
	return err
}

// noteBoot persists that the machine went down, before the outbox stores the new boot id. Otherwise a crash in between
// would let the next start skip the shards.
func noteBoot(known *statefile.State) error {
	known.NeedsShards = true
	return known.Store()
}

// empty reports whether the outbox never held a record.
func (r *recovery) empty() bool { return r.outbox.Published() == 0 }

const emptyOutbox = "the outbox is empty; if this is the cluster's first start and nothing is stored, declare it with --init"

// shardsNeeded returns why the start needs the shards, or "" if it does not.
func (r *recovery) shardsNeeded() string {
	switch {
	case r.config.isForeign():
		return "only they know how far the engine has got"
	case r.known.NeedsShards:
		return "the machine went down since the outbox was last checked, and only the shards know what it lost"
	case r.empty() && !r.config.Init:
		return emptyOutbox
	case r.known.Missing() && r.recovery.Outbox.Published > 0:
		return "the state file is missing, which would say whether the machine went down"
	case r.history.Reader.Cursor() > r.after():
		return fmt.Sprintf("the outbox holds no records before %d any more", r.history.Reader.Cursor()+1)
	case r.outbox.Published() < r.after():
		return fmt.Sprintf("the outbox ends with record %d, before the checkpoint of record %d", r.outbox.Published(), r.after())
	}
	return ""
}

// askShards chooses the route, unless a takeover has done so.
func (r *recovery) askShards(ctx context.Context) error {
	if r.stored != nil {
		return nil
	}
	needed := r.shardsNeeded()
	wait := r.config.StorageWait
	if needed == "" {
		wait = r.config.OfflineAfter
	}
	asking, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	stop := r.report(asking, func() Progress { return Progress{Phase: PhaseShards} })
	stored, err := takeSurvey(ctx, r.client, wait)
	stop()
	switch {
	case err == nil:
		r.follow(stored)
	case ctx.Err() != nil:
		return err
	case asking.Err() == nil && !errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%w: %w", ErrShards, err)
	case needed != "":
		return fmt.Errorf("%w, and this start needs them: %s; waited %v: %w", ErrShards, needed, wait, err)
	default:
		r.config.Log.Warn("starting without the shards", "waited", wait, "error", err)
	}
	return nil
}

// takeOver fences all other exchanges if outbox and shards agree, and aligns the outbox with the shards.
func (r *recovery) takeOver(ctx context.Context) error {
	if err := r.agree(ctx); err != nil {
		return err
	}
	needed := r.shardsNeeded()
	wait := r.config.StorageWait
	if needed == "" {
		wait = r.config.OfflineAfter
	}
	err := r.fence(ctx, wait)
	if errors.Is(err, ErrShards) && !errors.Is(err, ErrDiverged) && needed == "" && ctx.Err() == nil {
		r.config.Log.Warn("starting without the shards, which accept no writes", "waited", wait, "error", err)
		r.follow(nil)
		return nil
	}
	if err != nil {
		return err
	}
	return r.align(ctx)
}

// agree checks that outbox and shards have the same history.
func (r *recovery) agree(ctx context.Context) error {
	if err := cmp.Or(r.checkEngine(ctx), r.checkAhead(), r.checkFinal()); err != nil {
		return err
	}
	return r.compare(ctx)
}

// checkAhead returns an error if the shards are ahead of the outbox without a good reason.
func (r *recovery) checkAhead() error {
	own, stored := r.outbox.Published(), r.stored.globalSeq()
	switch {
	case stored <= own:
		return nil
	case r.empty() && r.config.Init:
		return fmt.Errorf("%w: --init declares a first start, but the shards hold records up to global sequence number %d: start without it to continue from there",
			ErrDiverged, stored)
	case !r.empty() && !r.known.NeedsShards:
		return r.behind(stored, own, " although the machine did not go down")
	}
	return nil
}

// align makes the outbox continue after the stored records, if the shards are ahead of it.
func (r *recovery) align(ctx context.Context) error {
	own, stored := r.outbox.Published(), r.stored.globalSeq()
	if stored <= own {
		return nil
	}
	if err := r.deliverRest(ctx, stored); err != nil {
		return err
	}
	r.config.Log.Warn("the outbox continues after the stored records", "outbox", own, "stored", stored)
	if err := errors.Join(r.history.Close(), r.outbox.Close()); err != nil {
		return err
	}
	r.history, r.outbox = nil, nil
	return r.openOutbox(stored)
}

func (r *recovery) compare(ctx context.Context) error {
	stop := r.report(ctx, func() Progress { return Progress{Phase: PhaseCompare} })
	defer stop()
	err := r.Exchange.compare(ctx, r.history, r.stored)
	if errors.Is(err, sleep.ErrStuck) || err != nil && ctx.Err() != nil {
		return fmt.Errorf("%w: %w", ErrShards, err)
	}
	return err
}

// awaitRedelivery waits until records that the shards had lost are redelivered, because the replay reads them there.
func (r *recovery) awaitRedelivery(ctx context.Context) error {
	if r.plan.route != byShards {
		return nil
	}
	through := r.history.RedeliverThrough
	if r.base != nil {
		if _, err := r.stored.ends.After(r.base.LastSeqs()); err != nil { // an earlier start was interrupted during the redelivery
			through = max(through, min(r.base.GlobalSeq(), r.outbox.Published()))
		}
	}
	if through == 0 {
		return nil
	}
	r.config.Log.Warn("shards lack records that they had acknowledged: they are delivered again", "through", through)
	err := sleep.UnlessStuck(ctx, r.config.StorageWait, r.delivery.Durable, func(ctx context.Context) error {
		return r.delivery.WaitDurable(ctx, through)
	})
	if err == nil {
		r.stored.ends, err = readEnds(ctx, r.client, r.config.StorageWait)
	}
	if err != nil {
		return fmt.Errorf("%w: they lack records that they had acknowledged, which are delivered again: %w", ErrShards, err)
	}
	return nil
}

// deliver returns the configuration of a subscriber.
func (r *recovery) deliver() subscriber.Config {
	return subscriber.Config{
		OutboxDir: r.config.OutboxDir, Incarnation: r.incarnation, Shards: r.config.Shards,
		Storage: subscriber.FromClient(r.client),
		Options: r.config.Delivery,
	}
}

// replay rebuilds the exchange up to where the outbox ends. Reads are retried while a shard elects a leader, but not for
// ever. A replay of the outbox alone waits for nobody.
func (r *recovery) replay(ctx context.Context) (b *rebuild.Rebuilder, err error) {
	var replayed atomic.Uint64
	if r.replaysOutbox() {
		return r.replayCounting(ctx, &replayed)
	}
	err = sleep.UnlessStuck(ctx, r.config.StorageWait, replayed.Load, func(ctx context.Context) (err error) {
		b, err = r.replayCounting(ctx, &replayed)
		return err
	})
	if errors.Is(err, sleep.ErrStuck) {
		err = fmt.Errorf("%w: %w", ErrShards, err)
	}
	return b, err
}

// replayCounting is replay without a timeout. It keeps the number of replayed records in replayed.
func (r *recovery) replayCounting(ctx context.Context, replayed *atomic.Uint64) (*rebuild.Rebuilder, error) {
	began := time.Now()
	reportedAt := began
	known := r.known
	if r.plan.origin != fromCheckpoint {
		known = nil // its state may include lost records
	}
	run := replayRun{After: r.base, Total: max(r.outbox.Published(), r.after()) - r.after(), Known: known, Progress: func(done, total uint64) {
		replayed.Store(done)
		if time.Since(reportedAt) >= progressEvery {
			reportedAt = time.Now()
			r.config.Progress(Progress{Phase: PhaseReplay, Done: done, Total: total})
		}
	}}
	src, err := r.sources(ctx)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	before := uint64(0)
	if r.base != nil {
		before = r.base.Records()
	}
	b, err := run.Run(ctx, src)
	if errors.Is(err, held.ErrIncomplete) || errors.Is(err, streams.ErrNoAnswer) {
		return nil, fmt.Errorf("%w, and this start needs them: %w", ErrShards, err)
	}
	if err != nil && b != nil {
		err = r.cut(b, err)
	}
	if err != nil {
		return nil, diverged(err)
	}
	r.recovery.Records, r.recovery.ReplayTook = b.Records()-before, time.Since(began)
	return b, r.checkEnd(b.GlobalSeq())
}

// sources returns the stored records merged with the undelivered records, or the outbox alone.
func (r *recovery) sources(ctx context.Context) (*streams.Reader, error) {
	if r.replaysOutbox() {
		r.recovery.FromOutbox = true
		own, err := r.history.All(r.after())
		return streams.Open(ctx, r.client, nil, own), err
	}
	if r.plan.route == byJournal {
		end := r.stored.journal.End
		if end < r.after() {
			return nil, diverged(fmt.Errorf("the journal ends with record %d, and had record %d before: %w: restore its shard, or give the rest up with --accept-loss", end, r.after(), rebuild.ErrGap))
		}
		own, err := r.history.All(end)
		if err != nil {
			return nil, err
		}
		return followerOf(r.client, cmp.Or(r.base, rebuild.New())).Until(ctx, end, own), nil
	}
	cursors, err := r.history.Delivered(r.config.Shards)
	if err != nil {
		return nil, err
	}
	own, err := r.history.Undelivered(r.after(), cursors)
	if err != nil {
		return nil, err
	}
	if !r.recovery.Drained { // a subscriber is delivering meanwhile
		// Read the ends after the cursors, so that they include everything the cursors have passed.
		if r.stored.ends, err = streams.ReadEnds(ctx, r.client, nil); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrShards, err)
		}
	}
	parts := r.stored.ends.All()
	if r.base != nil {
		if parts, err = r.stored.ends.After(r.base.LastSeqs()); err != nil {
			return nil, diverged(err)
		}
	}
	return streams.Open(ctx, r.client, parts, own), nil
}

// diverged wraps replay errors that mean an inconsistent history in ErrDiverged.
func diverged(err error) error {
	if errors.Is(err, outbox.ErrDamaged) { // a bad file says nothing about the history
		return err
	}
	for _, target := range []error{rebuild.ErrGap, rebuild.ErrDuplicate, rebuild.ErrTorn, core.ErrReplay, record.ErrCorrupt, statefile.ErrDiffers} {
		if errors.Is(err, target) && !errors.Is(err, ErrDiverged) {
			return fmt.Errorf("%w: %w", ErrDiverged, err)
		}
	}
	return err
}

// checkEnd checks that the replay ended where the outbox ends, and not before the last known state.
func (r *recovery) checkEnd(globalSeq uint64) error {
	if r.plan.origin == fromCheckpoint {
		if err := r.known.Reached(globalSeq); err != nil {
			return diverged(err)
		}
		r.recovery.StateChecked = r.known.Checked()
	}
	if published := r.outbox.Published(); globalSeq != published {
		return fmt.Errorf("%w: the records end with global sequence number %d, the outbox with %d", ErrDiverged, globalSeq, published)
	}
	return nil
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
	ex.AwaitUpgrade(r.pastRollback())
	if r.known.IDs > 0 { // a start without the shards stays in the previous id range: the outbox has every id issued from it
		ex.BeginIDs(r.known.IDs)
	}
	clock := r.clock(b.Latest())
	r.phases.Set(cmp.Or(r.config.hours, &r.config.Instruments))
	ex.Follow(&r.phases)
	if err := r.list(listing.Opening{Exchange: ex, Clock: clock}); err != nil {
		return err
	}
	r.phases.Begin(ex, clock(), r.config.Log)
	r.recovery.GlobalSeq = r.outbox.Published()
	if r.plan.route != byOutbox && r.known.NeedsShards {
		r.known.NeedsShards = false
		if err := r.known.Store(); err != nil {
			return err
		}
	}
	router := router.New(clock)
	router.Bind(r.config.Lease)
	return r.open(ex, router)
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
