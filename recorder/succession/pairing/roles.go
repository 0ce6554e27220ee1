package pairing

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/countinghouse/countinghouse/record/lineage"
	"github.com/countinghouse/countinghouse/recorder/journal"
	"github.com/countinghouse/countinghouse/recorder/pairrules"
	"github.com/countinghouse/countinghouse/recorder/presence"
	pb "github.com/countinghouse/countinghouse/recorder/recorderpb"
	"github.com/countinghouse/countinghouse/recorder/succession"
)

// errHandover stops the active exchange so that the standby takes over.
var errHandover = errors.New("handed over")

// ErrSuperseded means that another exchange has written records since this one stopped.
var ErrSuperseded = errors.New("another exchange has taken over since")

// signal sends to a channel of capacity one, without blocking.
func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

func (d *Driver) step(e pairrules.Event) pairrules.Action {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.stepLocked(e)
}

// stepLocked applies an event, and carries out the actions that do not block. It returns the remaining one, or nil.
func (d *Driver) stepLocked(e pairrules.Event) (rest pairrules.Action) {
	before := d.rules.Role()
	for _, action := range d.rules.Step(e, d.Host.Now()) {
		switch a := action.(type) {
		case pairrules.ExtendLease:
			d.Lease.Extend(a.Until)
		case pairrules.EndLease:
			d.Lease.End()
		case pairrules.Wake:
			signal(d.hurry)
		case pairrules.Remember:
			d.owed.Through = a.Owed
			signal(d.owedChanged)
		default:
			rest = a
		}
	}
	if before != pairrules.Active && d.rules.Role() == pairrules.Active {
		signal(d.acts)
	}
	return rest
}

// locked returns the result of a query that needs mu.
func locked[T any](d *Driver, query func() T) T {
	d.mu.Lock()
	defer d.mu.Unlock()
	return query()
}

func (d *Driver) isActive() bool { return locked(d, d.rules.Role) == pairrules.Active }

// Become sets the role. s is nil unless that is the standby's.
func (d *Driver) Become(role pb.PairRole, s Standby) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.standby, d.spokenFor = s, ""
	d.stepLocked(pairrules.Become{Role: pairrules.Role(role)})
}

// Rest makes a driver whose Run has returned look like a new one to the partner. Run may then be called again.
func (d *Driver) Rest() {
	d.Become(pb.PairRole_PAIR_ROLE_STARTING, nil)
	d.step(pairrules.Start{})
	d.covered.Store(false)
}

// Run runs the exchange until ctx ends or a fatal error.
func (d *Driver) Run(ctx context.Context) error {
	ctx, d.quit = context.WithCancelCause(ctx)
	defer d.quit(nil)
	d.undelivered = nil
	if err := d.readDisk(); err != nil {
		return err
	}
	running, cancel := context.WithCancel(context.WithoutCancel(ctx)) // outlives ctx; see awaitSuccessor
	defer d.Host.Join(d.Host.Go(func() { d.sendHeartbeats(running) }))
	defer d.Host.Join(d.Host.Go(func() { d.keepOwed(running) }))
	defer d.Host.Join(d.Host.Go(func() { d.escapeCutOffs(running) }))
	defer cancel()
	err := d.alternate(ctx)
	if cause := context.Cause(ctx); errors.Is(cause, errThird) {
		return cause
	}
	return err
}

// alternate takes one role after the other.
func (d *Driver) alternate(ctx context.Context) error {
	first := d.awaitTurn(ctx)
	for ctx.Err() == nil {
		var x Active
		var err error
		opening := first
		if first {
			x, err = d.Open(ctx)
		} else {
			x, err = d.standBy(ctx)
		}
		first = false
		if err == nil {
			err = d.trade(ctx, x)
		}
		switch {
		case ctx.Err() != nil && err == nil:
			return nil
		case d.mustDeliver(ctx, x, err):
			d.Log.Warn("this exchange starts again", "because", x.Undelivered())
			d.Become(pb.PairRole_PAIR_ROLE_STARTING, nil)
			if err := d.readDisk(); err != nil {
				return err
			}
			first = d.awaitTurn(ctx)
		case errors.Is(err, presence.ErrOccupied):
			d.Become(pb.PairRole_PAIR_ROLE_STARTING, nil)
			d.awaitStranger(ctx, err)
			first = opening && d.awaitTurn(ctx)
		case errors.Is(err, errHandover):
		case opening && x == nil && errors.Is(err, succession.ErrShards):
			// The partner takes over if it reaches the shards. Otherwise nobody has taken over, and this exchange's
			// outbox is still valid.
			d.Log.Warn("this exchange can not start yet", "because", err)
			d.Become(pb.PairRole_PAIR_ROLE_STARTING, nil)
			d.Host.Sleep(ctx, 2*d.TakeoverAfter)
			first = d.awaitTurn(ctx)
		case errors.Is(err, ErrSuperseded) || errors.Is(err, ErrOwed) || errors.Is(err, journal.ErrFenced) || errors.Is(err, succession.ErrShards):
			if errors.Is(err, journal.ErrFenced) {
				d.step(pairrules.Fenced{})
			}
			d.Log.Warn("this exchange stands by", "because", err)
		case (opening && x == nil || errors.Is(err, lineage.ErrForeign)) && blamesFiles(err) && d.giveWay(ctx, err):
		case err != nil:
			return err
		}
	}
	return nil
}

// readDisk tells the rules what an earlier run has left.
func (d *Driver) readDisk() error {
	last, err := d.Site.LastIncarnation()
	if err != nil {
		return err
	}
	owed, err := d.Site.ReadOwed()
	if err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		if owed.Through > d.owed.Through {
			d.owed = owed
		}
		d.stepLocked(pairrules.Start{Incarnation: last, Random: d.tieBreaker(), Owed: owed.Through})
	}
	return err
}

func (d *Driver) tieBreaker() uint32 { return max(uint32(d.Host.Random()), 1) }

// awaitTurn is StartsActive, but an exchange with an outbox stands by only once the partner takes requests, or has
// taken over and now fails to reach the shards. A standby gives up its outbox, and the partner's start may fail for lack
// of records that only this outbox has.
func (d *Driver) awaitTurn(ctx context.Context) (active bool) {
	priority := d.Request(pb.PairRole_PAIR_ROLE_STARTING).Priority
	opening := uint64(0) // the priority of the partner's process that was seen active
	for ; !d.StartsActive(ctx); d.pause(ctx) {
		if !pairrules.HasOutbox(priority) || d.partnerTakes(ctx) {
			return false
		}
		switch answer, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_STARTING); {
		case err != nil:
		case answer.Role == pb.PairRole_PAIR_ROLE_ACTIVE:
			opening = answer.Priority
		case answer.Role == pb.PairRole_PAIR_ROLE_STARTING && answer.Priority == opening && opening > priority:
			// Any other failure ends the process, and the next has another priority.
			if yes, err := d.Site.Succeeded(ctx); yes && err == nil {
				return false
			}
		}
	}
	return true
}

// StartsActive asks the partner whether this exchange should start as the active one. It does if there is no answer,
// unless the partner's own heartbeats show that it is active.
func (d *Driver) StartsActive(ctx context.Context) bool {
	said := complaints{host: d.Host, log: d.Log}
	for began := d.Host.Now(); ctx.Err() == nil; d.pause(ctx) {
		if d.Host.Since(began) >= d.rules.Patience() {
			if !locked(d, d.hearsActivePartner) {
				return true
			}
			said.say("this exchange does not start: the other one is active, but does not answer at the address in --partner", "address", d.Address)
		}
		answer, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_STARTING)
		if d.partnerIsActive(ctx, err) {
			return false
		}
		d.mu.Lock()
		active, decided := d.rules.StartsActive(answerOf(answer))
		d.mu.Unlock()
		if decided {
			return active
		}
	}
	return true
}

// hearsActivePartner needs mu.
func (d *Driver) hearsActivePartner() bool {
	return !d.partnerServed.IsZero() && d.Host.Since(d.partnerServed) < d.rules.Patience()
}

// partnerIsActive reports whether a partner that answered with err is active and must not be interrupted. Such a
// partner runs alone, or with different settings. This exchange takes over when it stops.
func (d *Driver) partnerIsActive(ctx context.Context, err error) bool {
	switch status.Code(err) {
	case codes.Unimplemented:
		return true
	case codes.FailedPrecondition:
		return d.partnerTakes(ctx)
	}
	return false
}

func (d *Driver) pause(ctx context.Context) { d.Host.Sleep(ctx, d.TakeoverAfter/10) }

// yield lets an exchange accept requests only after the partner's lease has expired.
func (d *Driver) yield(wait pairrules.Wait) Yield {
	return func(ctx context.Context, fenced time.Time) error {
		if left := wait.Until(d.rules.Timing, fenced, d.incarnation()).Sub(d.Host.Now()); left > 0 && !d.Host.Sleep(ctx, left) {
			return ctx.Err()
		}
		return nil
	}
}

// Open starts the exchange from its own outbox and checkpoints. If another exchange has written since, the error wraps
// ErrSuperseded. It never discards its own records because the shards have lost some.
func (d *Driver) Open(ctx context.Context) (Active, error) {
	d.Become(pb.PairRole_PAIR_ROLE_ACTIVE, nil)
	fresh := d.Site.Unused() && !d.Site.Options().Init
	if fresh {
		// After a power failure the partner may come up while the shards are awaited. Its outbox may hold the only copy
		// of records, so it goes first.
		if err := d.Site.ReachShards(ctx); err != nil {
			return nil, err
		}
		if answer, err := d.Ask(ctx, pb.PairRole_PAIR_ROLE_ACTIVE); err == nil && pairrules.HasOutbox(answer.Priority) &&
			answer.Role != pb.PairRole_PAIR_ROLE_STANDBY {
			return nil, fmt.Errorf("%w: only the other exchange has an outbox", ErrSuperseded)
		}
	}
	if err := d.CheckOwed(ctx); err != nil {
		return nil, err
	}
	x, err := d.Site.Open(ctx, d.yield(pairrules.Wait{}))
	if errors.Is(err, journal.ErrDiverged) && !errors.Is(err, lineage.ErrForeign) { // incarnations of two histories do not compare
		if other, askErr := d.Site.Succeeded(ctx); other && askErr == nil {
			err = fmt.Errorf("%w: %w", ErrSuperseded, err)
		}
	}
	if err != nil && fresh { // an outbox that never traded must not outrank the partner's at the next start
		if _, retireErr := d.Site.Retire(ctx); retireErr != nil {
			d.Log.Warn("the unused outbox stays", "error", retireErr)
		}
	}
	return x, err
}

// incarnation returns the incarnation with which this exchange has last fenced, or 0.
func (d *Driver) incarnation() uint64 {
	last, _ := d.Site.LastIncarnation() // without it, a handover waits out the lease
	return last
}

// trade serves requests until ctx ends, which is not an error, or until the exchange fails or hands over.
func (d *Driver) trade(ctx context.Context, x Active) error {
	if x == nil {
		return nil
	}
	d.step(pairrules.Opened{Inherited: x.Inherited(), Incarnation: d.incarnation()})
	d.Use(x)
	var err error
	if d.Lease.Left() < d.TakeoverAfter/5 {
		err = d.renewLease(ctx, x)
	}
	if err == nil {
		err = x.Serve()
	}
	d.scheduleRenewal(d.rules.Interval())
	for err == nil && ctx.Err() == nil {
		d.mu.Lock()
		left, handsOver := d.renewAt.Sub(d.Host.Now()), d.handsOver
		d.mu.Unlock()
		switch {
		case isClosed(x.Failed()):
			err = x.Err()
		case handsOver:
			err = errHandover
		case left <= 0:
			err = d.renewLease(ctx, x)
			d.scheduleRenewal(d.rules.Interval())
		default:
			d.await(ctx, left, d.attention, x.Failed())
		}
	}
	if err == nil {
		err = d.awaitSuccessor(x)
	}
	d.failed.Store(err != nil && !errors.Is(err, errHandover))
	globalSeq, drained, closeErr := x.Stop()
	if ctx.Err() != nil {
		d.undelivered = x.Undelivered()
	}
	d.Log.Info("stopped", "global_seq", globalSeq, "everything_delivered", drained)
	return errors.Join(err, closeErr)
}

// scheduleRenewal sets when renewLease runs next, given the time between heartbeats.
func (d *Driver) scheduleRenewal(interval time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	now := d.Host.Now()
	d.renewAt = now.Add(d.rules.RenewIn(interval, now))
	signal(d.attention)
}

// renewLease extends the lease through the shards, unless the standby has done so lately. It fails if another exchange has
// taken over.
func (d *Driver) renewLease(ctx context.Context, x Active) error {
	d.mu.Lock()
	ask, due := d.stepLocked(pairrules.Renew{Position: d.position()}).(pairrules.AskStorage)
	d.mu.Unlock()
	if !due {
		return nil
	}
	asking, cancel := d.Host.WithTimeout(ctx, d.rules.StorageLease())
	defer cancel()
	asked := d.Host.Now()
	var err error
	if ask.Note > 0 {
		err = x.NoteOverdue(asking, ask.Note)
	}
	if err == nil {
		err = x.Writes(asking)
	}
	switch {
	case err == nil:
		d.step(pairrules.Confirmed{Asked: asked})
	case errors.Is(err, journal.ErrFenced):
		d.Lease.End()
		return err
	case d.Lease.Left() <= 0 && ctx.Err() == nil:
		d.Log.Error("trading pauses: neither the standby nor the shards answer", "error", err)
	}
	return nil
}

// Use sets the active exchange. Call it with nil before that exchange closes its outbox.
func (d *Driver) Use(x Active) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.active, d.standby, d.handsOver = x, nil, false; d.partnerIsForeign() { // it has granted a lease before x knew its own history
		d.Lease.End()
	}
}

// position returns how far the active exchange is. The caller holds mu. It does not take the router's lock, because a
// settlement can take longer than TakeoverAfter, and heartbeats must go on meanwhile.
func (d *Driver) position() pairrules.Position {
	if d.active == nil {
		return pairrules.Position{}
	}
	published := d.active.Published()
	return pairrules.Position{Published: published, Durable: d.active.Durable(), Unanswered: published - min(d.active.Answered(), published)}
}
